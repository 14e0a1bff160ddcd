# The contract compiler: src/contract/compiler. What C compilers say of its output is in tests/source/test_mistakes.py.
module_tests = ['compiler/syntax', 'compiler/names', 'compiler/rules', 'compiler/races', 'compiler/agreement', 'compiler/interfaces']
module_tests += ['compiler/error_locations', 'compiler/limits', 'compiler/hash_and_capacity', 'compiler/generated_text', 'compiler/protocols']
foreach name : module_tests
  module_needs += {name: declare_dependency(dependencies: contract_dep,
    compile_args: '-DEXAMPLES="' + meson.project_source_root() / 'examples/contracts' + '"')}
endforeach

# Conversations, also with servers and between simulated nodes.
module_top_layer = module_names[-1]
module_tests += ['breaches', 'runtime']
module_thread_tests = ['runtime']

# The C files of these contracts, and the library.
written = []
foreach name, contract_folder : {'tcp': '../compile/contract', 'desk': '../compile/contract', 'screen': '../compile/contract', 'shop': '../compile/contract', 'post': '../compile/contract', 'tpm': '../../examples/contracts',
                       'pop3': '../../examples/contracts', 'typed': '.', 'booking': '.'}
  written += custom_target('written_' + name, input: contract_folder / name + '.contract', output: [name + '.h', name + '.c'],
    command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
endforeach
written_include = include_directories('../compile/contract', '.')
written_library = static_library('written', written, include_directories: [written_include, public_include], c_args: test_args,
  override_options: ['optimization=0'])
written_headers = []
foreach pair : written
  written_headers += pair[0]
endforeach
foreach name : ['interface', 'mistakes', 'nodes', 'endpoints']
  module_tests += name
  module_needs += {name: declare_dependency(sources: written_headers, link_whole: written_library, include_directories: written_include)}
endforeach

# The stories that run in one node, between two, and in ../cluster with Erlang.
pairs_library = static_library('pairs', 'pairs/ending.c', 'pairs/offers.c', 'pairs/releases.c', 'pairs/starter.c', 'pairs/waiting.c',
  'pairs/written.c', written_headers, include_directories: [written_include, public_include], c_args: test_args,
  override_options: ['optimization=0'])
pairs_dep = declare_dependency(sources: written_headers, link_whole: [pairs_library, written_library], include_directories: written_include)
module_tests += 'everywhere'
module_needs += {'everywhere': pairs_dep}
module_timeouts += {'everywhere': 600}

if get_option('b_sanitize') == 'none'
  test('contract/strict', find_program('test_strict.py'), depends: written, suite: ['contract', 'compiler'], env: test_env, timeout: test_timeout,
    args: [cc.cmd_array(), '-I', meson.project_source_root() / 'include', '-I', meson.current_build_dir()])
  compiler_test_programs += written
endif

subdir('examples')
