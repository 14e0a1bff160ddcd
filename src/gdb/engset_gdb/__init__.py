"""__init__.py - Engset's commands and printers for gdb.

They call no function of the program, write nothing to it, and use none of the library's debug information. What the
public headers define is repeated here; the runtime's own addresses and offsets come from src/base/layout.h.
"""
