module_tests += ['history/checker']

if get_option('b_sanitize') == 'none' and 'postgres' in store_deps and jansson.found()
  foreach name, case : {'faults': 'no_answered_write_is_lost_and_no_read_is_stale', 'restart': 'a_rolling_restart_fails_no_call',
    'upgrade': 'an_upgrade_by_restart_fails_no_call'}
    test('entity/history/' + name, find_program('test_history.py'), args: [meson.project_build_root(), 'History.test_' + case],
      depends: [engset_command, engset_node, engset_observe, engset_types, store_libraries],
      suite: 'entity', env: test_env, timeout: 5 * test_timeout)
  endforeach
endif
