/* proc/affinity/notes.h - notes that a process has used the state of its thread.
 *
 * A wait examines only a process that has a note (struct esi_thread_use), so the others pay nothing. Where code can
 * reach its thread without a call that is noted, the node has a *hazard*, and each wait unwinds the stack. */
#ifndef PROC_AFFINITY_NOTES_H
#define PROC_AFFINITY_NOTES_H

#include "proc/libc/registry.h"

/* clang-format off */
/* The functions that identify the thread, or reach its variables. */
#define ESI_THREAD_STATE_FUNCTIONS(X) \
    X(__tls_get_addr) X(pthread_getspecific) X(pthread_setspecific) X(tss_get) X(tss_set) \
    X(pthread_self) X(thrd_current) X(gettid)
/* clang-format on */

extern const struct esi_layer esi_note_layer, esi_marked_note_layer;

#endif
