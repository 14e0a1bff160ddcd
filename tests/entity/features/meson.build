module_tests += ['features/alarm', 'features/deduplication', 'features/delete', 'features/faults', 'features/migration', 'features/post', 'features/progress']
module_needs += {'features/progress': declare_dependency(link_args: '-Wl,--wrap=es_wall_ms')}
