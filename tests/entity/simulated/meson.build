module_tests += ['simulated/addresses', 'simulated/auctions', 'simulated/directed', 'simulated/failover', 'simulated/history', 'simulated/store']
module_timeouts += {'simulated/auctions': 3 * test_timeout, 'simulated/failover': 3 * test_timeout, 'simulated/history': 3 * test_timeout}
module_needs += {'simulated/failover': declare_dependency(link_args: '-Wl,--wrap=esi_entity_stamp')}
