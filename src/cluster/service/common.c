/* common.c - the timer, the log lines and the empty callbacks that both kinds of service have. */
#include "cluster/service/common.h"

#include <engset/build.h>
#include <engset/cluster.h>
#include <engset/logger.h>
#include "behaviour/retry.h"
#include "cluster/service/lease.h"
#include "link/timer.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(bad_service, nodes, voters, holders, membership);

void esi_service_timer_set(struct esi_service_timer *timer, int64_t at_ns)
{
    if (timer->at_ns && timer->at_ns <= at_ns)
        return;
    if (timer->at_ns)
        es_cancel_timer(timer->reference);
    ESI_RETRY(esi_remind_try(esi_ms_until((uint64_t)at_ns), ES_T(es_am_tick), &timer->reference));
    timer->at_ns = at_ns;
}

/* The tick may be that of an earlier timer, which was cancelled too late. The present one then still runs. */
void esi_service_timer_on_tick(struct esi_service_timer *timer)
{
    es_cancel_timer(timer->reference);
    timer->at_ns = 0;
}

es_term esi_service_refusal(const char *name, es_err error)
{
    if (error == ES_ENOMEM)
        return es_from_atom(es_am_system_limit);
    const es_term reason = es_keep(ES_TUPLE(bad_service, es_last_detail()));
    es_log(ES_LOG_ERROR, "service %s: %s", name, es_last_detail());
    return reason;
}

void esi_service_log_undone_drain(const char *name)
{
    es_log(ES_LOG_WARNING,
           "service %s: the drain of %s is undone: every other node is down, unreachable or drained", name,
           es_atom_text(es_node_name()));
}

/* A simulated machine draws the same random numbers after each start, so the wall clock is mixed in. */
int64_t esi_service_incarnation(void)
{
    const uint64_t mixed = es_random() ^ esi_clock_wall_ns();
    return (int64_t)(mixed % ESI_LEASE_VALUE_MAX) + 1;
}

es_term esi_service_status_new(es_term lists, es_literal pairs)
{
    const es_atom keys[] = {nodes, voters, holders, membership};
    const es_term others = es_lend(pairs);
    es_builder *b = es_builder_new();
    es_build_map(b);
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        es_build(b, keys[i]);
        es_build(b, es_tuple_get(lists, i));
    }
    for (size_t i = 0; i < es_tuple_size(others); i++)
        es_build(b, es_tuple_get(others, i));
    es_build_end(b);
    return es_builder_finish(b);
}

es_answer esi_service_cast(void *self, es_term message)
{
    (void)self;
    return es_unknown(message);
}

es_err esi_service_code_change(void *self, es_term old, es_term extra)
{
    (void)self, (void)old, (void)extra;
    return ES_OK;
}

es_err esi_service_replace_state(void *self, es_term term)
{
    (void)self, (void)term;
    return ES_EINVAL;
}
