# kv inside Engset's own build, for its tests and scripts/bench-kv. A copy of this folder needs only the Makefile.
kv_sources = files('src/commands.c', 'src/connection.c', 'src/lists.c', 'src/resp.c', 'src/store.c')
kv_modules = []
foreach name, folder : {'single': 'src', 'cluster': 'cluster'}
  foreach version : ['1', '2']
    kv_modules += shared_module(name + '_' + version, kv_sources, folder / 'application.c', name_prefix: '',
      include_directories: 'src', c_args: '-DVERSION="@0@"'.format(version), dependencies: engset_module_dep)
  endforeach
endforeach
if has_guarded
  shared_module('guarded_1', kv_sources, 'src/application.c', name_prefix: '', include_directories: 'src', c_args: '-DVERSION="1"',
    dependencies: [engset_guarded_dep, engset_module_dep], build_by_default: false)
endif

kv_test = executable('kv_test', 'test/test.c', kv_sources, 'src/application.c', include_directories: 'src',
  c_args: '-DVERSION="1"', dependencies: engset_dep)
test('examples/kv/simulated', engset_command, args: ['test', '--seeds', '20', kv_test], suite: 'examples', timeout: 300)
kv_failover = executable('kv_failover', 'test/failover.c', kv_sources, 'cluster/application.c', include_directories: 'src',
  c_args: '-DVERSION="1"', dependencies: engset_dep)
test('examples/kv/failover', engset_command, args: ['test', '--seeds', '20', kv_failover], suite: 'examples', timeout: 300)

if jansson.found()
  foreach name, cases : {'one_node': 'OneNode', 'three_nodes': 'ThreeNodes'}
    test('examples/kv/' + name, find_program('test/test_redis.py'), args: [meson.project_build_root(), cases],
      depends: [kv_modules, engset_command, engset_node, engset_observe, engset_types], suite: 'examples', priority: priority_long, timeout: 600)
  endforeach
  foreach name : ['redis_py', 'clients']
    test('examples/kv/' + name, find_program('test/test_' + name + '.py'), args: meson.project_build_root(),
      env: {'ES_ROUNDS_DIVISOR': get_option('rounds').to_string(), 'PYTHONDONTWRITEBYTECODE': '1'},
      depends: [kv_modules, engset_command, engset_node, engset_observe], suite: 'examples', priority: priority_long, timeout: 600)
  endforeach
endif
