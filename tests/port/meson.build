module_tests = ['active', 'address', 'blocking', 'child', 'child_sim', 'closing', 'crowd', 'fd', 'file', 'stream', 'udp', 'world']
module_tests += ['child_limits', 'deadline', 'packet', 'paths', 'refusals']
module_thread_tests = ['active', 'blocking', 'child', 'crowd', 'fd', 'file', 'stream', 'udp']
