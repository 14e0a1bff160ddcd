module_tests = ['link', 'memory', 'monitor', 'name', 'timer', 'timer_book', 'wall_clock']
module_thread_tests = ['link', 'monitor', 'name', 'timer']
module_tests += ['far', 'options']
