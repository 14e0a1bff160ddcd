/* fan_out.c - a process that waits for many tasks or requests, or sends to many members. The tests count
 * reductions: a receive uses one for each message that it looks at. */
#include <engset/registry.h>
#include <engset/request.h>
#include <engset/server.h>
#include <engset/task.h>
#include "story.h"
#include "expect.h"
#include "leftovers.h"
#include "outcome.h"
#include "proc/mailbox/broadcast.h"

ES_ATOMS(topics, joined, other);

enum { COUNT = 1000, REDUCTIONS_MAX = 30 * COUNT };

static int64_t reductions_now(void)
{
    es_info info = {0};
    EXPECT(es_process_info(es_self(), &info));
    return info.reductions;
}

static void expect_linear_since(int64_t before)
{
    const int64_t used = reductions_now() - before;
    if (used > REDUCTIONS_MAX)
        EXPECT_INT(used, REDUCTIONS_MAX);
}

static es_term echoes(es_term number)
{
    return number;
}

static es_term never_ends(es_term unused)
{
    waits();
    return unused;
}

static es_task tasks[COUNT];

static void tasks_finish(void)
{
    for (int i = 0; i < COUNT; i++)
        tasks[i] = es_task_async(echoes, i);
    let_all_come_to_rest();
}

SIMULATED_STORY(awaiting_a_task_does_not_read_the_messages_of_the_others, "")
{
    for (int is_reversed = 0; is_reversed < 2; is_reversed++) {
        tasks_finish();
        const int64_t before = reductions_now();
        for (int n = 0; n < COUNT; n++) {
            const int i = is_reversed ? COUNT - 1 - n : n;
            EXPECT(es_match(es_task_await(tasks[i], 100), i));
        }
        expect_linear_since(before);
        EXPECT(is_quiet());
    }
}

SIMULATED_STORY(neither_does_a_timeout_nor_a_shutdown, "")
{
    es_term result = es_none();
    const es_task slow = es_task_async(never_ends, 0);
    tasks_finish();
    const int64_t before = reductions_now();
    for (int i = COUNT - 1; i >= 0; i--) {
        EXPECT_INT(es_task_yield(slow, 0, &result), ES_ETIMEOUT);
        EXPECT_INT(es_task_shutdown(tasks[i], 0, &result), ES_OK);
        EXPECT(es_match(result, i));
    }
    expect_linear_since(before);
    EXPECT_INT(es_task_shutdown(slow, 0, &result), ES_ECLOSED);
}

static es_answer echo_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_reply(request);
}
ES_SERVER(echo_server, int, .call = echo_call);

SIMULATED_STORY(a_response_is_found_without_reading_the_others, "")
{
    static es_request requests[COUNT];
    const es_pid server = es_start_link(&echo_server, 0);
    for (int i = 0; i < COUNT; i++)
        requests[i] = es_send_request(server, i);
    let_all_come_to_rest();
    const int64_t before = reductions_now();
    for (int i = COUNT - 1; i >= 0; i--) {
        es_term answer = es_none();
        EXPECT_INT(es_receive_response(requests[i], 100, &answer), ES_OK);
        EXPECT(es_match(answer, i));
    }
    expect_linear_since(before);
}

SIMULATED_STORY(of_two_answers_in_a_long_mailbox_the_first_is_taken_and_no_other_message_is_skipped, "")
{
    es_term answer = es_none();
    const es_request request = es_send_request(es_spawn_link(waits), 0);
    es_send(es_self(), ES_TUPLE(other, request.ref));
    for (int i = 0; i < COUNT; i++)
        es_send(es_self(), ES_TUPLE(es_make_ref(), i));
    for (int i = 1; i <= 2; i++)
        es_send(es_self(), ES_TUPLE(ES_CONS(es_am_alias, request.ref), i));
    EXPECT_INT(es_wait_response(request, 100, &answer), ES_OK);
    EXPECT(es_match(answer, 1));
    EXPECT(got(ES_TUPLE(other, request.ref)));
}

static void tells_address(es_term boss)
{
    es_bin bytes;
    EXPECT_INT(es_registry_join(topics, 1, 0), ES_OK);
    es_send(boss, joined);
    es_receive
        es_case(ES_TUPLE(other, &bytes)) {
            es_send(boss, ES_TUPLE(other, (uint64_t)(uintptr_t)bytes.data));
            waits();
        }
}

STORY(the_members_of_a_group_share_the_bytes_of_a_large_literal, "")
{
    static const char payload[16384];
    uint64_t first = 0, second = 1;
    for (int i = 0; i < 2; i++) {
        es_spawn(tells_address, es_self());
        EXPECT(got(joined));
    }
    EXPECT_INT(es_registry_send(topics, 1, ES_TUPLE(other, es_bytes(payload, sizeof payload))), 2);
    EXPECT(got(ES_TUPLE(other, &first)));
    EXPECT(got(ES_TUPLE(other, &second)));
    EXPECT_INT((long long)first, (long long)second);
}

/* A member may exit between the lookup of its group and the send. */
static void broadcasts_to_exited_receivers(void)
{
    static const char payload[16384];
    const uint64_t ids[] = {dead_pid().id, dead_pid().id};
    struct esi_broadcast broadcast;
    const es_term message = es_keep(ES_TUPLE(other, es_bytes(payload, sizeof payload)));
    esi_broadcast_init(&broadcast, message, true);
    EXPECT_INT(esi_broadcast_send(&broadcast, ids, 2), ES_OK);
    EXPECT_INT(broadcast.count, 0);
    esi_broadcast_fini(&broadcast);
    es_drop(message);
}

REAL_STORY(a_broadcast_that_reaches_no_receiver_releases_its_binaries, 1, "")
{
    EXPECT_LEAVES_NOTHING(broadcasts_to_exited_receivers);
}
