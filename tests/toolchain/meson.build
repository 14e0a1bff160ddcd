# What a user's machine and compiler make of the sources: set-up, installing, a packager's flags, valgrind.
toolchain_env = environment({'PYTHONPATH': meson.project_source_root() / 'tests/source'})
toolchain_tests = {
  'setup': [],
  'install': [],
  'bench': ['all'],
  'flags': [],
  'valgrind': ['all'],
  'examples': ['long'],
}
foreach name, size : toolchain_tests
  test('toolchain/' + name, import('python').find_installation(),
    args: [files('test_' + name + '.py'), meson.project_source_root(), meson.project_build_root()],
    depends: [libengset.get_shared_lib(), engset_command],
    suite: ['toolchain'] + size, env: toolchain_env, timeout: name == 'examples' ? 7200 : 300)
endforeach
