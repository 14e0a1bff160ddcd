module_tests = ['no_false_alarms', 'waits']
module_thread_tests = ['no_false_alarms', 'waits']

# It needs es_simulate(), of a higher layer.
test('deadlock/generated', executable('test_deadlock_generated', 'generated.c',
    include_directories: [source_include, test_support_include], c_args: test_args, link_args: test_link_args,
    dependencies: [module_dependencies['simulate'], cmocka], override_options: unoptimized),
  suite: 'deadlock', env: test_env, timeout: test_timeout * 2)

echo_contract = custom_target('deadlock_echo', input: 'echo.contract', output: ['echo.c', 'echo.h'],
  command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
test('deadlock/cycle_kinds', find_program('test_cycle_kinds.py'),
  args: [engset_command,
    executable('deadlock_hangs', 'hanging_program.c', echo_contract, c_args: '-g', dependencies: engset_dep, override_options: unoptimized),
    executable('deadlock_static_link', 'static_link.c', c_args: [consumer_cflags, '-g'], include_directories: public_include,
      link_with: libengset.get_static_lib(), dependencies: threads, override_options: unoptimized)],
  suite: 'deadlock', env: test_env, timeout: test_timeout * 2)
