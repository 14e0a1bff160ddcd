# A correct program behaves in a process as in a thread. These tests link the shared library, as users do, because the
# runtime treats a call by the module that makes it.
if not cmocka.found()
  subdir_done()
endif
boundary_module = shared_module('boundary_loaded', 'library.c', dependencies: threads)
boundary_libraries = [
  shared_library('boundary', 'library.c', dependencies: threads),
  # Only with optimization do compilers keep the address of errno.
  static_library('boundary_plain', 'plain.c', c_args: consumer_cflags, override_options: ['optimization=2']),
]
boundary_tests = {
  'addresses': {'suites': ['compiler'], 'c_args': ['-fPIE'], 'link_args': ['-pie']},
  'addresses_no_pie': {'source': 'addresses', 'suites': ['compiler'], 'c_args': ['-fno-PIE'], 'link_args': ['-no-pie']},
  'binding': {'suites': ['compiler', 'threads']},
  'conditions': {'suites': ['threads']},
  'descriptors': {}, # ThreadSanitizer defines read() in the program
  'fault_handlers': {},
  'fork': {},
  'frames': {},
  'interrupted': {},
  'jumps': {'suites': ['compiler']},
  'kills': {'suites': ['threads']},
  'lending': {'suites': ['threads']},
  'limits': {},
  'locks': {'suites': ['compiler', 'threads'], 'args': [boundary_module]},
  'overflow': {'suites': ['compiler']},
  'quarantine': {'suites': ['threads']},
  'signal_masks': {},
  'specific': {'suites': ['threads']},
}
if get_option('context') == 'auto' # with ucontext a new stack takes the flags of its maker
  boundary_tests += {'floating_point': {'dependencies': cc.find_library('m', required: false)}}
endif
foreach name, options : boundary_tests
  suites = options.get('suites', [])
  program = executable('test_boundary_' + name, options.get('source', name) + '.c',
    include_directories: [source_include, test_support_include],
    c_args: [test_args, options.get('c_args', [])],
    link_args: options.get('link_args', []),
    link_with: boundary_libraries,
    override_options: 'compiler' in suites ? compiler_test_optimization : unoptimized,
    dependencies: [engset_dep, cmocka, threads, options.get('dependencies', [])])
  arguments = options.get('args', [])
  thread_test_programs += 'threads' in suites ? [program, arguments] : []
  compiler_test_programs += 'compiler' in suites ? [program, arguments] : []
  test('boundary/' + name, program, args: arguments, suite: ['boundary', 'proc'] + suites, env: test_env, timeout: test_timeout)
endforeach
# It sets a variable that the shared library does not export.
test('boundary/limit_bound', executable('test_boundary_limit_bound', 'limit_bound.c',
  include_directories: [source_include, test_support_include], c_args: test_args, override_options: unoptimized,
  dependencies: [module_dependencies[module_names[-1]], cmocka]), suite: ['boundary', 'proc'], env: test_env, timeout: test_timeout)
