module_tests = ['discover', 'exported', 'flood', 'flow', 'global', 'handshake', 'io', 'isolated', 'memory', 'odd', 'peer', 'secrets']
module_tests += ['bytes', 'groups', 'isolated_signals', 'meeting', 'member', 'names', 'service', 'signals', 'tables', 'tools']
module_tests += ['addresses', 'admission', 'older', 'served']
module_tests += ['cookie_file', 'security']
module_thread_tests = ['flow', 'peer']

static_link = executable('static_link', 'static_link.c', link_with: libengset.get_static_lib(), dependencies: threads,
  include_directories: public_include, c_args: consumer_cflags, override_options: unoptimized)
test('dist/static_link', static_link, suite: 'dist', env: ['ERL_EPMD_PORT=24369'])

# From real Erlang nodes: the installed one, and OTP 27, which the first test that wants it installs in build/trixie.
caller_node = executable('caller_node', 'caller_node.c', dependencies: engset_dep, override_options: unoptimized)
# The same contracts for C, Erlang and Elixir.
contract_sources = files('../compile/contract/screen.contract', '../compile/contract/shop.contract', '../compile/contract/tcp.contract')
contract_sources += files('../contract/typed.contract', '../../examples/contracts/pop3.contract')
contract_c = custom_target('contracts_of_c', input: contract_sources,
  output: ['screen.h', 'screen.c', 'shop.h', 'shop.c', 'tcp.h', 'tcp.c', 'typed.h', 'typed.c', 'pop3.h', 'pop3.c'],
  command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
contract_modules = custom_target('contracts_of_erlang', input: contract_sources,
  output: ['screen.erl', 'large_screen.erl', 'shop.erl', 'large_shop.erl', 'tcp.erl', 'screen.ex', 'large_screen.ex',
    'typed.erl', 'crossing.erl', 'upload.erl', 'service.erl', 'files.erl', 'binder.erl', 'hasty.erl', 'pop3.erl'],
  command: [engset_command, 'contract', '--erlang', '--elixir', '-o', '@OUTDIR@', '@INPUT@'])
contract_node = executable('contract_node', 'contract_node.c', contract_c, dependencies: engset_dep, include_directories: include_directories('../compile/contract'),
  override_options: unoptimized)
erlang_node = executable('erlang_node_tested', '../../examples/cluster/erlang_node.c', dependencies: engset_dep, override_options: cold_options)
cluster_chat = executable('cluster_chat_tested', '../../examples/cluster/cluster_chat.c', dependencies: engset_dep, override_options: unoptimized)
erlang_programs = {
  # MAPPER TESTS: the program and its arguments
  'node caller_test': [caller_node, 'c1@127.0.0.1'],
  'epmd global_test': [caller_node, 'c1@127.0.0.1'],
  'epmd restricted_test': [caller_node, 'c1@127.0.0.1', 'restricted'],
  'epmd contract_test': [contract_node, 'c1@127.0.0.1'],
  'epmd node_test': ['env', 'ES_PROCESS_LIMIT=1024', erlang_node, '--name', 'c1@127.0.0.1'],
}
if openssl.found()
  tls_node = executable('tls_node', 'tls_node.c', dependencies: engset_tls_dep, override_options: unoptimized)
  erlang_programs += {'tls tls_test': [tls_node, 'c1@127.0.0.1']}
endif
module_tests += ['embedded', 'environment', 'isolated_life', 'overload']
fixed_node = executable('fixed_node', 'fixed_node.c', dependencies: engset_dep, override_options: unoptimized)
# For tests/dist/cluster-soak.
executable('soak_node', 'soak_node.c', dependencies: engset_dep, override_options: unoptimized)

# The client for Elixir and Erlang. Its program runs in the folder of the other release, too, which has no libengset.so.
erlang_node_static = executable('erlang_node_static', '../../examples/cluster/erlang_node.c', link_with: libengset.get_static_lib(),
  dependencies: threads, include_directories: public_include, c_args: consumer_cflags,
  link_args: get_option('b_sanitize') == 'none' ? [] : cc.get_supported_link_arguments('-static-libsan'), override_options: unoptimized)
erlang_releases = {'installed': 'erl'}
# What differs between two releases does not depend on a sanitizer.
if get_option('b_sanitize') == 'none' or get_option('rounds') == 1
  erlang_releases += {'otp27': 'trixie:' + meson.project_source_root() / 'build/trixie'}
endif
if get_option('b_sanitize') == 'none'
  erlang_releases += {'otp26': 'erl', 'otp29': 'erl'}
endif
foreach release, erlang : erlang_releases
  erlang_suites = release == 'installed' ? ['erlang'] : ['erlang', 'all']
  with_otp = []
  if release in ['otp26', 'otp29']
    erlang_suites += 'long'
    with_otp = [files('with_otp.py'), release.substring(3), meson.project_source_root() / 'build' / release]
  endif
  foreach what, program : erlang_programs
    test('dist/' + what.split()[1] + '/' + release, import('python').find_installation(),
      args: [with_otp, files('against_erlang.py'), what.split()[0] == 'tls' ? 'tls:' + engset_command.full_path() : what.split()[0], what.split()[1],
        meson.current_source_dir() + ':' + meson.current_build_dir(), erlang, program],
      depends: contract_modules,
      suite: ['dist'] + erlang_suites, env: test_env, timeout: 900)
  endforeach
  test('dist/fixed_port/' + release, import('python').find_installation(),
    args: [with_otp, files('fixed_port.py'), fixed_node, engset_command, erlang],
    depends: engset_node, suite: ['dist'] + erlang_suites, env: test_env, timeout: 900)
  test('dist/beam_client/' + release, import('python').find_installation(),
    args: [with_otp, files('beam_client.py'), meson.project_source_root(), erlang_node_static, erlang],
    suite: ['dist'] + erlang_suites, env: test_env, timeout: 900)
  test('dist/chat/' + release, import('python').find_installation(),
    args: [with_otp, files('chat.py'), cluster_chat, erlang], suite: ['dist'] + erlang_suites, env: test_env, timeout: 900)
endforeach
test('dist/options', import('python').find_installation(), args: [files('options.py'), erlang_node], suite: 'dist', env: test_env, timeout: 120)

# Hosts files and networks, in namespaces.
surroundings_node = executable('surroundings_node', 'surroundings_node.c', dependencies: engset_dep, override_options: unoptimized)
foreach rows, suites : {'quick': ['dist', 'erlang'], 'rest': ['dist', 'erlang', 'all']}
  test('dist/surroundings/' + rows, import('python').find_installation(),
    args: [files('surroundings.py'), surroundings_node, engset_command, rows],
    depends: engset_node, suite: suites, env: test_env, timeout: 900)
endforeach

erl_interface = cc.find_library('ei', dirs: '/usr/lib/erlang/usr/lib', static: true, required: false)
if erl_interface.found()
  test('dist/erl_interface', executable('test_dist_erl_interface', 'erl_interface.c', include_directories: [source_include, test_support_include],
      c_args: [test_args, '-isystem', '/usr/lib/erlang/usr/include'], link_args: test_link_args,
      dependencies: [module_dependencies['dist'], cmocka, erl_interface], override_options: unoptimized),
    suite: ['dist', 'all'], env: test_env, timeout: test_timeout)
else
  test('dist/erl_interface', find_program('sh'), suite: ['dist', 'all'], args: ['-c', 'echo "skipped: erlang-dev is not installed"; exit 77'])
endif

# The sandbox of isolated children.
confined = executable('test_dist_confined', 'confined.c', include_directories: [source_include, test_support_include],
  c_args: test_args, link_args: test_link_args, dependencies: [module_dependencies['dist'], cmocka], override_options: unoptimized)
test('dist/confined', confined, suite: 'dist', env: test_env, timeout: test_timeout)
test('dist/confined_unit', import('python').find_installation(),
  args: [files('confined_unit.py', '../../examples/deploy/greeter.service'), confined], suite: 'dist', env: test_env, timeout: test_timeout)
confined_libraries = [dependency('zlib', required: false), dependency('libpng', required: false), dependency('sqlite3', required: false)]
if confined_libraries[0].found() and confined_libraries[1].found() and confined_libraries[2].found()
  test('dist/confined_libraries', executable('test_dist_confined_libraries', 'confined_libraries.c',
      include_directories: [source_include, test_support_include], dependencies: [engset_dep, cmocka, confined_libraries],
      override_options: unoptimized),
    suite: ['dist', 'all'], env: test_env, timeout: test_timeout)
else
  test('dist/confined_libraries', find_program('sh'), suite: ['dist', 'all'],
    args: ['-c', 'echo "skipped: zlib1g-dev, libpng-dev or libsqlite3-dev is not installed"; exit 77'])
endif
replaced_libraries = []
foreach release : ['1', '2', '3']
  replaced_libraries += shared_module('replaced_' + release, 'replaced_library.c', c_args: ['-DRELEASE=' + release, '-fvisibility=default'],
    dependencies: engset_dep, override_options: unoptimized)
endforeach
test('dist/replaced', executable('test_dist_replaced', 'replaced.c', include_directories: [source_include, test_support_include],
    dependencies: [engset_dep, cmocka], override_options: unoptimized),
  args: replaced_libraries, suite: 'dist', env: test_env, timeout: test_timeout)
refused_programs = {}
foreach name, link_args : {'unwanted': [], 'wanted': ['-Wl,-u,esi_isolated_is_wanted']}
  refused_programs += {name: executable('isolated_' + name, 'isolated_refused.c', link_with: libengset.get_static_lib(), link_args: link_args,
    dependencies: threads, include_directories: public_include, c_args: consumer_cflags, override_options: unoptimized)}
endforeach
test('dist/isolated_static', refused_programs['wanted'], args: [''], suite: 'dist', env: test_env)
test('dist/isolated_static_unwanted', refused_programs['unwanted'], args: ['esi_isolated_is_wanted'], suite: 'dist', env: test_env)
if get_option('b_sanitize') == 'none' # the sanitizers cannot read their own OS process then
  test('dist/isolated_set_user_id', refused_programs['wanted'], args: ['set-user-ID', '--set-user-id'], suite: 'dist', env: test_env)
endif

# The client for Elixir and Erlang, on hosts in namespaces.
beam_node = executable('beam_node', 'beam_node.c', dependencies: engset_dep, override_options: unoptimized)
foreach part, suites : {'child': [], 'names': [], 'outside': [], 'three': [], 'rebar3': ['all', 'long'], 'elixir': ['all', 'long']}
  test('dist/beam_hosts/' + part, import('python').find_installation(),
    args: [files('beam_hosts.py'), meson.project_source_root(), beam_node, meson.project_source_root() / 'build/elixir', part],
    suite: ['dist', 'erlang'] + suites, env: test_env, timeout: 1200)
endforeach
if openssl.found()
  test('dist/tls_test/environment', import('python').find_installation(),
    args: [files('against_erlang.py'), 'tls:' + engset_command.full_path(), 'tls_test', meson.current_source_dir(), 'erl',
      'env', 'ENGSET_NODE=c1@127.0.0.1', tls_node, 'c1@127.0.0.1'],
    depends: engset_command, suite: ['dist', 'erlang', 'all'], env: test_env, timeout: 900)
endif
