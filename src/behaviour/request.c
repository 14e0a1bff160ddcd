/* request.c - see engset/request.h. A request is a monitor whose reference is also the alias for the answer.
 * Sets of requests are in requests.c. */
#include <engset/request.h>

#include <engset/link.h>
#include <engset/receive.h>
#include "behaviour/request.h"
#include "link/monitor.h"
#include "proc/call/route.h"
#include "proc/call/timeout.h"
#include "proc/mailbox/send.h"
#include "proc/node/hooks.h"
#include "proc/process/memory.h"
#include "proc/process/misuse.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

/* ------------------------------------------------------------ a request to a service or entity */

enum { PROXY_CHECK_MS = 100 };

static const char *request_report_timeout(struct esi_timeout timeout)
{
    const char *remark = esi_timeout_report(esi_enter(), timeout);
    esi_leave();
    return remark;
}

static void proxy_call(es_term argument)
{
    es_term name, request, answer;
    es_ref alias = {0};
    if (!es_match(argument, ES_TUPLE(&name, &alias, &request)))
        es_exit(es_am_badarg);
    es_err error = esi_try_call(name, request, ES_INFINITY, &answer);
    if (error != ES_OK && error != ES_ECLOSED)
        answer = esi_route_reason(error);
    if (error == ES_OK)
        error = es_send(alias, ES_TUPLE(ES_CONS(es_am_alias, alias), answer));
    else
        error = es_send(alias, ES_TUPLE(es_am_DOWN, alias, es_am_process, name, answer));
    if (error != ES_OK)
        es_exit(es_am_system_limit);
}

static bool proxy_is_monitored(es_ref monitor)
{
    struct esi_process *self = esi_enter();
    const bool is_monitored = esi_attachment_find(self, ESI_ATTACHMENT_MONITORED_BY, monitor.id) != NULL;
    esi_leave();
    return is_monitored;
}

/* A router waits, so another process calls it. The proxy takes the request in the server's place, and ends that
 * process when the request is given up, or its sender has ended. */
static void proxy_main(es_term argument)
{
    const es_term name = es_tuple_get(argument, 0);
    es_term request, reason;
    es_pid sender;
    int64_t waited_ms;
    bool is_excused;
    es_ref alias = {0};
    if (!es_get_pid(es_tuple_get(argument, 1), &sender))
        es_exit(es_am_badarg);
    es_trap_exit(true);
    const es_ref monitor = es_monitor(sender);
    for (;;)
        es_receive {
            es_case(ES_TUPLE(es_am_gen_call, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &alias)), &request)) {
                const es_pid caller = es_spawn_link(proxy_call, ES_TUPLE(name, alias, request));
                if (es_pid_is_none(caller))
                    es_exit(es_am_system_limit);
            }
            es_case(ES_TUPLE(es_am_timeout, &waited_ms, &is_excused)) {
                struct esi_timeout timeout = esi_router_of(name)->describe_timeout(name, waited_ms);
                timeout.is_excused |= is_excused;
                request_report_timeout(timeout);
                es_exit(es_am_shutdown);
            }
            es_case(ES_TUPLE(es_am_EXIT, ES_ANY, &reason))
                es_exit(reason);
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                es_exit(es_am_shutdown);
            es_after(PROXY_CHECK_MS) {
                if (alias.id && !proxy_is_monitored(alias))
                    es_exit(es_am_shutdown);
            }
        }
}

/* ------------------------------------------------------------ one request */

static es_ref request_watch(es_term to)
{
    const es_monitor_options options = {.alias = ES_ALIAS_REPLY_DEMONITOR};
    es_pid pid;
    es_atom name, node;
    if (es_get_pid(to, &pid))
        return esi_monitor_pid(pid, &options);
    if (es_get_atom(to, &name))
        return esi_monitor_name(name, &options);
    if (es_match(to, ES_TUPLE(&name, &node)))
        return esi_monitor_at(ES_AT(name, node), &options);
    esi_misuse("send_request", "the receiver is not a process. Pass a pid or a name");
}

