module_tests = ['choice', 'hand_over']
module_thread_tests = ['choice', 'hand_over']
