# A telephone exchange: SIP over UDP. The protocol half knows nothing of Engset.
# What the tests have compiled is not compiled again.
osip = dependency('libosip2', required: get_option('sip'))
if not osip.found()
  subdir_done()
endif
if not openssl.found()
  if get_option('sip').enabled()
    error('the telephone exchange needs OpenSSL for its passwords (Debian: libssl-dev)')
  endif
  subdir_done()
endif
exchange_protocol_lib = is_variable('test_exchange_lib') ? test_exchange_lib : static_library('exchange_protocol', 'sip.c', 'sip_lines.c', 'sip_parse.c', 'dialog.c', 'dialog_begin.c', 'dialog_fold.c', 'dialog_pass.c', 'dialog_plan.c',
  'hunt.c', 'registrar.c', 'word.c', 'saved.c', 'record.c',
  'digest.c', 'passwords.c', 'guard.c', 'add_user.c', dependencies: [osip, openssl])
# What the processes say to each other.
if not is_variable('exchange_talks')
  exchange_talks = custom_target('exchange_talks', input: 'talks.contract', output: ['talks.h', 'talks.c'],
    command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
  exchange_talks_lib = static_library('exchange_talks', exchange_talks, dependencies: engset_dep)
endif
exchange_protocol = declare_dependency(link_with: [exchange_protocol_lib, exchange_talks_lib], dependencies: [osip, openssl],
  include_directories: include_directories('.'))
# The process half, and two programs: the exchange, and the same under attack.
exchange_processes = files('tree.c', 'common.c', 'site.c', 'slab.c', 'store.c', 'keeper.c', 'journal.c', 'records.c', 'board.c',
  'histogram.c', 'guard_server.c', 'registrar_server.c', 'neighbours.c', 'handover.c', 'old_calls.c', 'directory.c', 'routes.c', 'router.c', 'post.c', 'listener.c', 'call.c',
  'leg.c', 'bugs.c')
if not is_variable('exchange_objects')
  exchange_compiled = static_library('exchange_processes', 'application.c', exchange_processes, exchange_talks[0],
    dependencies: [engset_dep, engset_tls_dep, exchange_protocol], pic: true, build_by_default: false)
  exchange_objects = exchange_compiled.extract_all_objects(recursive: false)
  exchange_common_objects = exchange_compiled.extract_objects(exchange_processes)
endif
exchange_program = executable('exchange', 'main.c', objects: exchange_objects, dependencies: [engset_dep, engset_tls_dep, exchange_protocol])
exchange_attacked = executable('exchange_attacked', 'attack.c', 'injector.c', 'victims.c',
  objects: exchange_objects,
  dependencies: [engset_dep, engset_tls_dep, exchange_protocol])

# The exchange as a module, in three versions. They differ in application.c and application_2.c only.
exchange_module_needs = [engset_module_dep, engset_tls_dep, exchange_protocol]
exchange_forwarding = custom_target('exchange_forwarding', input: 'forwarding.contract', output: ['forwarding.h', 'forwarding.c'],
  command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
exchange_forwarding_lib = static_library('exchange_forwarding', exchange_forwarding, dependencies: engset_dep)
exchange_versions = [shared_module('exchange_1', objects: exchange_objects, name_prefix: '', dependencies: exchange_module_needs)]
foreach version, flags : {'2': [], '3': ['-DEXCHANGE_HAS_BUG']}
  exchange_versions += shared_module('exchange_' + version, 'application_2.c', exchange_forwarding[0], c_args: flags, name_prefix: '',
    objects: exchange_common_objects, link_with: exchange_forwarding_lib, dependencies: exchange_module_needs)
endforeach

# A node that runs these modules, and injects the faults of soak/.
exchange_soak_node = executable('exchange_soak_node', 'soak/node.c', 'victims.c', 'common.c', 'bugs.c',
  dependencies: [engset_dep, engset_tls_dep, exchange_protocol])

# Telephones call through it while processes crash and are killed, and while memory is short. Alone, since the faults come by
# the clock, and each kind must have come; and first, so that nothing waits for the tests beside it.
exchange_sipp = find_program('sipp', required: false)
if exchange_sipp.found() and not example_is_sanitized and is_variable('exchange_pressed')
  is_long = get_option('rounds') == 1
  test('exchange/soaks', find_program('../../tests/exchange/soaks.sh'),
    args: [exchange_pressed, exchange_attacked, is_long ? 'long' : []],
    suite: 'exchange', is_parallel: false, priority: 1, timeout: is_long ? 800 : 150)
endif

# `make soak` in a few seconds.
if exchange_sipp.found() and find_program('erl', required: false).found() and not example_is_sanitized
  test('exchange/axd301', find_program('soak/soak.py'),
    args: [engset_command, exchange_soak_node, exchange_versions, '--calls', '300', '--rate', '60', '--seconds', '4', '--quick'],
    depends: engset_node, suite: 'exchange', timeout: 300)
endif

# Telephones call through it while it is upgraded, and while it goes back from a bad version.
if exchange_sipp.found() and not example_is_sanitized
  test('exchange/upgrade', find_program('../../scripts/exchange-upgrade'),
    args: [engset_command, exchange_versions, '--rate', '10', '--hold-ms', '1000', '--seconds', '1', '--restart'],
    suite: 'exchange', timeout: 300)
endif
