/* route.c - calls and sends to ES_SERVICE_NAME().
 *
 * A request is sent only when the holder itself has just named the process. So it is not lost to a node that has
 * been silent for a while, and the caller can wait for the successor.
 *
 * The reason `noproc` alone does not prove that a request was not delivered: a server that calls a missing process
 * ends with it too. So the caller has an earlier monitor. If that gives another reason, the process had ended
 * before the call reached it. */
#include <engset/cluster.h>
#include <engset/global.h>
#include <engset/link.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "cluster/service/call_gate.h"
#include "cluster/service/config.h"
#include "cluster/service/route.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/call/route.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

ES_ATOMS(whereis);

enum { NAME_BYTES_MAX = 200, ANSWER_MS = 500, SEND_MS = 5000, PAUSE_MAX_MS = 50 };

struct route {
    char service[NAME_BYTES_MAX + 1];
    char process[ESI_SERVICE_NAME_BYTES];
    uint64_t deadline_ns;
    int64_t answer_ms; /* how long a service's process has to answer; it grows on a slow link */
};

static es_err route_init(struct route *r, es_term name, int64_t timeout_ms)
{
    es_bin text;
    *r = (struct route){.deadline_ns = esi_deadline_in_ms(timeout_ms), .answer_ms = ANSWER_MS};
    if (!es_get_bin(es_tuple_get(name, 1), &text) || !text.size || text.size > NAME_BYTES_MAX ||
        memchr(text.data, 0, text.size))
        return es_fail(ES_EINVAL, "a service name must be a string of 1 to %d bytes", NAME_BYTES_MAX);
    memcpy(r->service, text.data, text.size);
    snprintf(r->process, sizeof r->process, "service/%s", r->service);
    return ES_OK;
}

static int64_t route_left_ms(const struct route *r, int64_t max_ms)
{
    const int64_t left_ms = esi_ms_until(r->deadline_ns);
    return left_ms == ES_INFINITY ? max_ms : MIN(left_ms, max_ms);
}

/* Asks a process of the service. ES_EBUSY: it knows of no copy. ES_ECLOSED: it is missing, or not listed. */
static es_err route_ask(struct route *r, es_term process, es_pid *out)
{
    es_term answer = es_none();
    es_err error = es_try_call(process, whereis, route_left_ms(r, r->answer_ms), &answer);
    if (error == ES_ETIMEOUT) {
        r->answer_ms += r->answer_ms / 2;
        error = ES_EBUSY;
    } else if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, (int)ES_EINVAL, ES_ANY))) {
        error = es_fail(ES_EINVAL, "service %s has entities: name one with ES_ENTITY()", r->service);
    } else if (error == ES_OK && !es_match(answer, ES_TUPLE(es_am_ok, out))) {
        error = es_match(answer, ES_TUPLE(es_am_ok, ES_ANY)) ? ES_EBUSY : ES_ECLOSED;
    }
    es_drop(answer);
    return error;
}

/* Finds the published process, as far as this node knows. ES_EBUSY: there is none now. */
static es_err route_find(struct route *r, es_pid *out)
{
    es_atom name;
    if (es_atom_find(r->process, strlen(r->process), &name) == ES_OK) {
        const es_err error = route_ask(r, es_from_atom(name), out);
        if (error != ES_ECLOSED)
            return error;
    } else if (es_atom_equal(es_node_name(), es_am_nonode_nohost)) {
        return es_fail(ES_EINVAL, "service %s: it was not started on this node, which is not in a cluster",
                       r->service);
    }
    *out = es_atom_find(r->service, strlen(r->service), &name) == ES_OK ? es_global_whereis(name) : ES_NO_PID;
    return es_pid_is_none(*out) ? ES_EBUSY : ES_OK;
}

static bool route_is_confirmed(struct route *r, es_pid pid)
{
    es_pid named = ES_NO_PID;
    if (!pid.node)
        return true;
    es_literal process = ES_TUPLE(esi_service_atom(r->process), esi_atom_of_index(pid.node));
    return route_ask(r, es_lend(process), &named) == ES_OK && es_pid_equal(named, pid);
}

