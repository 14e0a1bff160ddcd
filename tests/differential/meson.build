# Generated programs must see the same with threads and as processes. The driver does not link Engset. It finds the two
# executables with processes by its own path. In one of them each file has engset.h, and so none keeps errno's address.
# The steps are ordered through /proc, which ThreadSanitizer cannot see.
if get_option('tests').disabled() or get_option('b_sanitize') == 'thread'
  subdir_done()
endif
differential_sources = files('calls.c', 'channel.c', 'conductor.c', 'locks.c', 'sleepers.c')
differential_players = []
foreach name, args : {'libc_errno': [], 'es_errno': ['-include', 'engset.h']}
  differential_players += executable('differential_' + name, 'processes.c', differential_sources,
    c_args: [test_args, args], dependencies: [engset_dep, threads])
endforeach
differential = executable('differential', 'driver.c', 'generate.c', 'threads.c', differential_sources, dependencies: threads)
test('differential', differential, args: ['1', '200'], depends: differential_players, suite: ['differential', 'port'],
  env: test_env, timeout: 600)
