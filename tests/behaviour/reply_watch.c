/* reply_watch.c - a watch counts the replies to the calls that have arrived during that watch. */
#include <engset.h>
#include "behaviour/reply_watch.h"
#include "expect.h"
#include "story.h"

ES_ATOMS(hold, release);

static _Atomic(int) error_count;

static void reply_count(bool is_error)
{
    error_count += is_error;
}

/* Replies to `hold` only at the next `release`. */
static es_answer server_call(es_term *held, es_term request, es_from from)
{
    if (es_is(request, hold)) {
        *held = es_keep(from);
        return es_noreply();
    }
    if (es_is(request, release))
        EXPECT_INT(es_reply_to(*held, es_am_error), ES_OK);
    return es_reply(es_am_ok);
}
ES_SERVER(server, es_term, .call = server_call);

static void watch_begin(es_pid pid)
{
    error_count = 0;
    EXPECT_INT(esi_reply_watch_begin(pid, reply_count), ES_OK);
}

STORY(a_late_reply_counts_for_its_own_watch_and_for_no_later_one, "")
{
    const es_pid pid = es_start(&server, 0);
    for (int is_replaced = 0; is_replaced < 2; is_replaced++) {
        watch_begin(pid);
        const es_request late = es_send_request(pid, hold);
        es_drop(es_call(pid, go, ES_INFINITY));
        if (is_replaced) {
            esi_reply_watch_end();
            watch_begin(pid);
        }
        es_drop(es_call(pid, release, ES_INFINITY));
        es_term reply;
        EXPECT_INT(es_receive_response(late, ES_INFINITY, &reply), ES_OK);
        EXPECT_INT(error_count, !is_replaced);
        esi_reply_watch_end();
    }
}
