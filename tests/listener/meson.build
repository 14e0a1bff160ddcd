module_tests = ['connection', 'listener']
module_thread_tests = module_tests
