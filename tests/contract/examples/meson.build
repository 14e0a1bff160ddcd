# The C files of examples/contracts, in a folder of their own: tests/compile has a tcp.contract, too.
example_contracts = []
example_headers = []
example_sources = []
foreach name : ['block_device', 'bulk_copy', 'commit', 'file_service', 'journal', 'key_exchange', 'lease', 'name_service',
                'pop3', 'sip_dialogue', 'smtp', 'tcp', 'teller', 'tpm', 'visitors']
  example_contracts += files('../../../examples/contracts' / name + '.contract')
  example_headers += name + '.h'
  example_sources += name + '.c'
endforeach
examples_written = custom_target('examples_written', input: example_contracts, output: example_headers + example_sources,
  command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
example_steps = custom_target('example_steps', input: 'write_steps.py', output: 'example_steps.h',
  depends: examples_written, depend_files: example_contracts,
  command: [import('python').find_installation(), '@INPUT@', meson.project_source_root() / 'examples/contracts', '@OUTPUT@'])
module_tests += 'conversations'
example_steps_dep = declare_dependency(link_whole: static_library('example_steps', 'steps.c', examples_written, example_steps,
  include_directories: [public_include, include_directories('../../../examples/contracts')], c_args: test_args,
  override_options: ['optimization=0']))
module_needs += {'conversations': example_steps_dep}

# For ../../cluster/erlang/contract_examples_test.erl. One module stands for all.
example_modules = custom_target('example_modules', input: example_contracts, output: 'smtp.erl',
  command: [engset_command, 'contract', '--erlang', '-o', '@OUTDIR@', '@INPUT@'])
example_modules_folder = meson.current_build_dir()
