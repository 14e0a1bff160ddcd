# The tests of the exchange: what it decides, and that it carries real calls.
foreach name : ['sip', 'dialog', 'hunt', 'record']
  test('exchange/' + name, executable('test_exchange_' + name, name + '.c', link_with: exchange_protocol_lib,
    include_directories: exchange_include, dependencies: [osip, openssl, cmocka, exchange_guard],
    override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)
endforeach

test('exchange/guard', executable('test_exchange_guard', 'guard.c', '../auth/guard.c', link_with: exchange_protocol_lib,
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, osip, openssl, cmocka],
  override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)
test('exchange/histogram', executable('test_exchange_histogram', 'histogram.c', '../histogram.c',
  include_directories: exchange_include, dependencies: [cmocka, exchange_guard], override_options: unoptimized), suite: 'exchange', env: test_env, timeout: 60)

tree_program = executable('test_exchange_tree', 'tree.c', objects: exchange_objects,
  link_with: [exchange_protocol_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: cold_options)
test('exchange/tree', tree_program, suite: 'exchange', env: test_env, timeout: 120)
test('exchange/store', executable('test_exchange_store', 'store.c', objects: exchange_objects,
  link_with: [exchange_protocol_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: unoptimized),
  args: files('store-1', 'store-2'), suite: 'exchange', env: test_env, timeout: 60)
foreach name : ['registrar', 'restart', 'takeover', 'call']
  test('exchange/' + name, executable('test_exchange_' + name, name + '.c', objects: exchange_objects, link_with: [exchange_protocol_lib, exchange_talks_lib],
    include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
    override_options: unoptimized),
    suite: 'exchange', env: test_env, timeout: 120)
endforeach
# MALLOC_PERTURB_ would fill pages that nobody uses.
test('exchange/memory', executable('test_exchange_memory', 'memory.c', objects: exchange_objects, link_with: [exchange_protocol_lib, exchange_talks_lib],
  include_directories: [exchange_include, test_support_include], dependencies: [engset_dep, engset_tls_dep, osip, openssl, cmocka],
  override_options: unoptimized),
  args: is_short_sanitized_run ? ['200'] : [], # calls; with a sanitizer their memory is not judged
  suite: 'exchange', env: 'MALLOC_PERTURB_=0', timeout: 120)

# The exchange, with a thread that takes its memory and its descriptors. It has the library inside, which a guarded build cannot.
exchange_pressed = ''
if not get_option('guard_examples')
  exchange_pressed = executable('exchange_pressed', 'pressure.c', '../main.c',
    objects: [exchange_objects, libengset_tls.extract_all_objects(recursive: false)],
    include_directories: [exchange_include, public_include, source_include], c_args: consumer_cflags,
    link_with: [exchange_protocol_lib, exchange_talks_lib, libengset.get_static_lib()], dependencies: [osip, openssl, threads], override_options: unoptimized)
endif

sipp = find_program('sipp', required: false)
if sipp.found()
  test('exchange/loop', executable('test_exchange_loop', 'loop.c', link_with: exchange_protocol_lib,
    include_directories: exchange_include, dependencies: [osip, openssl, cmocka, exchange_guard], override_options: unoptimized),
    args: [sipp.full_path(), meson.current_source_dir() / '../scenarios'],
    suite: 'exchange', env: test_env, priority: priority_long, timeout: 180)
endif

# Simulated telephones with many seeds, without and with faults. With a sanitizer a tenth of them, as of the scenarios in
# tests/simulate.
exchange_telephones = executable('exchange_telephones', 'telephones.c', objects: exchange_objects,
  link_with: [exchange_protocol_lib, exchange_talks_lib], include_directories: [exchange_include, test_support_include],
  dependencies: [engset_dep, engset_tls_dep, osip, openssl], override_options: cold_options)
foreach name, seeds : {'calm': 50, 'faults': 500}
  count = seeds * (get_option('rounds') == 1 ? 40 : 1) / (get_option('b_sanitize') == 'none' ? 1 : 10)
  test('exchange/seeds/' + name, engset_command,
    args: ['test', '--seeds', count.to_string(), '--timeout', '60000', exchange_telephones, name],
    suite: ['exchange', 'simulate', 'seeds'], env: test_env, timeout: 1200)
endforeach

# The exchange as its user has it: asked by requests that are unusual, and by the telephones of a small office.
exchange_at_work = executable('exchange_at_work', '../main.c', objects: exchange_objects,
  link_with: [exchange_protocol_lib, exchange_talks_lib], include_directories: exchange_include, dependencies: [engset_dep, engset_tls_dep, osip, openssl])
foreach name : ['unusual', 'unusual_answers']
  test('exchange/' + name, find_program(name + '.py'), args: exchange_at_work, suite: 'exchange', env: test_env, timeout: 60)
endforeach
if get_option('b_sanitize') == 'none'
  test('exchange/office', find_program('office/play.py'), args: exchange_at_work, suite: 'exchange', env: test_env, timeout: 480)
endif
if sipp.found()
  test('exchange/cluster', find_program('../soak/failover.py'), args: [exchange_at_work, '', engset_command], suite: 'exchange', env: test_env, timeout: 180)
endif
if sipp.found() and jansson.found()
  test('exchange/doctor', find_program('doctor.py'), args: [exchange_at_work, engset_command], depends: engset_observe,
    suite: 'exchange', env: test_env, timeout: 300)
endif
