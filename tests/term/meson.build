module_tests = ['atom', 'compare', 'copy', 'cover', 'external', 'match', 'struct', 'text']
module_tests += ['parse', 'print', 'values', 'wire']
module_compiler_tests = ['external', 'match', 'struct']
