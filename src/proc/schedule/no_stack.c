/* no_stack.c - reports that stacks run short, and that a process has got none. */
#include "proc/schedule/no_stack.h"

#include "base/log.h"
#include "platform/stack.h"
#include "proc/process/end.h"
#include "proc/process/end_change.h"
#include "proc/schedule/schedule.h"

/* The last failure in this thread. */
static __thread struct {
    uint64_t id;
    es_err error;
} failure __attribute__((tls_model("initial-exec")));

static _Atomic(bool) has_warned; /* relaxed: it guards no data */

#define WAY_OUT                                                                                           \
    "Raise it (sysctl -w vm.max_map_count=1048576), or wait in es_react() or in a server, which keep no " \
    "stack"

void esi_no_stack_check_guards(void)
{
    size_t used, limit;
    esi_stack_guard_counts(&used, &limit);
    const bool was_near = atomic_load_explicit(&has_warned, memory_order_relaxed);
    if (was_near && used < limit / 2)
        atomic_store_explicit(&has_warned, false, memory_order_relaxed);
    const bool is_near = used >= limit - limit / 5; /* 80 %, as for `engset doctor` */
    if (was_near || !is_near || atomic_exchange_explicit(&has_warned, true, memory_order_relaxed))
        return;
    esi_log(ESI_LOG_WARNING,
            "the node uses %zu of the %zu stack guards that vm.max_map_count allows; beyond them a process "
            "gets no stack, and exits with system_limit. " WAY_OUT,
            used, limit);
}

void esi_no_stack_note(const struct esi_process *p, es_err error)
{
    failure.id = p->id;
    failure.error = error;
}

static const char *no_stack_cause(void)
{
    if (failure.error == ES_ELIMIT)
        return "a guard needs memory mappings, and vm.max_map_count allows no more. " WAY_OUT;
    return "there is no memory or address space. Raise the limit (ulimit -v, ulimit -d, vm.max_map_count), "
           "use smaller stacks, or wait in es_react() or in a server, which keep no stack";
}

void esi_no_stack_retry(struct esi_process *p)
{
    static struct esi_log_limit limit;
    uint64_t suppressed; /* tries, whose number tells the reader nothing */
    if (failure.id == p->id && esi_log_limit_admits(&limit, 1, &suppressed))
        esi_log(ESI_LOG_ERROR, "this process waits for a stack, and does nothing until then: %s",
                no_stack_cause());
    failure.id = 0;
    esi_make_runnable(p, false);
}

void esi_no_stack_doom(struct esi_process *p)
{
    if (esi_process_is_doomed(p))
        return;
    esi_fail(p, failure.error, "it got no stack: %s", no_stack_cause());
    esi_explain_end(p);
    if (!p->extra || !p->extra->explanation) /* no memory for the report's detail */
        esi_log_limited(1, ESI_LOG_ERROR, "this process got no stack: %s", no_stack_cause());
    esi_end_mark_error(p);
    esi_process_doom(p, es_from_atom(es_am_system_limit));
}
