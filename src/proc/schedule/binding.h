/* proc/schedule/binding.h - keeps a process on its thread while it may have the address of a thread's variable.
 *
 * libc declares the functions that return the addresses of errno, h_errno and the tables of ctype.h as `const`. So
 * compiled code keeps such an address across a call, in a register or on the stack. A process that has asked for
 * one is searched for it before it leaves its thread. A word that only looks like it binds the process without
 * need, and changes no result.
 *
 * A binding lasts for one wait. Unlike es_pin() it does not end the process if the thread is stranded, and a killed
 * process may end in another thread, where none of its frames runs.
 *
 * I1  `bound_count` of a worker is the number of processes with `is_bound` whose `last_worker` it is.
 * I2  The thread of a worker does not end while that count is above 0. */
#ifndef PROC_SCHEDULE_BINDING_H
#define PROC_SCHEDULE_BINDING_H

#include "proc/libc/registry.h"
#include "proc/schedule/worker.h"

/* Notes that a process has asked for such an address. */
extern const struct esi_layer esi_address_layer;

/* Do the registers or the stack of the calling process hold one? In the runtime. */
bool esi_binding_finds_address(const struct esi_worker *worker, const struct esi_process *self);

/* Would processes stand still if the thread blocked? relaxed: only that thread raises the count. */
static inline bool esi_worker_has_bound(const struct esi_worker *worker)
{
    return atomic_load_explicit(&worker->bound_count, memory_order_relaxed) > 0;
}

/* The process of `worker` is about to wait in a function of libc. In `errno = connect_to(host)` even a file with
 * engset.h has the address across that call. The caller clears ESI_ADDRESS_KEPT after the wait. */
static inline void esi_binding_note_libc_wait(struct esi_worker *worker, bool is_below_library)
{
    if (is_below_library)
        worker->use.address |= ESI_ADDRESS_KEPT;
    else if (worker->use.has_used_errno)
        worker->use.address |= ESI_ADDRESS_ASKED;
}

/* `self` is about to leave its stack. Does nothing if it is pinned, or the node has only one thread. */
static inline void esi_binding_begin(struct esi_process *self)
{
    esi_assert(!self->is_bound);
    if (self->pin_count || esi_node.is_sim || esi_node.is_driven)
        return;
    self->is_bound = true;
    self->is_pinned = true;
    atomic_fetch_add_explicit(&self->last_worker->bound_count, 1, memory_order_relaxed);
}

/* On behalf of `p`, which goes on now, or will never return to its frames. */
static inline void esi_binding_end(struct esi_process *p)
{
    const int32_t before = atomic_fetch_sub_explicit(&p->last_worker->bound_count, 1, memory_order_relaxed);
    esi_assert(before > 0);
    p->is_bound = false;
    p->is_pinned = p->pin_count > 0;
}

#endif
