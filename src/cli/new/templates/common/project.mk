NAME = my_app
SOURCES = $(wildcard src/*.c)
CFLAGS ?= -O2 -g -Wall -Wextra -Wno-unused-parameter
# In a guarded build a heap overflow, a use after free or a double free terminates only its process. The checks cost
# processor time and memory: see docs/crashes/guarded.md of Engset. With GUARDED ?= 0 such a bug can corrupt other
# processes or terminate the node, and neither the memory limits nor the leak reports cover malloc().
GUARDED ?= 1
