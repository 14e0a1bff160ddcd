/* inspect/backtrace.h - the stack of a process in any state, with functions, files and lines. */
#ifndef INSPECT_BACKTRACE_H
#define INSPECT_BACKTRACE_H

#include <engset/term.h>
#include "backtrace/symbol.h"
#include "proc/fault/sampler.h"

struct esi_source_frame {
    struct esi_symbol symbol;
    bool is_program; /* neither the runtime nor a library that does not include engset.h */
};

struct esi_source_stack {
    int count;        /* at least 1 */
    int location;     /* the index of the innermost frame of the program; without one, of the outermost */
    long system_call; /* in which the process is blocked; -1: none */
    struct esi_source_frame frames[ESI_BACKTRACE_MAX + 1]; /* innermost first */
};

/* Reads the stack. A process without one has its callback as the only frame. The runtime's frames below the
 * program's are left out. If the process computes, this waits until its thread has had a core: at most 2 s,
 * in a process 200 ms. After that the only frame is the function with which it was spawned. False: there is
 * no such process. */
bool esi_process_stack(es_pid pid, struct esi_source_stack *out);

/* The same for the frame at `location`. */
bool esi_process_locate(es_pid pid, struct esi_source_frame *out);

/* As esi_process_stack(), without names. `*out` is empty if no frame could be read. */
void esi_process_backtrace(es_pid pid, struct esi_backtrace *out);

/* As esi_process_locate(), for a stranded process, which counts as ended for the functions above. */
bool esi_stranded_locate(es_pid pid, struct esi_source_frame *out);

/* Finds the names. `function` stands for the program if a tail call has left no frame of it. After
 * esi_inspect_enter(). */
void esi_backtrace_resolve(const struct esi_backtrace *backtrace, const void *function,
                           struct esi_source_stack *out);

#endif
