# The telephone exchange of examples/: what it decides, and that it carries real calls.
osip = dependency('libosip2', required: get_option('sip'))
if not osip.found() or not openssl.found()
  subdir_done()
endif
exchange_include = include_directories('../../examples/exchange')
exchange_sources = []
foreach name : ['sip', 'sip_lines', 'sip_parse', 'dialog', 'dialog_begin', 'dialog_fold', 'dialog_pass', 'dialog_plan', 'hunt', 'registrar', 'word', 'saved', 'record', 'digest', 'passwords', 'guard', 'add_user']
  exchange_sources += files('../../examples/exchange' / name + '.c')
endforeach
exchange_talks = custom_target('exchange_talks', input: '../../examples/exchange/talks.contract', output: ['talks.h', 'talks.c'],
  command: [engset_command, 'contract', '-o', '@OUTDIR@', '@INPUT@'])
# Without engset_dep: exchange_pressed has the library inside.
exchange_talks_lib = static_library('exchange_talks', exchange_talks, include_directories: [exchange_include, public_include], c_args: consumer_cflags,
  override_options: cold_options)
exchange_application = files('../../examples/exchange/application.c')
exchange_processes = []
foreach name : ['tree', 'common', 'site', 'slab', 'store', 'keeper', 'journal', 'records', 'board', 'histogram',
                'guard_server', 'registrar_server', 'neighbours', 'handover', 'old_calls', 'directory', 'routes', 'router', 'post', 'listener', 'call', 'leg', 'bugs']
  exchange_processes += files('../../examples/exchange' / name + '.c')
endforeach
test_exchange_lib = static_library('test_exchange', exchange_sources, dependencies: [osip, openssl], override_options: cold_options)
foreach name : ['sip', 'dialog', 'hunt', 'registrar', 'guard', 'record']
  test('exchange/' + name, executable('test_exchange_' + name, name + '.c', link_with: test_exchange_lib,
    include_directories: exchange_include, dependencies: [osip, openssl, cmocka],
    override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)
endforeach

test('exchange/histogram', executable('test_exchange_histogram', 'histogram.c', '../../examples/exchange/histogram.c',
  include_directories: exchange_include, dependencies: cmocka, override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)
test('exchange/routes', executable('test_exchange_routes', 'routes.c', '../../examples/exchange/routes.c', '../../examples/exchange/slab.c',
  link_with: test_exchange_lib,
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, osip, openssl, cmocka],
  override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)

# -fPIC: the modules of examples/exchange are linked from these objects, too.
tree_program = executable('test_exchange_tree', 'tree.c', exchange_application, exchange_processes, exchange_talks[0], c_args: '-fPIC',
  link_with: [test_exchange_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: cold_options)
test('exchange/tree', tree_program, suite: 'exchange', env: test_env, timeout: 120)
test('exchange/store', executable('test_exchange_store', 'store.c', '../../examples/exchange/store.c', '../../examples/exchange/slab.c',
  link_with: [test_exchange_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: unoptimized),
  args: files('store-1'), suite: 'exchange', env: test_env, timeout: 60)
exchange_objects = tree_program.extract_objects(exchange_application, exchange_processes)
exchange_common_objects = tree_program.extract_objects(exchange_processes)
test('exchange/restart', executable('test_exchange_restart', 'restart.c', objects: exchange_objects, link_with: [test_exchange_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: unoptimized),
  suite: 'exchange', env: test_env, timeout: 120)
# MALLOC_PERTURB_ would fill pages that nobody uses.
test('exchange/memory', executable('test_exchange_memory', 'memory.c', objects: exchange_objects, link_with: [test_exchange_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: unoptimized),
  args: is_short_sanitized_run ? ['200'] : [], # calls; with a sanitizer their memory is not judged
  suite: 'exchange', env: 'MALLOC_PERTURB_=0', timeout: 120)

# The exchange, with a thread that takes its memory and its descriptors.
exchange_pressed = executable('exchange_pressed', 'pressure.c', '../../examples/exchange/main.c',
  objects: [exchange_objects, libengset_tls.extract_all_objects(recursive: false)],
  include_directories: [exchange_include, public_include, source_include], c_args: consumer_cflags,
  link_with: [test_exchange_lib, exchange_talks_lib, libengset.get_static_lib()], dependencies: [osip, openssl, threads], override_options: unoptimized)

sipp = find_program('sipp', required: false)
if sipp.found()
  test('exchange/loop', executable('test_exchange_loop', 'loop.c', link_with: test_exchange_lib,
    include_directories: exchange_include, dependencies: [osip, openssl, cmocka], override_options: unoptimized),
    args: [sipp.full_path(), meson.current_source_dir() / '../../examples/exchange/scenarios'],
    suite: 'exchange', env: test_env, timeout: 180)
endif

# Simulated telephones with many seeds, without and with faults. With a sanitizer a tenth of them, as of the scenarios in
# tests/simulate.
exchange_telephones = executable('exchange_telephones', 'telephones.c', objects: exchange_objects,
  link_with: [test_exchange_lib, exchange_talks_lib], include_directories: exchange_include, dependencies: [engset_dep, engset_tls_dep, osip, openssl],
  override_options: cold_options)
foreach name, seeds : {'calm': 50, 'faults': 500}
  count = seeds * (get_option('rounds') == 1 ? 40 : 1) / (get_option('b_sanitize') == 'none' ? 1 : 10)
  test('exchange/seeds/' + name, engset_command,
    args: ['test', '--seeds', count.to_string(), '--timeout', '60000', exchange_telephones, name],
    suite: ['exchange', 'simulate', 'seeds'], env: test_env, timeout: 1200)
endforeach

# The exchange as its user has it: asked by requests that are unusual, and by the telephones of a small office.
exchange_at_work = executable('exchange_at_work', '../../examples/exchange/main.c', objects: exchange_objects,
  link_with: [test_exchange_lib, exchange_talks_lib], include_directories: exchange_include, dependencies: [engset_dep, engset_tls_dep, osip, openssl])
foreach name : ['unusual', 'unusual_answers']
  test('exchange/' + name, find_program(name + '.py'), args: exchange_at_work, suite: 'exchange', env: test_env, timeout: 60)
endforeach
if get_option('b_sanitize') == 'none'
  test('exchange/office', find_program('office/play.py'), args: exchange_at_work, suite: 'exchange', env: test_env, timeout: 90)
endif
if sipp.found()
  test('exchange/cluster', find_program('../../scripts/exchange-cluster'), args: [exchange_at_work, '', engset_command], suite: 'exchange', env: test_env, timeout: 60)
endif
