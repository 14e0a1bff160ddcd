module_tests = ['machine', 'reply_watch']
