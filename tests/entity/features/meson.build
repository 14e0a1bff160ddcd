module_tests += ['features/alarm', 'features/delete', 'features/faults', 'features/migration', 'features/post', 'features/receipts']
