module_tests += ['simulated/directed', 'simulated/history', 'simulated/store']
module_timeouts += {'simulated/history': 3 * test_timeout}
