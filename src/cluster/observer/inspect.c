/* inspect.c - exports the read-only functions of the modules sys and supervisor. */
#include <engset/call.h>
#include <engset/cluster.h>
#include <engset/match.h>
#include <engset/process.h>
#include "cluster/static_link.h"
#include "proc/call/call.h"
#include "proc/node/hooks.h"
#include "proc/process/sensitive.h"

ES_ATOMS(statistics, get_childspec, which_child, notsup, sys, gen_server);

enum { SYS_MS = 5000 }; /* as in OTP */

void esi_inspect_is_wanted(void)
{
}

/* Removes the first of the arguments, a name or a pid of this node, and returns it. */
static es_term take_process(es_term *arguments)
{
    es_term to = es_none();
    es_pid pid;
    if (!es_get_cons(*arguments, &to, arguments) || !(es_is_atom(to) || (es_get_pid(to, &pid) && !pid.node)))
        es_exit(es_am_badarg);
    return to;
}

/* `rest` is [] or [Timeout]. */
static int64_t timeout_of(es_term rest)
{
    int64_t timeout_ms = SYS_MS;
    if (es_match(rest, ES_LIST(es_am_infinity)))
        return ES_INFINITY;
    if (es_list_length(rest) > 0 && (!es_match(rest, ES_LIST(&timeout_ms)) || timeout_ms < 0))
        es_exit(es_am_badarg);
    return timeout_ms;
}

/* Returns the answer. Without one the caller exits with {Reason, Call}, as in OTP. Reason is `timeout`, or
 * the exit reason of the process. */
static es_term inspect(es_atom label, es_term to, es_literal request, int64_t timeout_ms, es_literal call)
{
    es_term answer = es_none();
    es_err error = esi_try_call_as(es_from_atom(label), to, es_lend(request), timeout_ms, &answer);
    if (error == ES_ECLOSED)
        es_exit(ES_TUPLE(answer, call));
    if (error != ES_OK)
        es_exit(ES_TUPLE(error == ES_ETIMEOUT ? es_am_timeout : es_am_system_limit, call));
    return answer;
}

/* ---- sys ---- */

/* `function` of the module sys has the name of its request. */
static es_term ask_system(es_term arguments, es_atom function)
{
    es_term rest = arguments, to = take_process(&rest);
    es_pid pid;
    if (!es_get_pid(to, &pid))
        pid = (es_pid){.id = esi_id_by_name((es_atom){to.w})};
    if (esi_is_sensitive(pid))
        es_exit(es_am_not_allowed);
    return inspect(es_am_system, to, ES_T(function), timeout_of(rest), ES_TUPLE(sys, function, arguments));
}

static es_term state_of(es_term arguments)
{
    return ask_system(arguments, es_am_get_state);
}
ES_EXPORT(sys, get_state, 1, state_of);
ES_EXPORT(sys, get_state, 2, state_of);

static es_term status_of(es_term arguments)
{
    return ask_system(arguments, es_am_get_status);
}
ES_EXPORT(sys, get_status, 1, status_of);
ES_EXPORT(sys, get_status, 2, status_of);

/* [Process, get] or [Process, get, Timeout]. Another flag would change the process. */
static es_term debug_data_of(es_term arguments, es_atom what)
{
    es_term rest = arguments, to = take_process(&rest);
    if (!es_match(rest, ES_CONS(es_am_get, &rest)))
        es_exit(notsup);
    return inspect(es_am_system, to, ES_TUPLE(es_am_debug, ES_TUPLE(what, es_am_get)), timeout_of(rest),
                   ES_TUPLE(sys, what, arguments));
}

static es_term log_of(es_term arguments)
{
    return debug_data_of(arguments, es_am_log);
}
ES_EXPORT(sys, log, 2, log_of);
ES_EXPORT(sys, log, 3, log_of);

static es_term statistics_of(es_term arguments)
{
    return debug_data_of(arguments, statistics);
}
ES_EXPORT(sys, statistics, 2, statistics_of);
ES_EXPORT(sys, statistics, 3, statistics_of);

/* ---- supervisor ---- */

static es_term ask_supervisor(es_term to, es_literal request)
{
    return inspect(es_am_gen_call, to, request, ES_INFINITY,
                   ES_TUPLE(gen_server, es_am_call, ES_LIST(to, request, es_am_infinity)));
}

static es_term children_of(es_term arguments)
{
    return ask_supervisor(take_process(&arguments), ES_T(es_am_which_children));
}
ES_EXPORT(supervisor, which_children, 1, children_of);

static es_term counts_of(es_term arguments)
{
    return ask_supervisor(take_process(&arguments), ES_T(es_am_count_children));
}
ES_EXPORT(supervisor, count_children, 1, counts_of);

/* [Supervisor, Id] */
static es_term ask_about_child(es_term arguments, es_atom request)
{
    es_term to = take_process(&arguments), id;
    if (!es_match(arguments, ES_LIST(&id)))
        es_exit(es_am_badarg);
    return ask_supervisor(to, ES_TUPLE(request, id));
}

static es_term specification_of(es_term arguments)
{
    return ask_about_child(arguments, get_childspec);
}
ES_EXPORT(supervisor, get_childspec, 2, specification_of);

static es_term child_of(es_term arguments)
{
    return ask_about_child(arguments, which_child);
}
ES_EXPORT(supervisor, which_child, 2, child_of);