es_request esi_send_request(es_term to, es_term request)
{
    if (es_pid_is_none(es_self()))
        return (es_request){0};
    if (esi_is_via(to) || (es_is_atom(to) && esi_name_hooks.resolve)) {
        /* once, so that the monitor and the request go to the same process */
        const uint64_t id = esi_name_resolve(to, esi_receiver_pid(to).id, ES_INFINITY);
        to = id ? esi_from_local_pid(id) : es_from_atom(es_am_undefined); /* no process has that name */
    } else if (es_is_tuple(to) && esi_router_of(to)) {
        const es_pid proxy = es_spawn(proxy_main, ES_TUPLE(to, es_self()));
        if (es_pid_is_none(proxy))
            es_exit(es_am_system_limit);
        to = esi_from_local_pid(proxy.id);
    }
    es_ref ref = request_watch(to);
    es_literal message = ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), ES_CONS(es_am_alias, ref)), request);
    es_err error = esi_is_remote(to) && esi_remote_hooks.send_request
                       ? esi_remote_hooks.send_request(ref, to, es_lend(message))
                       : esi_send_term(to, es_lend(message));
    if (error == ES_ENOMEM)
        es_exit(es_am_system_limit);
    return (es_request){ref}; /* if no process has that name, the monitor reports it */
}

/* Only the proxy of a request knows its router, so that reports the timeout. */
const char *esi_request_abandon(es_request request, int64_t waited_ms, bool is_excused)
{
    const es_pid server = {.id = esi_monitor_target(request.ref)};
    es_info info;
    const bool is_proxy = es_process_info(server, &info) && (uintptr_t)info.function == (uintptr_t)proxy_main;
    const char *remark = "";
    if (is_proxy && waited_ms != 0)
        es_send(server,
                ES_TUPLE(es_am_timeout, waited_ms, is_excused)); /* without memory it is not counted */
    else
        remark = request_report_timeout(
            (struct esi_timeout){.server = server.id, .is_poll = waited_ms == 0, .is_excused = is_excused});
    es_demonitor(request.ref, ES_DEMONITOR_FLUSH);
    return remark;
}

/* An answer to the alias has removed the monitor. One to the pid, as erl_interface sends it, has not. */
static es_term request_answered(es_request request, es_term answer)
{
    const es_term kept = esi_keep_answer(answer);
    es_demonitor(request.ref, ES_DEMONITOR_FLUSH);
    return kept;
}

es_err esi_check_response(es_term message, es_request request, es_term *out)
{
    es_term answer;
    if (es_match(message, ES_TUPLE(ES_CONS(es_am_alias, request.ref), &answer))) {
        *out = request_answered(request, answer);
        return ES_OK;
    }
    if (es_match(message, ES_TUPLE(es_am_DOWN, request.ref, es_am_process, ES_ANY, &answer))) {
        *out = esi_keep_answer(answer);
        return es_fail(ES_ECLOSED, "response: the process that was asked does not exist, or ended");
    }
    return ES_ENOTFOUND;
}

static es_err wait(es_request request, int64_t timeout_ms, es_term *out)
{
    es_term answer;
    es_err error = ES_OK;
    esi_monitor_expect(request.ref, request.ref);
    es_receive {
        es_case(ES_TUPLE(ES_CONS(es_am_alias, request.ref), &answer))
            *out = request_answered(request, answer);
        es_case(ES_TUPLE(es_am_DOWN, request.ref, es_am_process, ES_ANY, &answer)) {
            *out = esi_keep_answer(answer);
            error = es_fail(ES_ECLOSED, "response: the process that was asked does not exist, or ended");
        }
        es_after(timeout_ms)
            error = es_fail(ES_ETIMEOUT, "response: no answer in time");
    }
    return error;
}

es_err es_wait_response(es_request request, int64_t timeout_ms, es_term *out)
{
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "response: only a process may wait for it");
    return wait(request, timeout_ms, out);
}

static es_err request_receive(es_request request, int64_t timeout_ms, bool is_excused, es_term *out)
{
    es_err error = es_wait_response(request, timeout_ms, out);
    if (error != ES_ETIMEOUT)
        return error;
    const char *remark = esi_request_abandon(request, timeout_ms, is_excused);
    error = wait(request, 0, out); /* the answer may have come just now */
    return error == ES_ETIMEOUT ? es_fail(error, "response: no answer in time%s", remark) : error;
}

