module_tests = ['key', 'row']
module_top_layer = 'upgrade'
subdir('shard')
subdir('server')
subdir('store')
subdir('history')
subdir('simulated')
