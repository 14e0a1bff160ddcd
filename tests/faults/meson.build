# Ordinary bugs of C, in programs that are built as a user builds them. A sanitizer would find the bugs first.
faults_python = import('python').find_installation()
faults_compiler = cc.get_id()
foreach way : ['plain', 'fortified', 'unoptimised', 'static_runtime']
  test('faults/table_' + way, faults_python,
    args: [files('test_table.py'), libengset.get_shared_lib(), libengset.get_static_lib(), faults_compiler, way],
    suite: ['faults', 'compiler'], env: test_env, timeout: 600)
endforeach
foreach name, suites : {'storm': ['compiler'], 'variants': [], 'system_calls': [], 'full_stderr': [], 'costs': ['all']}
  test('faults/' + name, faults_python, args: [files('test_many.py'), libengset.get_shared_lib(), faults_compiler, name],
    suite: ['faults'] + suites, env: test_env, timeout: 600)
endforeach
test('faults/audited', faults_python, args: [files('test_audited.py'), libengset.get_shared_lib(), faults_compiler],
  suite: ['faults', 'compiler'], env: test_env, timeout: 600)
if host_machine.cpu_family() == 'x86_64'
  leaves = executable('leaves', 'leaves.c', include_directories: source_include, dependencies: module_dependencies['proc'],
    c_args: test_args, link_args: [test_link_args, '-Wl,--wrap=dlsym'])
  test('faults/leaves', faults_python, args: [files('test_leaves.py'), leaves], suite: ['faults', 'all'], env: test_env, timeout: 600)
endif

# The audit of the libraries in src/proc/fault/audited.c.
foreach name, package : {'openssl': 'openssl', 'zlib': 'zlib', 'libpq': 'libpq', 'libsodium': 'libsodium', 'libcurl': 'libcurl',
                         'jansson': 'jansson', 'libxml2': 'libxml-2.0'}
  audited = dependency(package, required: false, include_type: 'system')
  if audited.found()
    test('faults/audit_' + name,
      executable('audit_' + name, 'audit/main.c', 'audit' / name + '.c', include_directories: test_support_include,
        dependencies: [engset_dep, audited, threads], c_args: test_args, link_args: test_link_args, build_by_default: false),
      suite: ['faults', 'all'], env: test_env, timeout: 600)
  else
    test('faults/audit_' + name, find_program('sh'), suite: ['faults', 'all'],
      args: ['-c', 'echo "skipped: pkg-config does not find @0@"; exit 77'.format(package)])
  endif
endforeach
