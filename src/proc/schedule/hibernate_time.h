/* proc/schedule/hibernate_time.h - after which wait the node hibernates a process: its own time, or the node's. */
#ifndef PROC_SCHEDULE_HIBERNATE_TIME_H
#define PROC_SCHEDULE_HIBERNATE_TIME_H

#include "platform/clock.h"
#include "proc/node/options.h"
#include "proc/process/process.h"

/* Gives `p` its own time, as in es_spawn_options, and returns the old one. Its spawner, before the inbox opens; or
 * the process itself, in the runtime. */
static inline int32_t esi_hibernate_time_set(struct esi_process *p, int32_t after_ms)
{
    const int32_t before_ms = p->has_hibernate_time ? p->timeout.hibernate_after_ms : 0;
    p->timeout.hibernate_after_ms = after_ms;
    p->has_hibernate_time = after_ms != 0;
    return before_ms;
}

/* Reads without synchronisation. */
static __attribute__((noinline, unused, no_sanitize("thread"))) int64_t
esi_hibernate_time_of(const volatile struct esi_process *p)
{
    return p->has_hibernate_time ? p->timeout.hibernate_after_ms : esi_node_options.hibernate_after_ms;
}

enum esi_hibernate_due { ESI_HIBERNATE_NEVER, ESI_HIBERNATE_LATER, ESI_HIBERNATE_NOW };

/* Has `p`, which waits, done so for its time? relaxed: a hint, unless the caller holds `p`. */
static inline enum esi_hibernate_due esi_hibernate_due(const struct esi_process *p, uint64_t now_ns)
{
    const int64_t after_ms = esi_hibernate_time_of(p);
    if (after_ms <= 0)
        return ESI_HIBERNATE_NEVER;
    /* `since` goes in steps of 2^20 ns. It may be a little later than `now_ns`, if another core has read it. */
    const uint64_t since = atomic_load_explicit(&p->since, memory_order_relaxed);
    const uint64_t now = now_ns >> 20;
    const bool is_young = now < since || (now - since) << 20 < (uint64_t)after_ms * ESI_NS_PER_MS;
    return is_young ? ESI_HIBERNATE_LATER : ESI_HIBERNATE_NOW;
}

#endif
