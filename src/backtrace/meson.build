module_sources = files('demangle.c', 'elf.c', 'line.c', 'module.c', 'named_copy.c', 'origin.c', 'search.c', 'symbol.c', 'unwind.c')
