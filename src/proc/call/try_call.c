/* try_call.c - es_try_call(): a call that returns its failure, from a process or from any other thread. */
#include <stdio.h>
#include "proc/call/call.h"
#include "proc/schedule/enter.h"
#include "proc/process/memory.h"
#include "proc/node/waiter.h"
#include "term/tag.h"

/* A thread that is not a process calls through a process of its own. That process traps exits: when the
 * node stops, it stays until it knows how the server ended. */
struct foreign_call {
    es_term to, request;
    int64_t timeout_ms;
    es_err error;
    es_term answer;
    char detail[ESI_DETAIL_BYTES];
};

static void foreign_call_main(void *argument)
{
    struct foreign_call *foreign = argument;
    es_term answer = es_none();
    foreign->error = esi_try_call(foreign->to, foreign->request, foreign->timeout_ms, &answer);
    if ((foreign->error == ES_OK || foreign->error == ES_ECLOSED) &&
        esi_keep_outside(answer, &foreign->answer) != ES_OK)
        foreign->error = ES_ENOMEM;
    snprintf(foreign->detail, sizeof foreign->detail, "%s",
             foreign->error == ES_ENOMEM ? "call: no memory" : es_last_detail());
}

/* The process uses this function's frame until it has ended, in whatever way: the thread waits for nothing
 * else. A field that the process did not set keeps its value from here: when the node stopped, the
 * remaining processes were killed. */
static es_err try_call_foreign(es_term to, es_term request, int64_t timeout_ms, es_term *out)
{
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        return esi_fail(NULL, ES_EINVAL, "call: the timeout is negative");
    struct foreign_call foreign = {.to = to,
                                   .request = request,
                                   .timeout_ms = timeout_ms,
                                   .error = ES_ECLOSED,
                                   .answer = es_from_atom(es_am_killed),
                                   .detail = "call: the node stopped, and killed the remaining processes"};
    es_err error = esi_waiter_run(foreign_call_main, &foreign);
    if (error == ES_ECLOSED)
        *out = es_from_atom(es_am_noproc);
    if (error != ES_OK)
        return error;
    if (foreign.error == ES_OK || foreign.error == ES_ECLOSED)
        *out = foreign.answer;
    return foreign.error == ES_OK ? ES_OK : esi_fail(NULL, foreign.error, "%s", foreign.detail);
}

es_err esi_try_call(es_term to, es_term request, int64_t timeout_ms, es_term *out)
{
    struct esi_process *self = esi_enter_here();
    if (!self)
        return try_call_foreign(to, request, timeout_ms, out);
    return esi_try_call_entered(self, es_from_atom(es_am_gen_call), esi_tuple_tag(3, es_am_gen_call), to,
                                request, timeout_ms, out);
}
