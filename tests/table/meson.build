module_tests = ['entries', 'owners', 'patterns', 'loans', 'kills', 'callers', 'many_schedulers']
module_thread_tests = ['kills', 'callers', 'many_schedulers']
module_top_layer = 'supervise'

test('table/ets', find_program('test_ets.sh'), suite: ['table', 'erlang'], env: test_env, timeout: test_timeout,
  args: executable('table_replay', 'replay.c', dependencies: engset_dep, override_options: unoptimized))
