/* format_status.c - a process makes the request. It may outlive the query, so the two share a counted record. */
#include "observe/query/format_status.h"

#include <engset/match.h>
#include <stdlib.h>
#include "base/assert.h"
#include "proc/call/call.h"
#include "proc/call/timeout_excuse.h"
#include "proc/node/outside.h"
#include "term/print.h"

ES_ATOMS(peek_state); /* unlike get_state, it does not restart the idle time */

enum { TIMEOUT_MS = 1000, POLL_MS = 5, STATE_BYTES = 4096 };

struct request {
    struct esi_attachment attachment;
    _Atomic(int) refs; /* 1 for the query: the process has ended, and `state` is final */
    es_pid pid;
    char state[STATE_BYTES];
};

static void request_unref(struct request *request)
{
    const int refs = --request->refs;
    esi_assert(refs >= 0);
    if (refs == 0)
        free(request);
}

static void request_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    (void)self, (void)reason;
    request_unref((struct request *)attachment);
}

static const struct esi_attachment_kind request_kind = {"get_state", ESI_ATTACHMENT_WAITER, request_ended};

static void request_main(void *argument)
{
    struct request *request = argument;
    struct esi_text text;
    es_term state;
    esi_text_init(&text, request->state, sizeof request->state);
    if (esi_try_call_as(es_from_atom(es_am_system), esi_from_local_pid(request->pid.id),
                        es_from_atom(peek_state), TIMEOUT_MS, &state) == ES_OK)
        esi_print_bounded(&text, state, (struct esi_print_limits){8, 64, 256});
}

__attribute__((constructor(150))) static void request_register(void)
{
    esi_timeout_excuse_callers((void (*)(void))request_main);
}

static bool request_start(struct request *request, es_pid pid)
{
    if (!esi_outside_enter())
        return false;
    request->pid = pid;
    request->refs = 2;
    const es_pid asker = esi_spawn_attached(request_main, request, &request->attachment, &request_kind, 0);
    esi_outside_leave();
    return !es_pid_is_none(asker);
}

void esi_put_formatted_state(struct esi_query *query, const char *key, es_pid pid)
{
    struct request *request = calloc(1, sizeof *request);
    if (!request || !request_start(request, pid)) {
        esi_put_text(query, key, NULL);
        free(request);
        return;
    }
    for (int ms = 0; ms < TIMEOUT_MS && request->refs > 1 && esi_query_sleep(query, POLL_MS);)
        ms += POLL_MS;
    esi_put_text(query, key, request->refs == 1 && request->state[0] ? request->state : NULL);
    request_unref(request);
}
