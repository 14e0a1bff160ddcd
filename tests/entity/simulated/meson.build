module_tests += ['simulated/addresses', 'simulated/auctions', 'simulated/directed', 'simulated/history', 'simulated/store']
module_timeouts += {'simulated/auctions': 3 * test_timeout, 'simulated/history': 3 * test_timeout}
