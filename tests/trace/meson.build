module_tests = ['recorder']
module_thread_tests = ['recorder']

trace_world = executable('trace_world', 'world.c', c_args: consumer_cflags, dependencies: engset_dep, override_options: unoptimized)
test('trace/replay', find_program('test_replay.py'), args: [engset_command, trace_world], depends: [engset_command, trace_world],
  suite: 'trace', env: test_env, timeout: test_timeout * 2)
