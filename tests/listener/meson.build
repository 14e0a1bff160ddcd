module_tests = ['connection', 'listener', 'stored']
module_thread_tests = module_tests
