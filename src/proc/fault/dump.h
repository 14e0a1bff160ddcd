/* proc/fault/dump.h - the crash dump: the state of the node when it had to end.
 *
 * A signal handler writes it, with system calls only, into engset-crash-<OS pid>.dump. The folder is the one
 * that ES_DUMP_DIR names, or the current one. ES_DUMP=0: no dump. The file has mode 0600 and at most 1 MiB.
 * It never replaces an existing file or follows a link: then .1, .2 ... .9 is added to the name. The dump is
 * text; its first line names the version of the format. Data that can no longer be read is left out. */
#ifndef PROC_FAULT_DUMP_H
#define PROC_FAULT_DUMP_H

#include <signal.h>
#include "proc/fault/fault.h"

/* Why the node ends. */
struct esi_dump_cause {
    const char *text; /* "SIGSEGV", or the invariant that does not hold */
    const char *file; /* of the invariant; NULL: a signal */
    int line;
    enum esi_fault_rule rule;
    bool is_overflow; /* the process that runs has used up its stack */
    int signo, code;
    uintptr_t address;
    struct esi_frame at;
    uintptr_t culprit;   /* the code whose module has made the rule end the node: contain_hint.h. 0: none */
    const void *context; /* ucontext_t; NULL: none */
};

/* Reads the environment and stores the name of the working directory, since the handler cannot do so. Before
 * processes run. */
void esi_dump_start(void);

/* Writes the dump, and one line on stderr: why the node ends, where the program was, and where the
 * dump is. Only the first thread
 * that calls it writes. False: another thread is still writing. Async-signal-safe. Any thread. */
bool esi_dump_write(const struct esi_dump_cause *cause);

/* Is the calling thread writing the dump? Then a fault in it continues at esi_dump_skip().
 * Async-signal-safe. */
bool esi_dump_is_here(void);

/* Skips the rest of the part that faulted and continues with the next part. */
ES_NORETURN void esi_dump_skip(void);

#endif
