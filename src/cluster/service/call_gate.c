/* call_gate.c - counts the calls that are in progress on other nodes, and lets a node wait for them. */
#include "cluster/service/call_gate.h"

#include <engset/process.h>
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"
#include "term/compare.h"

enum { COUNTERS = 64, CACHE_LINE_BYTES = 64, POLL_MS = 2 };

/* Callers on different schedulers seldom share one. */
static struct counter {
    _Alignas(CACHE_LINE_BYTES) _Atomic(int64_t) count;
} counters[COUNTERS];

/* Of the membership in which the gate was closed; 0: none. A node that joins again has another creation. */
static _Atomic(uint32_t) closed_creation;

static struct counter *counter_of(const struct esi_process *self)
{
    return &counters[esi_process_place(self->id) % COUNTERS];
}

static void counter_release(void *resource)
{
    struct counter *counter = resource;
    counter->count--;
}

bool esi_call_gate_enter(void)
{
    struct esi_process *self = esi_enter();
    const es_err error = esi_own(self, counter_of(self), counter_release);
    if (error == ES_OK)
        counter_of(self)->count++;
    esi_leave();
    if (error != ES_OK)
        return false;
    const uint32_t creation = closed_creation;
    const bool is_closed = creation && creation == esi_node_creation();
    if (is_closed)
        esi_call_gate_leave();
    return !is_closed;
}

void esi_call_gate_leave(void)
{
    struct esi_process *self = esi_enter();
    if (esi_disown(self, counter_of(self), counter_release))
        counter_release(counter_of(self));
    esi_leave();
}

void esi_call_gate_close(int64_t timeout_ms)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(timeout_ms);
    closed_creation = esi_node_creation();
    for (const struct counter *counter = counters; counter < counters + COUNTERS; counter++)
        while (counter->count > 0 && esi_ms_until(deadline_ns))
            es_sleep(POLL_MS);
}
