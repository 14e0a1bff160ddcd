# Generated programs must see the same with threads and as processes. The driver does not link Engset. It finds the two
# executables with processes by its own path. In one of them each file has engset.h, and so none keeps errno's address.
# The steps are ordered through /proc, which ThreadSanitizer cannot see.
if get_option('tests').disabled() or get_option('b_sanitize') == 'thread'
  subdir_done()
endif
differential_sources = files('calls.c', 'channel.c', 'conductor.c', 'locks.c', 'sleepers.c', 'wrappers.c')
differential_players = []
foreach name, args : {'libc_errno': [], 'es_errno': ['-include', 'engset.h']}
  differential_players += executable('differential_' + name, 'processes.c', differential_sources,
    c_args: [test_args, args], dependencies: [engset_dep, threads])
endforeach

# Each library keeps its value in another way.
differential_libraries = []
foreach name, args : {'stateless': '-DSTATELESS', 'key': '-DKEY', 'self': '-DSELF', 'initial_exec': '-ftls-model=initial-exec'}
  differential_libraries += shared_module('differential_' + name, 'library.c', name_prefix: '', c_args: args, dependencies: threads)
endforeach
# As custom targets these get neither the project's TLS model nor a sanitizer. A compiler without -mtls-dialect uses its one
# dialect for all three.
tls_by_call = cc.first_supported_argument('-mtls-dialect=gnu', '-mtls-dialect=trad')
foreach name, args : {
  'global_dynamic': tls_by_call,
  'local_dynamic': ['-ftls-model=local-dynamic', tls_by_call],
  'tlsdesc': cc.first_supported_argument('-mtls-dialect=gnu2', '-mtls-dialect=desc'),
}
  differential_libraries += custom_target(input: 'library.c', output: 'differential_' + name + '.so', depend_files: 'program.h',
    command: [cc.cmd_array(), '-O2', '-shared', '-fPIC', args, '@INPUT@', '-o', '@OUTPUT@'])
endforeach

differential = executable('differential', 'driver.c', 'generate.c', 'threads.c', differential_sources, dependencies: threads)
test('differential', differential, args: ['1', '200'], depends: [differential_players, differential_libraries],
  suite: ['differential', 'port'], env: test_env, timeout: 600)
test('differential/long', differential, args: ['1', '5000'], depends: [differential_players, differential_libraries],
  suite: 'long', env: test_env, timeout: 7200, priority: priority_long)
