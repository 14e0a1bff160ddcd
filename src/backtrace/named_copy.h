/* backtrace/named_copy.h - temporary copies of modules, which a profiler can open.
 *
 * perf reads symbols from the path that the kernel has for a mapping, and a file of memfd_create() has none.
 * The copies lie in a directory that only this user can enter. One thread at a time. */
#ifndef BACKTRACE_NAMED_COPY_H
#define BACKTRACE_NAMED_COPY_H

enum { ESI_NAMED_COPY_PATH_BYTES = 256 };

/* Copies the file `fd` to one whose name has `number` and `name`. Returns a read-only descriptor of the copy,
 * and writes its path. -1, and an empty path: there is no space, or no directory from which code may run.
 *
 * exit() removes all copies. After another end, the next OS process that makes a copy removes them. */
int esi_named_copy_open(int fd, int number, const char *name, char path[static ESI_NAMED_COPY_PATH_BYTES]);

#endif
