/* vacate.c - moves services away from a node that is about to give up its name: see vacate.h. */
#include "cluster/service/vacate.h"

#include <engset/build.h>
#include <engset/process.h>
#include <engset/server.h>
#include "cluster/service/call_gate.h"
#include "cluster/service/roster.h"
#include "platform/clock.h"
#include "proc/process/kin.h"

ES_ATOMS(status, drain, vacate, leave, stop_ms, kind, entities, lease_ms, is_drained, held, unheld,
         membership, is_leaving);

enum { ANSWER_MS = 5000, POLL_MS = 10 };

/* New calls wait meanwhile, so this is well below the usual timeout of a call. */
enum { OWN_CALLS_MS = 2000 };

/* Returns whether the answer is {ok, pattern}. */
static bool vacate_ask(es_pid service, es_literal request, es_literal pattern)
{
    es_term answer = es_none();
    const es_err error = es_try_call(service, request, ANSWER_MS, &answer);
    const bool matches = error == ES_OK && es_match(answer, ES_TUPLE(es_am_ok, pattern));
    es_drop(answer);
    return matches;
}

static bool vacate_is_service(es_pid pid)
{
    es_info info;
    return es_process_info(pid, &info) && info.name.w && esi_roster_is_service(info.name);
}

/* An elastic member leaves, also if it is drained or has no successor. Its successor under the same name then
 * waits for no eviction. Returns how long that may take; 0: it is no member. */
static int64_t vacate_begin_leave(es_pid service)
{
    int64_t lease, stop = 0;
    if (!vacate_ask(service, ES_T(status), ES_MAP(lease_ms, &lease, membership, ES_MAP(is_leaving, ES_ANY))))
        return 0;
    vacate_ask(service, ES_T(stop_ms), ES_T(&stop));
    return vacate_ask(service, ES_T(vacate), ES_ANY) ? stop + 2 * lease : 0;
}

/* Drains `service`, and returns how long its move may take; 0: it stays as it is. */
static int64_t vacate_begin(es_pid service)
{
    es_atom its_kind;
    int64_t lease, stop;
    const int64_t leave_ms = vacate_begin_leave(service);
    if (leave_ms)
        return leave_ms;
    if (!vacate_ask(service, ES_T(status),
                    ES_MAP(kind, &its_kind, lease_ms, &lease, is_drained, es_am_false)))
        return 0;
    if (es_atom_equal(its_kind, entities)) {
        const bool vacates = vacate_ask(service, ES_T(vacate), ES_ANY);
        return vacates ? 2 * lease : 0;
    }
    if (!vacate_ask(service, ES_T(stop_ms), ES_T(&stop)))
        return 0;
    const bool drains = vacate_ask(service, ES_TUPLE(drain, es_am_true), ES_ANY);
    return drains ? stop + lease : 0;
}

/* The successor may need this node's vote, so a move lasts until there is a new holder. */
static bool vacate_is_moving(es_pid service)
{
    int64_t here, nowhere;
    bool leaves;
    if (vacate_ask(service, ES_T(status), ES_MAP(membership, ES_MAP(is_leaving, &leaves))))
        return leaves;
    return vacate_ask(service, ES_T(status), ES_MAP(held, &here, unheld, &nowhere)) && (here || nowhere);
}

/* Entities stop for as long as they make progress, and their host then kills them. Returns the time of the wait. */
static int64_t vacate_await_entities(es_pid service)
{
    const int64_t begun_ns = es_now_ns();
    int64_t count;
    while (
        vacate_ask(service, ES_T(status), ES_MAP(kind, entities, is_drained, es_am_true, entities, &count)) &&
        count > 0)
        es_sleep(POLL_MS);
    return es_now_ns() - begun_ns;
}

/* Other nodes may not know of the move yet. A call that ends with the connection would have an unknown outcome. */
static void vacate_end_calls(es_pid service)
{
    if (vacate_ask(service, ES_T(status), ES_MAP(kind, entities)))
        vacate_ask(service, ES_T(leave), ES_ANY);
}

es_term esi_services_vacate(void)
{
    struct esi_kin kin;
    es_builder *b = es_builder_new();
    es_build_list(b);
    for (uint64_t index = 0; esi_kin_next(&index, &kin);) {
        const int64_t time_ms = vacate_is_service(kin.pid) ? vacate_begin(kin.pid) : 0;
        if (time_ms)
            es_build(b, ES_TUPLE(kin.pid, es_now_ns() + time_ms * ESI_NS_PER_MS));
    }
    es_build_end(b);
    const es_term drained = es_builder_finish(b);
    es_pid service;
    int64_t until_ns;
    for (es_term rest = drained; es_match(rest, ES_CONS(ES_TUPLE(&service, &until_ns), &rest));) {
        until_ns += vacate_await_entities(service);
        while (es_now_ns() < until_ns && vacate_is_moving(service))
            es_sleep(POLL_MS);
    }
    for (es_term rest = drained; es_match(rest, ES_CONS(ES_TUPLE(&service, ES_ANY), &rest));)
        vacate_end_calls(service);
    esi_call_gate_close(OWN_CALLS_MS);
    return drained;
}

void esi_services_readmit(es_term drained)
{
    es_pid service;
    while (es_match(drained, ES_CONS(ES_TUPLE(&service, ES_ANY), &drained)))
        vacate_ask(service, ES_TUPLE(drain, es_am_false), ES_ANY);
}