es_err es_receive_response(es_request request, int64_t timeout_ms, es_term *out)
{
    return request_receive(request, timeout_ms, false, out);
}

es_err esi_request_receive_excused(es_request request, int64_t timeout_ms, es_term *out)
{
    return request_receive(request, timeout_ms, true, out);
}

/* ------------------------------------------------------------ one request to many nodes */

/* Adds `head` before `*list`, which the caller owns. */
static void request_put_before(es_term head, es_term *list)
{
    es_term rest = *list;
    *list = es_keep(ES_CONS(head, rest));
    es_drop(rest);
}

/* Takes the answers from the last node to the first, so that the lists are in the order of the nodes. */
static es_term request_collect(const es_atom *nodes, const es_request *requests, int64_t count,
                               uint64_t deadline_ns)
{
    es_term replies = es_nil(), bad = es_nil();
    for (int64_t i = count - 1; i >= 0; i--) {
        es_term answer = es_none();
        if (es_receive_response(requests[i], esi_ms_until(deadline_ns), &answer) == ES_OK)
            request_put_before(es_lend(ES_TUPLE(nodes[i], answer)), &replies);
        else
            request_put_before(es_from_atom(nodes[i]), &bad);
        es_drop(answer);
    }
    es_term both = esi_keep_answer(es_lend(ES_TUPLE(replies, bad)));
    es_drop(replies);
    es_drop(bad);
    return both;
}

/* Makes `requests`, and sends them in turns until `deadline_ns`, so that a busy connection holds up no other. A
 * request that is not sent gets no answer. */
static void request_send_in_turns(const es_atom *nodes, es_atom name, es_term request, es_request *requests,
                                  int64_t count, uint64_t deadline_ns)
{
    enum { TURN_MS = 5 };
    bool *is_sent = es_alloc((size_t)count * sizeof *is_sent);
    int64_t unsent = count;
    for (int64_t turn = 0; unsent > 0; turn++) {
        const int64_t i = turn % count, left_ms = esi_ms_until(deadline_ns);
        const es_term to = es_lend(ES_TUPLE(name, nodes[i]));
        int64_t wait_ms = unsent > 1 && left_ms > TURN_MS ? TURN_MS : left_ms;
        if (turn < count) {
            requests[i].ref = request_watch(to);
            wait_ms = 0;
        } else if (left_ms == 0) {
            break;
        }
        if (is_sent[i])
            continue;
        const es_literal from = ES_TUPLE(es_self(), ES_CONS(es_am_alias, requests[i].ref));
        const es_term message = es_lend(ES_TUPLE(es_am_gen_call, from, request));
        const bool is_remote = esi_is_remote(to) && esi_remote_hooks.send;
        const es_err error =
            is_remote ? esi_remote_hooks.send(to, message, wait_ms) : esi_send_term(to, message);
        if (error == ES_ENOMEM)
            es_exit(es_am_system_limit);
        is_sent[i] = error != ES_EBUSY && error != ES_ETIMEOUT;
        unsent -= is_sent[i];
    }
    es_free(is_sent);
}

es_term esi_multi_call(es_term nodes, es_atom name, es_term request, int64_t timeout_ms)
{
    if (es_pid_is_none(es_self()))
        return es_none();
    int64_t count = es_list_length(nodes), i = 0;
    if (count < 0)
        esi_misuse("multi_call", "the nodes must be a list of atoms");
    uint64_t deadline_ns = esi_deadline_in_ms(timeout_ms);
    es_atom *names = es_alloc((size_t)count * sizeof *names);
    es_request *requests = es_alloc((size_t)count * sizeof *requests);
    for (es_term head; es_get_cons(nodes, &head, &nodes); i++)
        if (!es_get_atom(head, &names[i]))
            esi_misuse("multi_call", "the nodes must be a list of atoms");
    if (timeout_ms == ES_INFINITY) {
        for (i = 0; i < count; i++)
            requests[i] = es_send_request(ES_TUPLE(name, names[i]), request);
    } else {
        request_send_in_turns(names, name, request, requests, count, deadline_ns);
    }
    es_term both = request_collect(names, requests, count, deadline_ns);
    es_free(names);
    es_free(requests);
    return both;
}
