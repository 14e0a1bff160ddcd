module_tests += ['shard/leases', 'shard/one_node', 'shard/cluster', 'shard/service_name', 'shard/stop', 'shard/network']
module_tests += ['shard/crash']
module_thread_tests += ['shard/one_node']
module_timeouts += {'shard/cluster': 3 * test_timeout}
