module_tests = ['concurrent']
module_thread_tests = ['concurrent']
