/* client.c - the functions that ask the process of a service. See engset/service.h. */
#include <engset/cluster.h>
#include <engset/global.h>
#include <string.h>
#include "behaviour/retry.h"
#include "cluster/service/config.h"
#include "proc/process/memory.h"
#include "term/atom.h"

ES_ATOMS(whereis, number, is_moving, hand_over, take_state, check);

/* The answer is {ok, Value} or {error, Code, Text}. On success the caller owns `*out`, the whole answer. */
static es_err client_call(const char *service, es_literal request, es_term *out)
{
    const es_pid process = esi_service_process(service);
    es_term answer = es_none();
    es_bin text;
    int code;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "service %s: only a process may call this", service);
    if (es_pid_is_none(process))
        return es_fail(ES_ECLOSED, "service %s: it is not started on this node", service);
    es_err error = es_try_call(process, request, ES_INFINITY, &answer);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, &code, &text)))
        error = es_fail((es_err)code, "service %s: %.*s", service, (int)text.size, (const char *)text.data);
    if (error == ES_OK)
        *out = answer;
    else
        es_drop(answer);
    return error;
}

/* `pattern` may bind only what outlives the answer. */
static es_err client_ask(const char *service, es_literal request, es_literal pattern)
{
    es_term answer = es_none();
    es_err error = client_call(service, request, &answer);
    if (error == ES_OK && !es_match_literal(es_tuple_get(answer, 1), pattern))
        error = es_fail(ES_ENOTFOUND, "service %s: this node knows of no running copy", service);
    es_drop(answer);
    return error;
}

es_pid es_service_whereis(const char *service)
{
    es_pid pid = ES_NO_PID;
    es_atom name;
    if (client_ask(service, ES_T(whereis), ES_T(&pid)) == ES_ECLOSED &&
        es_atom_find(service, strlen(service), &name) == ES_OK)
        return es_global_whereis(name);
    return pid;
}

es_atom es_service_node(const char *service)
{
    const es_pid pid = es_service_whereis(service);
    if (es_pid_is_none(pid))
        return (es_atom){0};
    return pid.node ? esi_atom_of_index(pid.node) : es_node_name();
}

es_err es_service_check(const char *service)
{
    return client_ask(service, ES_T(check), ES_T(es_am_ok));
}

int64_t es_service_number(const char *service)
{
    int64_t value = 0;
    const es_err error = client_ask(service, ES_T(number), ES_T(&value));
    return error == ES_OK ? value : error;
}

bool es_service_is_moving(const char *service)
{
    bool value = false;
    return client_ask(service, ES_T(is_moving), ES_T(&value)) == ES_OK && value;
}

es_err esi_service_hand_over(const char *service, es_term state)
{
    return client_ask(service, ES_TUPLE(hand_over, state), ES_T(es_am_ok));
}

es_err es_service_take_state(const char *service, es_term *out)
{
    es_term answer = es_none();
    const es_err error = client_call(service, ES_T(take_state), &answer);
    if (error == ES_OK) /* the service no longer has the state */
        ESI_RETRY(esi_keep_try(es_tuple_get(answer, 1), out));
    es_drop(answer);
    return error;
}
