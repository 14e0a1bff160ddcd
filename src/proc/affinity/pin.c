/* proc/affinity/pin.c - es_pin() and es_unpin(). */
#include "proc/affinity/affinity.h"
#include "proc/affinity/dedicated.h"
#include "proc/process/misuse.h"
#include "proc/schedule/address_wait.h"
#include "proc/schedule/route.h"
#include "proc/schedule/schedule.h"

static const char pin_queue; /* the address that es_pin() waits for */

static ES_NORETURN void pin_fail(struct esi_process *self)
{
    esi_misuse_with(self, es_from_atom(es_am_system_limit),
                    "es_pin() finds no thread for this process alone, and cannot wait for one. Pin it before "
                    "it takes a lock or calls a library, or raise ES_DEDICATED_THREADS");
}

/* Moves `process`, which is the caller, to a thread of its own. False: there is none now. In the runtime. */
static bool pin_take_thread(void *process)
{
    struct esi_process *self = process;
    if (esi_worker_is_shared(self->last_worker, self)) {
        if (!esi_route_may_migrate(self)) /* its neighbours may stay forever */
            pin_fail(self);
        if (!esi_dedicated_is_available() || !esi_route_leave_shared_thread(self))
            return false;
    }
    return esi_dedicated_begin(self->last_worker);
}

void es_pin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    if (self->pin_count == 0 && !esi_node_has_one_thread()) {
        if (!esi_address_wait_until(&pin_queue, pin_take_thread, self))
            pin_fail(self);
        atomic_store_explicit(&self->last_worker->pin, ESI_PIN_HELD, memory_order_relaxed);
    }
    if (self->pin_count == UINT16_MAX) /* it stays pinned for good */
        self->pin_count--;
    esi_affinity_acquire(self, ESI_AFFINITY_PINNED);
    esi_leave();
}

void es_unpin(void)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    if (self->pin_count == 1)
        esi_affinity_release(self, ESI_AFFINITY_PINNED);
    else if (self->pin_count > 1 && self->pin_count < UINT16_MAX)
        self->pin_count--;
    esi_leave();
    esi_address_wake(&pin_queue, false, true); /* a waiter that misses this checks again */
}
