# The same scenarios on Erlang and on Engset, and the two laid side by side (README.md). Needs erl, which scripts/setup.sh installs.
oracle_player = executable('oracle_player',
  'actors.c', 'behaviour_steps.c', 'families.c', 'player.c', 'play.c', 'recorder.c', 'steps.c', 'terms.c',
  include_directories: [source_include, test_support_include],
  dependencies: module_dependencies[module_names[-1]],
  c_args: consumer_cflags, override_options: unoptimized)

test('oracle/erlang', import('python').find_installation(),
  args: [files('compare.py'), oracle_player],
  suite: 'oracle', env: test_env, timeout: 900)

test('oracle/bit_syntax', find_program('sh'),
  args: ['-c', 'command -v escript || { echo "escript is not installed"; exit 77; }; escript "$0" 1000 | "$1"', files('bit_syntax.escript'),
    executable('oracle_bit_syntax', 'bit_syntax.c', dependencies: module_dependencies[module_names[-1]],
      c_args: consumer_cflags, override_options: unoptimized)],
  suite: 'oracle', env: test_env, timeout: 300)
