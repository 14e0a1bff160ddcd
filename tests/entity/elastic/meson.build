module_tests += ['elastic/disturbances', 'elastic/entities', 'elastic/history', 'elastic/second_process', 'elastic/service']
module_timeouts += {'elastic/disturbances': 3 * test_timeout, 'elastic/entities': 3 * test_timeout, 'elastic/history': 3 * test_timeout}

if get_option('b_sanitize') == 'none' and 'postgres' in store_deps and jansson.found()
  # name: script, class, further suites
  elastic_tests = {
    'size': ['nodes', 'Size', []],
    'failures': ['nodes', 'Failures', ['long']],
    'outages': ['nodes', 'Outages', ['long']],
    'failover': ['nodes', 'Failover', ['all', 'long']],
    'twenty': ['nodes', 'Twenty', ['all', 'long']],
    'real_history': ['nodes', 'History', ['long']],
    'upgrades': ['nodes', 'Upgrades', []],
    'operate': ['operate', 'Operate', []],
    'rollout': ['operate', 'Rollout', []],
    'two_processes': ['modes', 'SecondProcess', []],
    'modes': ['modes', 'Modes', []],
    'from_sqlite': ['modes', 'FromSqlite', []],
    'rolling': ['modes', 'Rolling', ['long']],
    'departure': ['nodes', 'Departure', ['long']],
    'real_history_overlap': ['nodes', 'HistoryWithOverlap', ['long']],
  }
  foreach name, row : elastic_tests
    test('entity/elastic/' + name, find_program('test_' + row[0] + '.py'), args: [meson.project_build_root(), row[1]],
      depends: [engset_command, engset_node, engset_observe, engset_types, store_libraries],
      suite: ['entity'] + row[2], env: test_env, timeout: 'long' in row[2] ? 3600 : 5 * test_timeout)
  endforeach
endif
