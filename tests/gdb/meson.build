# The commands of src/gdb. source/aarch64, which has the library for that machine, runs the class Aarch64.
gdb_tests = get_option('context') == 'auto' ? ['Live', 'Core', 'Static'] : []
foreach name : gdb_tests
  test('gdb/' + name.to_lower(), import('python').find_installation(),
    args: [files('test_gdb.py'), meson.project_build_root(), name],
    depends: [libengset.get_shared_lib(), libengset.get_static_lib()],
    env: {'PYTHONPATH': meson.project_source_root() / 'tests/source', 'CC': ' '.join(cc.cmd_array())},
    suite: ['gdb', 'all'], timeout: 600)
endforeach
if has_http and has_sql
  test('gdb/breakpoint', import('python').find_installation(),
    args: [files('test_breakpoint.py'),
           executable('gdb_breakpoint', 'breakpoint.c', dependencies: [engset_http_dep, engset_sql_dep], override_options: unoptimized)],
    suite: ['gdb', 'all'], env: test_env, timeout: 600)
endif
