module_tests += ['server/replies', 'server/requests', 'server/remote', 'server/callers', 'server/remote_callers', 'server/errors']
module_tests += ['server/signals', 'server/fields', 'server/idle', 'server/shard_hosts']
module_thread_tests += ['server/replies', 'server/requests', 'server/callers', 'server/idle', 'server/shard_hosts']
if get_option('b_sanitize') == 'none' and 'sqlite' in store_deps
  foreach subject, suites : {'Upgrade': ['entity'], 'Erlang': ['entity', 'erlang']}
    test('entity/server/' + subject.to_lower(), find_program('test_release.py'), args: [meson.project_build_root(), subject],
      depends: [engset_command, engset_node, engset_types, store_libraries],
      suite: suites, env: test_env, timeout: 2 * test_timeout)
  endforeach
endif
module_tests += ['server/listing']
if jansson.found() and 'sqlite' in store_deps
  letters = executable('letters', 'letters.c', dependencies: engset_dep, override_options: unoptimized)
  test('entity/server/command', import('python').find_installation(), args: [files('test_command.py'), meson.project_build_root()],
    depends: [letters, store_libraries, engset_command, engset_observe], suite: 'entity', env: test_env, timeout: 300)
endif
