# Each function of the interface, and what it does when any one of its allocations fails; a program a module. Twice: as it is, and with every
# block of the pools malloc's own, where what is left can be counted.
counted_env = environment()
counted_env.set('ES_ROUNDS_DIVISOR', get_option('rounds').to_string())
counted_env.set('ES_POOL', 'malloc')
sweep_names = ['cluster', 'upgrade', 'term', 'proc', 'link', 'chan', 'table', 'log', 'port', 'file', 'node', 'behaviour', 'event', 'request', 'statem', 'supervise', 'pool', 'application', 'sys', 'task', 'terms', 'thread', 'sweep']
sweep_names += 'registry'
sweep_names += 'metrics'
sweep_names += 'listener'
if openssl.found()
  sweep_names += 'tls'
endif
if has_http
  sweep_names += 'http'
endif
sweep_names += 'service'
foreach name : sweep_names
  program = executable('test_sweep_' + name, name + '.c',
    include_directories: [source_include, test_support_include],
    c_args: [test_args, outline_args],
    link_args: test_link_args,
    override_options: ['optimization=0'],
    dependencies: [module_dependencies[module_names[-1]], cmocka, dependencies_beside.get(name, [])])
  test('sweep/' + name, program, suite: 'sweep', env: test_env, timeout: test_timeout)
  # With AddressSanitizer the pools' blocks are malloc's anyway.
  if get_option('b_sanitize') == 'none'
    test('sweep/' + name + ' counted', program, suite: 'sweep', env: counted_env, timeout: test_timeout)
  endif
endforeach

if has_sql
  test('sweep/sql', executable('test_sweep_sql', 'sql.c',
      include_directories: [source_include, test_support_include],
      c_args: [test_args, outline_args],
      link_args: test_link_args,
      override_options: ['optimization=0'],
      link_with: libengset_sql.get_static_lib(),
      dependencies: [module_dependencies[module_names[-1]], cmocka, sql_needs]),
    suite: 'sweep', env: test_env, timeout: test_timeout)
endif