enum end { END_NOT_SEEN, END_UNCLEAR, END_NOT_NOPROC };

static enum end route_await_end(es_ref monitor, int64_t timeout_ms)
{
    enum end end = END_NOT_SEEN;
    es_term reason;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason)) {
            const bool is_lost = es_is(reason, es_am_noconnection) || es_is(reason, es_am_system_limit);
            end = is_lost || es_is(reason, es_am_noproc) ? END_UNCLEAR : END_NOT_NOPROC;
        }
        es_after(timeout_ms) {
        }
    }
    return end;
}

/* ES_EBUSY: the request was not sent. */
static es_err route_request(const struct route *r, es_pid pid, es_term label, es_term request, es_term *out)
{
    if (pid.node && !esi_call_gate_enter())
        return ES_EBUSY;
    const es_err error = esi_try_call_as(label, es_lend(pid), request, esi_ms_until(r->deadline_ns), out);
    if (pid.node)
        esi_call_gate_leave();
    return error;
}

/* ES_EBUSY: the request was not delivered. */
static es_err route_call_once(struct route *r, es_term label, es_term request, es_term *out)
{
    es_term answer = es_none();
    es_pid pid = ES_NO_PID;
    es_err error = route_find(r, &pid);
    if (error != ES_OK)
        return error;
    const es_ref monitor = es_monitor(pid);
    error = ES_EBUSY;
    if (route_is_confirmed(r, pid) && route_await_end(monitor, 0) == END_NOT_SEEN)
        error = route_request(r, pid, label, request, &answer);
    if (error == ES_ECLOSED && es_is(answer, es_am_noproc) &&
        route_await_end(monitor, route_left_ms(r, ANSWER_MS)) == END_NOT_NOPROC)
        error = ES_EBUSY;
    es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    if (error == ES_OK || error == ES_ECLOSED)
        *out = answer;
    if (error == ES_ECLOSED || error == ES_ETIMEOUT)
        return es_fail(error, "service %s: the request may have been executed: %s", r->service,
                       es_last_detail());
    return error;
}

static es_err route_call(es_term name, es_term label, es_term request, int64_t timeout_ms, es_term *out)
{
    struct route r;
    es_err error = route_init(&r, name, timeout_ms);
    if (error != ES_OK)
        return error;
    int64_t pause_ms = 1;
    do {
        error = route_call_once(&r, label, request, out);
        if (error != ES_EBUSY)
            return error;
        es_sleep(route_left_ms(&r, pause_ms));
        pause_ms = MIN(2 * pause_ms, PAUSE_MAX_MS);
    } while (esi_ms_until(r.deadline_ns) != 0);
    return es_fail(ES_EBUSY, "service %s: no holder was found in time, so the request was not delivered",
                   r.service);
}

static es_err route_send(es_term name, es_term message)
{
    struct route r;
    es_pid pid = ES_NO_PID;
    es_err error = route_init(&r, name, ES_INFINITY);
    r.answer_ms = SEND_MS;
    if (error == ES_OK)
        error = route_find(&r, &pid);
    if (error == ES_EBUSY)
        return es_fail(ES_ENAME, "service %s: this node knows of no running copy", r.service);
    return error == ES_OK ? es_send(pid, message) : error;
}

void esi_service_route_is_wanted(void)
{
}

static struct esi_timeout route_describe_timeout(es_term name, int64_t waited_ms)
{
    struct route r;
    es_pid server = ES_NO_PID;
    (void)waited_ms;
    const bool is_found = route_init(&r, name, ANSWER_MS) == ES_OK && route_find(&r, &server) == ES_OK;
    return (struct esi_timeout){.server = is_found && !server.node ? server.id : 0};
}

__attribute__((constructor(150))) static void route_register(void)
{
    esi_service_router = (struct esi_router){route_call, route_send, route_describe_timeout};
}
