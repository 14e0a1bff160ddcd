module_tests = ['near_deadline', 'restart']
module_top_layer = 'simulate'
