module_sources = files('demangle.c', 'elf.c', 'line.c', 'module.c', 'symbol.c', 'unwind.c')
