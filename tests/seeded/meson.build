# Bugs that are put in on purpose: what should notice them must. Once, in the plain build of gcc, from a copy of its objects.
patch_program = find_program('patch', required: false)
if cc.get_id() == 'gcc' and get_option('b_sanitize') == 'none' and patch_program.found()
  foreach name : run_command('sh', '-c', 'cd "$0" && basename -s .patch *.patch', meson.current_source_dir(), check: true).stdout().split()
    test('seeded/bugs/' + name, find_program('./run'),
      args: ['--objects', meson.project_build_root(), name], suite: 'seeded', timeout: 900)
  endforeach
  test('seeded/copy', find_program('./test_copy.py'), depends: no_build, suite: 'seeded')
  # checks/ has bugs that an assertion of src/proc/ must stop. They need a build with all assertions on, which the long run alone makes.
  test('seeded/fits', find_program('./run'), args: '--fits', depends: no_build, suite: 'seeded')
  if get_option('rounds') == 1
    test('seeded/checks', find_program('./run'), args: '--checks', suite: 'seeded', timeout: 900)
  endif
endif
