# Guarded programs, built as a user builds them.
foreach way : has_guarded ? ['optimised', 'unoptimised', 'packaged', 'exceptions', 'surroundings'] : []
  test('guarded/' + way, import('python').find_installation(),
    args: [files('test_guarded.py'), meson.project_build_root(), cc.get_id(), way],
    depends: libengset_guarded, suite: ['guarded', 'compiler'], env: test_env, timeout: 600)
endforeach
if has_guarded
  test('guarded/libraries', import('python').find_installation(),
    args: [files('test_libraries.py'), meson.project_build_root(), cc.get_id()],
    depends: [libengset_guarded, libengset.get_static_lib()], suite: ['guarded', 'compiler'], env: test_env, timeout: 600)
  compiler_test_programs += libengset_guarded
endif
if has_guarded and cmocka.found()
  test('guarded/errors', executable('test_guarded_errors', 'errors.c', include_directories: test_support_include,
      dependencies: [engset_guarded_dep, cmocka], override_options: unoptimized),
    suite: 'guarded', env: test_env, timeout: test_timeout)

  owning_libraries = []
  foreach name, flags : {'named': ['-DIS_NAMED'], 'unnamed': []}
    owning_libraries += shared_library('owning_' + name, 'owning_library.c', c_args: flags + '-fvisibility=default',
      include_directories: [public_include, source_include], override_options: 'optimization=2')
  endforeach
  owning_libraries += shared_library('owning_locking', 'owning_locking.c', c_args: '-fvisibility=default')
  # Without the compiler's checks, a program only links the library.
  unchecked_dep = declare_dependency(link_with: libengset_guarded, dependencies: engset_dep)
  owning_programs = {
    'owning': ['owning.c', engset_guarded_dep],
    'owning_unchecked': ['owning.c', unchecked_dep],
    'owning_callers': ['owning_callers.c', engset_guarded_dep],
    'owning_libc': ['owning_libc.c', engset_guarded_dep],
    'owning_libc_unchecked': ['owning_libc.c', unchecked_dep],
    'leaks': ['leaks.c', engset_guarded_dep],
    'owning_races': ['owning_races.c', unchecked_dep],
    'owning_services': ['owning_services.c', engset_guarded_dep],
  }
  if has_http
    owning_programs += {'requests': ['requests.c', [engset_guarded_dep, engset_http_dep]]}
  endif
  foreach name, program : owning_programs
    test('guarded/' + name, executable('test_guarded_' + name, program[0], include_directories: test_support_include,
        link_with: owning_libraries, dependencies: [program[1], cmocka, threads], override_options: unoptimized),
      suite: 'guarded', env: test_env, timeout: test_timeout)
  endforeach
  if openssl.found() and jansson.found() and 'sqlite' in store_deps
    owning_versions = []
    foreach version : ['1', '2']
      owning_versions += shared_module('owning_' + version, 'owning_version.c', name_prefix: '', c_args: '-DVERSION=' + version,
        dependencies: engset_module_dep, override_options: unoptimized)
    endforeach
    test('guarded/owning_modules', executable('test_guarded_owning_modules', 'owning_modules.c',
        include_directories: test_support_include,
        c_args: ['-DENGSET_COMMAND="@0@"'.format(engset_command.full_path()), '-DMODULES="@0@"'.format(meson.current_build_dir())],
        link_with: owning_libraries, override_options: unoptimized,
        dependencies: [engset_guarded_dep, engset_tls_dep, store_deps['sqlite'], openssl, cmocka, threads]),
      depends: [engset_command, engset_observe, owning_versions], suite: 'guarded', env: test_env, timeout: test_timeout)
  endif

  lua = dependency('lua5.4', required: false)
  if lua.found() and jansson.found()
    test('guarded/crashes', executable('test_guarded_crashes', 'crashes.c', include_directories: test_support_include,
        c_args: '-DLUA_SONAME="liblua5.4.so.0"', dependencies: [engset_guarded_dep, cmocka, lua, jansson],
        override_options: unoptimized),
      suite: ['guarded', 'all'], env: test_env, timeout: 10 * test_timeout)
  else
    test('guarded/crashes', find_program('sh'), suite: ['guarded', 'all'],
      args: ['-c', 'echo "skipped: liblua5.4-dev or libjansson-dev is not installed"; exit 77'])
  endif
endif
