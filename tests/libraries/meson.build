# es_cooperate() with libpq, hiredis and libcurl, against a mock server. bench/features/libraries.c uses the mock and the clients too.
client_libraries = [dependency('libpq', required: false), dependency('hiredis', required: false), dependency('libcurl', required: false), openssl]
has_client_libraries = true
foreach library : client_libraries
  has_client_libraries = has_client_libraries and library.found()
endforeach
if has_client_libraries
  clients_dep = declare_dependency(include_directories: '.', dependencies: [client_libraries, threads],
    link_with: static_library('clients', 'mock.c', 'protocol.c', 'client_libpq.c', 'client_hiredis.c', 'client_libcurl.c',
      dependencies: client_libraries, build_by_default: false))
endif

if cmocka.found() and has_client_libraries
  # malloc() counts the free blocks in the threads' caches as used, and those fill slowly.
  libraries_env = test_env
  libraries_env.set('GLIBC_TUNABLES', 'glibc.malloc.tcache_count=0')
  every_library = ['libpq', 'libhiredis', 'libcurl']
  foreach name, libraries : {'calls': every_library, 'kills': every_library, 'timeouts': every_library, 'lookups_and_shares': ['libcurl'],
                             'pool': ['libpq']}
    # Those that stop the watchdog need the runtime's own names. The others link the library as users do.
    runtime = name in ['calls', 'lookups_and_shares'] ? module_dependencies[module_names[-1]] : engset_dep
    program = executable('test_libraries_' + name, name + '.c', include_directories: test_support_include,
      c_args: test_args, link_args: test_link_args, dependencies: [runtime, cmocka, clients_dep], override_options: unoptimized)
    foreach library : libraries
      test('libraries/@0@_@1@'.format(library, name), program, args: library, suite: ['libraries', 'all'], env: libraries_env,
        timeout: test_timeout)
    endforeach
  endforeach
elif cmocka.found()
  test('libraries', find_program('sh'), suite: ['libraries', 'all'],
    args: ['-c', 'echo "skipped: libpq-dev, libhiredis-dev, libcurl4-openssl-dev or libssl-dev is not installed"; exit 77'])
endif
