# The swarm tests (README.md). They link the shared library, as a user's program does.
swarm_sources = files('child.c', 'cluster.c', 'driver.c', 'fault.c', 'main.c', 'plan.c', 'proxy.c', 'random.c', 'shared.c', 'wave.c',
  'features/channels.c',
  'features/locks.c',
  'features/names.c',
  'features/ownership.c',
  'features/remote_names.c',
  'features/remote_order.c',
  'features/remote_signals.c',
  'features/servers.c',
  'features/signals.c',
  'features/sockets.c',
  'features/tables.c',
  'features/threads.c',
)

swarm_args = ['-D_GNU_SOURCE']
if get_option('b_sanitize') == 'thread'
  swarm_args += '-DSWARM_THREAD_SANITIZER'
endif
swarm_builds = {'': engset_dep}
if has_guarded
  swarm_builds += {'_guarded': engset_guarded_dep}
endif

swarm_short_seconds = {'node': '3', 'cluster': '6'}
swarm_long_seconds = '113' # 16 runs take 30 minutes
swarm_first_seed = 1
foreach suffix, library : swarm_builds
  program = executable('swarm' + suffix, swarm_sources, c_args: swarm_args, dependencies: [library, threads],
    override_options: unoptimized)
  thread_test_programs += program
  foreach mode : ['node', 'cluster']
    test('swarm/' + mode + suffix, program, args: [mode, swarm_short_seconds[mode]], suite: ['swarm', 'threads'], env: test_env,
      timeout: 600)
    foreach schedulers : ['1', '2', '4', '16']
      swarm_first_seed += 1000000
      # The runner detects hangs, and ES_SWARM_SECONDS may ask for any duration, so there is no timeout.
      test('swarm/long_@0@@1@_@2@'.format(mode, suffix, schedulers), program,
        args: [mode, swarm_long_seconds, swarm_first_seed.to_string()], suite: ['long', 'swarm_long'],
        env: {'ES_SCHEDULERS': schedulers}, is_parallel: false, timeout: 0)
    endforeach
  endforeach
endforeach
