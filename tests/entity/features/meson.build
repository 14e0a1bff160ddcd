module_tests += ['features/alarm', 'features/backlog', 'features/deduplication', 'features/delete', 'features/extension', 'features/faults', 'features/migration', 'features/post', 'features/progress']
module_needs += {'features/progress': declare_dependency(link_args: '-Wl,--wrap=es_wall_ms')}
