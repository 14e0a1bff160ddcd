# Guarded programs, built as a user builds them.
foreach way : has_guarded ? ['optimised', 'unoptimised', 'packaged', 'surroundings'] : []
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
endif
