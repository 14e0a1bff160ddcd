module_tests += ['features/alarm', 'features/delete', 'features/post', 'features/receipts']
