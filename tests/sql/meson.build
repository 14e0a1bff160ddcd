sql_driver = executable('sql_driver', 'driver.c', dependencies: [engset_sql_dep, sql_needs[0]], override_options: unoptimized)
foreach name : ['Sqlite', 'Postgres']
  test('sql/' + name.to_lower(), import('python').find_installation(), args: [files('test_sql.py'), sql_driver, name],
    suite: 'sql', env: test_env, timeout: 600)
endforeach
