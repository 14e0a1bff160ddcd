# The tests use ./run, which compiles the example by itself.
executable('auction', 'auction.c', dependencies: engset_dep)
if get_option('b_sanitize') == 'none'
  foreach store : store_deps.keys()
    test('examples/auction/' + store, find_program('test_run.py'), args: [meson.project_build_root(), 'Run.test_' + store],
      env: {'PYTHONDONTWRITEBYTECODE': '1'}, depends: store_libraries, suite: 'examples', timeout: 600)
  endforeach
endif
