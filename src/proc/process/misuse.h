/* proc/process/misuse.h - ends a process that calls a function wrongly. Its crash report names the cause and
 * the way out; es_exit() would end a process without a supervisor in silence. The caller holds no lock. */
#ifndef PROC_PROCESS_MISUSE_H
#define PROC_PROCESS_MISUSE_H

#include <engset/term.h>

struct esi_process;

#define ESI_INVALID_TERM                                             \
    "the term holds a pointer, ES_ANY, es_none(), infinity or NaN. " \
    "Write a uint8_t buffer as es_bytes(data, size), and a variable without &"

/* As esi_badarg(). The crash report includes `cause`. */
ES_NORETURN void esi_misuse_badarg(struct esi_process *self, const char *function, const char *cause);

/* The same for a term whose copy has failed with ES_EINVAL. */
ES_NORETURN void esi_misuse_term(struct esi_process *self, const char *function);

/* As esi_misuse_badarg(), from outside the runtime. In a thread that is not a process it ends the program. */
ES_NORETURN void esi_misuse(const char *function, const char *cause);

/* Ends `self` with `reason`, and a crash report that includes `cause`. In the runtime. */
ES_NORETURN void esi_misuse_with(struct esi_process *self, es_term reason, const char *cause);

#endif
