module_sources = files('demangle.c', 'elf.c', 'import_call.c', 'line.c', 'symbol_mapped.c', 'module.c', 'named_copy.c', 'origin.c', 'search.c', 'symbol.c', 'unwind.c')
