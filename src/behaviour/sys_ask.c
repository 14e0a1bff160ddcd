/* sys_ask.c - engset/sys.h: sends requests to a behaviour's process, which answers them in sys.c and debug.c.
 * Source: OTP sys. */
#include <engset/sys.h>

#include <engset/link.h>
#include <engset/receive.h>
#include "behaviour/why.h"
#include "link/monitor.h"
#include "proc/call/route.h"
#include "proc/mailbox/send.h"
#include "proc/call/call.h"
#include "term/print.h"

ES_ATOMS(replace_state_with, no_debug, statistics);

enum { SYS_TIMEOUT_MS = 5000 };

static es_err sys_ask_ask(es_term to, es_term request, es_term *out)
{
    return esi_try_call_as(es_from_atom(es_am_system), to, request, SYS_TIMEOUT_MS, out);
}

/* A state may have any form, also {error, Data}, and no process refuses to tell it. */
static bool is_refusal(es_term request, es_term got, es_term *reason)
{
    return es_match(got, ES_TUPLE(es_am_error, reason)) &&
           (!es_is(request, es_am_get_state) || es_is(*reason, es_am_system_limit));
}

/* Converts an answer: {error, Reason}, or the requested value. */
static es_err result(es_err error, es_term request, es_term got, es_term *out)
{
    if (error != ES_OK)
        return error;
    es_term value;
    if (is_refusal(request, got, &value))
        error = es_is(value, es_am_system_limit)
                    ? es_fail(ES_ENOMEM, "sys: the process ran out of memory")
                    : esi_fail_why(ES_EINVAL, value, "sys: the process rejected the request");
    if (error == ES_OK && out)
        *out = got;
    else
        es_drop(got);
    return error;
}

es_err esi_sys_ask(es_term to, es_term request, es_term *out)
{
    es_term got = es_none();
    es_err error = sys_ask_ask(to, request, &got);
    if (error == ES_ECLOSED)
        es_drop(got);
    return result(error, request, got, out);
}

es_err esi_sys_replace_state(es_term to, es_term state)
{
    return esi_sys_ask(to, es_lend(ES_TUPLE(replace_state_with, state)), NULL);
}

es_err esi_sys_change_code(es_term to, es_term old, es_term extra)
{
    return esi_sys_ask(to, es_lend(ES_TUPLE(es_am_change_code, es_am_undefined, old, extra)), NULL);
}

/* ------------------------------------------------------------ tracing, log and statistics */

/* Sends a request that reads something; the answer is {ok, What}. */
static es_err get(es_term to, es_term request, es_term *result)
{
    es_term got = es_none(), value;
    es_err error = esi_sys_ask(to, request, &got);
    if (error == ES_OK && es_match(got, ES_TUPLE(es_am_ok, &value)))
        *result = es_keep(value);
    else if (error == ES_OK)
        error = esi_fail_why(ES_EINVAL, got, "sys: the process rejected the request");
    es_drop(got);
    return error;
}

/* Sends a request that sets something; the answer is ok. */
static es_err change(es_term to, es_term request)
{
    es_term got = es_none();
    es_err error = esi_sys_ask(to, request, &got);
    if (error == ES_OK && !es_is(got, es_am_ok))
        error = esi_fail_why(ES_EINVAL, got, "sys: the process rejected the request");
    es_drop(got);
    return error;
}

es_err esi_sys_trace(es_term to, bool on)
{
    return change(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_trace, on))));
}

es_err esi_sys_log(es_term to, int64_t size)
{
    if (size > 0)
        return change(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_log, ES_TUPLE(es_am_true, size)))));
    return change(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_log, es_am_false))));
}

es_err esi_sys_get_log(es_term to, es_term *result)
{
    return get(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(es_am_log, es_am_get))), result);
}

es_err esi_sys_statistics(es_term to, bool on)
{
    return change(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(statistics, on))));
}

es_err esi_sys_get_statistics(es_term to, es_term *result)
{
    return get(to, es_lend(ES_TUPLE(es_am_debug, ES_TUPLE(statistics, es_am_get))), result);
}

es_err esi_sys_no_debug(es_term to)
{
    return change(to, es_lend(ES_TUPLE(es_am_debug, no_debug)));
}

/* ------------------------------------------------------------ stopping */

ES_ATOMS(stop_is_over);

static es_err wait_for_end(es_ref monitor, es_term wanted, int64_t timeout_ms)
{
    es_term reason;
    es_err error = ES_OK;
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            if (!es_equal(reason, wanted)) {
                char text[96];
                esi_print_reason(text, sizeof text, reason);
                error = es_fail(ES_ECLOSED, "stop: it exited with %s", text);
            }
        es_after(timeout_ms) {
            es_demonitor(monitor, ES_DEMONITOR_FLUSH);
            error = es_fail(ES_ETIMEOUT, "stop: it is still running");
        }
    }
    return error;
}

/* Asks the process to end. The answer goes to an alias that does not exist, and never arrives: the caller
 * waits for the end instead. */
static es_err sys_ask_to_end(es_pid pid, es_ref monitor, es_term reason)
{
    es_err error = es_send(pid, ES_TUPLE(es_am_system, ES_TUPLE(es_self(), ES_CONS(es_am_alias, monitor)),
                                         ES_TUPLE(es_am_terminate, reason)));
    if (error != ES_OK)
        es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    return error;
}

es_err esi_stop_process(es_term to, es_term reason, int64_t timeout_ms)
{
    es_pid pid;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "stop: only a process may wait for another to exit");
    if (esi_router_of(to))
        return es_fail(
            ES_EINVAL,
            "stop: the name of a service or entity does not identify a single process; pass a pid");
    if (!es_get_pid(to, &pid)) {
        pid = esi_receiver_pid(to);
        if (es_pid_is_none(pid))
            return es_fail(ES_ECLOSED, "stop: no process has that name");
    }
    es_ref monitor;
    es_err error = esi_monitor_try(pid, &monitor);
    if (error == ES_OK)
        error = sys_ask_to_end(pid, monitor, reason);
    if (error != ES_OK)
        return es_fail(error, "stop: no memory to ask it");
    return wait_for_end(monitor, reason, timeout_ms);
}
