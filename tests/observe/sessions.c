/* sessions.c - watchers open, use and abandon sessions while nodes start and stop. */
#include <engset.h>
#include <pthread.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include "case.h"
#include "observe/attach/session.h"
#include "rounds.h"
#include "term/external.h"

enum { WATCHERS = 3, REPLIES_A_NODE = 20, LONG_MS = 600000 };

static _Atomic(bool) is_over;
static _Atomic(int) replies, missing_replies;

static void ask(struct esi_session *session, const char *query)
{
    struct esi_etf_writer writer = {0};
    esi_etf_write(&writer, NULL, (struct esi_etf_item){.kind = ESI_ETF_MAP});
    esi_etf_write(&writer, "query", (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)strlen(query), query});
    esi_etf_write(&writer, "duration_ms", (struct esi_etf_item){ESI_ETF_INT, LONG_MS, NULL});
    esi_etf_write_end(&writer);
    esi_session_ask(session, writer.packet, NULL);
}

static void *watch(void *unused)
{
    static const char *const queries[] = {"overview", "tree", "log", "nodes", "crashes", "versions"};
    for (size_t i = 0; !is_over; i++) {
        struct esi_session *session;
        struct esi_etf_packet reply = {0};
        if (esi_session_open("test", ES_NO_PID, &session)) {
            sched_yield();
            continue;
        }
        ask(session, queries[i % (sizeof queries / sizeof *queries)]);
        if (!esi_session_take(session, LONG_MS, &reply) || reply.size < 2)
            missing_replies++;
        else if (reply.bytes[1] == ESI_EXT_MAP)
            replies++;
        free(reply.bytes);
        ask(session, "doctor");
        if (esi_session_take(session, (int64_t)(i % 2), &reply))
            free(reply.bytes);
        esi_session_close(session);
    }
    return unused;
}

TEST(test_each_request_has_a_reply_while_nodes_start_and_stop)
{
    pthread_t watchers[WATCHERS];
    for (int i = 0; i < WATCHERS; i++)
        assert_int_equal(pthread_create(&watchers[i], NULL, watch, NULL), 0);
    for (long i = 0; i < rounds(3000); i++) {
        assert_int_equal(es_node_start(&(es_options){.schedulers = 2}), ES_OK);
        for (replies = 0; replies < REPLIES_A_NODE;)
            sched_yield();
        assert_int_equal(es_node_stop(ES_INFINITY), ES_OK);
    }
    is_over = true;
    for (int i = 0; i < WATCHERS; i++)
        assert_int_equal(pthread_join(watchers[i], NULL), 0);
    assert_int_equal(missing_replies, 0);
}
