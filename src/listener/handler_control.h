/* listener/handler_control.h - starts, examines and kills the processes of HTTP handlers, for libengset-http.
 *
 * Call from: any process, outside the runtime. */
#ifndef LISTENER_HANDLER_CONTROL_H
#define LISTENER_HANDLER_CONTROL_H

#include <engset/term.h>
#include "base/transaction_observer.h"

/* What a late handler does at one moment. */
enum esi_late_state {
    ESI_LATE_WAITS,     /* without a thread */
    ESI_LATE_BLOCKS,    /* its thread sleeps in the kernel */
    ESI_LATE_COMPUTES,  /* or waits only for a core */
    ESI_LATE_ABANDONED, /* whatever it does: esi_handler_abandon() */
};

/* Is this a guarded build? */
ES_API bool esi_handlers_are_guarded(void);

/* False: `spec` lies in another version than the current one. */
ES_API bool esi_handlers_are_current(const void *spec);

/* Does `address` lie in a read-only segment? */
ES_API bool esi_is_constant(const void *address);

/* The caller handles a request of `route`: proc/process/handler.h. `label`, which may be NULL, also names its leaks.
 * False: esi_thread_gate_check() may not find the gate open. */
ES_API bool esi_handler_start(const void *route, const char *label,
                              struct esi_transaction_observer *observer);

/* Raises the caller's limit. `bytes` may be negative. */
ES_API void esi_handler_raise_memory_limit(int64_t bytes);

/* Returns `size` bytes that two processes may write to, or NULL without memory. They are not zeroed, and count for no
 * limit. `*handle` is a kept binary, and they live as long as it or any copy of it does, such as one in a message. So
 * they neither leak nor dangle, whenever either process is killed. */
ES_API void *esi_handler_share(size_t size, es_term *handle);

/* Returns the memory of such a handle. */
static inline void *esi_handler_shared(es_bin handle)
{
    return (void *)(uintptr_t)(handle.data + handle.size);
}

ES_API enum esi_late_state esi_handler_examine(es_pid pid);

/* Kills a local process, also in an es_defer() function after its es_exit(). */
ES_API void esi_handler_kill(es_pid pid);

/* The same, after its last unlock: proc/process/limit_kill.h. */
ES_API void esi_handler_kill_by_limit(es_pid pid);

/* Is that local process gone? Unlike es_is_alive(), it never waits, and takes only a few instructions. */
ES_API bool esi_pid_has_ended(es_pid pid);

/* Has it been killed without having returned yet? See proc/process/end_state.h. */
ES_API bool esi_handler_is_zombie(es_pid pid);

#endif
