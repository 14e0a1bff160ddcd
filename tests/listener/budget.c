/* budget.c - the limit of all send queues together: its default, and which connections it closes. */
#include <sys/param.h>
#include <unistd.h>
#include "client.h"
#include "listener/budget.h"
#include "outcome.h"
#include "platform/quota.h"

enum { PART = 64 << 10 };

#define SMALL_BUFFER .socket.send_buffer_bytes = PART
#define PATIENT      .send_timeout_ms = ES_INFINITY

/* A real socket takes some more output after a while, although nobody reads. That would change the order. */
#define ORDERED_STORY(name) STORY_WITH(name, 1, "", play_simulated_once)

static void play_simulated_once(void (*body)(void))
{
    play_simulated(body, 1);
}

SESSION_SERVER(line_server, .framing = ES_PACKET_LINE);
ES_LISTENER(limited, .server = &line_server, LOOPBACK, SMALL_BUFFER, PATIENT, .max_queued_bytes = 64 * BIG,
            .max_total_queued_bytes = 10 * BIG);
ES_LISTENER(plain, .server = &line_server, LOOPBACK, SMALL_BUFFER, .max_queued_bytes = 64 * BIG);
ES_LISTENER(unlimited, .server = &line_server, LOOPBACK, SMALL_BUFFER, .max_total_queued_bytes = SIZE_MAX);

struct client {
    int fd;
    es_pid server;
};

/* Makes the server write. It may exit meanwhile. */
static void client_queue(struct client client, int megabytes)
{
    const es_term bytes = es_keep(es_bytes(big, BIG - strlen("<>")));
    es_err error = ES_OK;
    for (int i = 0; i < megabytes && error == ES_OK; i++)
        error = es_try_ask(client.server, bytes, patience_ms(), ES_ANY);
    es_drop(bytes);
    if (error == ES_OK) /* the reply comes before the output is counted */
        error = es_try_ask(client.server, ping, patience_ms(), ES_ANY);
    EXPECT_COMPARE(error, !=, ES_ETIMEOUT);
}

static struct client client_open(es_pid listener, int megabytes)
{
    const int fd = dial(listener);
    const struct client client = {fd, next_server()};
    client_queue(client, megabytes);
    return client;
}

static void client_read(struct client client, int megabytes)
{
    static char bytes[PART];
    for (int i = 0; i < megabytes * (BIG / PART); i++)
        EXPECT_INT(es_read_exactly(client.fd, bytes, PART, soon()), PART);
}

#define EXPECT_EVICTED(client) \
    EXPECT_EQUAL(end_reason((client).server), ES_TUPLE(es_am_shutdown, max_queued_bytes))
#define EXPECT_SERVED(client) EXPECT_INT(es_try_ask((client).server, ping, patience_ms(), ES_ANY), ES_OK)

ORDERED_STORY(stalled_clients_pay_for_a_new_one_although_its_queue_is_the_longest)
{
    const es_pid listener = es_start(&limited, es_self());
    const struct client first = client_open(listener, 3), second = client_open(listener, 3);
    const struct client third = client_open(listener, 2);
    const struct client healthy = client_open(listener, 8);
    EXPECT_EVICTED(first);
    EXPECT_EVICTED(second);
    EXPECT_SERVED(third);
    client_read(healthy, 8);
}

ORDERED_STORY(a_client_that_reads_outlasts_a_later_one_that_does_not)
{
    const es_pid listener = es_start(&limited, es_self());
    const struct client reader = client_open(listener, 5), stalled = client_open(listener, 4);
    client_read(reader, 1);
    client_queue(reader, 3);
    EXPECT_EVICTED(stalled);
    client_read(reader, 7);
}

ORDERED_STORY(a_stalled_client_whose_queue_grows_pays_itself)
{
    const es_pid listener = es_start(&limited, es_self());
    const struct client stalled = client_open(listener, 4), later = client_open(listener, 4);
    client_queue(stalled, 4);
    EXPECT_EVICTED(stalled);
    client_read(later, 4);
}

REAL_STORY(one_of_two_stalled_clients_is_closed, 1, "")
{
    const es_pid listener = es_start(&limited, es_self());
    client_open(listener, 7);
    client_open(listener, 7);
    EXPECT(got(ES_TUPLE(ended, ES_ANY, ES_TUPLE(es_am_shutdown, max_queued_bytes))));
    await_connections(1);
}

static es_answer bulk_call(session *self, es_term request, es_from from)
{
    if (es_is(request, flood))
        es_connection_write(es_bytes(es_alloc(12L * BIG), 12L * BIG));
    return session_call(self, es_is(request, flood) ? es_nil() : request, from);
}

ES_SERVER(bulk_server, session, .init = session_init, .call = bulk_call, .terminate = session_terminate);
ES_LISTENER(bulk, .server = &bulk_server, LOOPBACK, SMALL_BUFFER, .max_queued_bytes = 64 * BIG,
            .max_total_queued_bytes = 10 * BIG);

LARGE_STORY(no_other_client_pays_for_output_that_exceeds_the_limit_alone)
{
    const es_pid listener = es_start(&bulk, es_self());
    const struct client stalled = client_open(listener, 2), greedy = client_open(listener, 0);
    EXPECT_INT(es_try_ask(greedy.server, flood, patience_ms(), ES_ANY), ES_OK);
    EXPECT_EVICTED(greedy);
    client_read(stalled, 2);
}

LARGE_STORY(two_listeners_have_a_total_each)
{
    const struct client first = client_open(es_start(&limited, es_self()), 7);
    const struct client second = client_open(es_start(&limited, es_self()), 7);
    client_read(first, 7);
    client_read(second, 7);
}

static struct client client_linger(es_pid listener, int megabytes)
{
    const struct client client = client_open(listener, megabytes);
    EXPECT_INT(es_stop_process(client.server, es_am_normal, patience_ms()), ES_OK);
    es_sleep(1000);
    return client;
}

ORDERED_STORY(the_last_output_of_a_stopped_server_is_evicted_too_unless_its_client_reads)
{
    const es_pid listener = es_start(&limited, es_self());
    const struct client reader = client_linger(listener, 4), stalled = client_linger(listener, 4);
    client_read(reader, 1);
    es_sleep(1000);
    const struct client healthy = client_open(listener, 4);
    es_sleep(1000);
    EXPECT_INT(esi_listeners_connections(), 2);
    EXPECT_COMPARE(rest_of(stalled.fd), <, 4L * BIG);
    client_read(reader, 3);
    client_read(healthy, 4);
}

LOGGED_STORY(the_eviction_of_such_output_is_logged)
{
    const es_pid listener = es_start(&limited, es_self());
    client_linger(listener, 7);
    client_open(listener, 7);
    es_sleep(1000);
    EXPECT_INT(times_logged("exceed .max_total_queued_bytes of their listener"), 1);
}

/* Returns the number of bytes that wait in the socket. */
static int64_t client_drain(struct client client)
{
    static char bytes[PART];
    int64_t total = 0;
    for (int64_t count; (count = es_read(client.fd, bytes, PART, es_deadline_in_ms(10))) > 0;)
        total += count;
    return total;
}

ORDERED_STORY(an_evicted_connection_stays_if_its_client_has_caught_up)
{
    const es_pid listener = es_start(&limited, es_self());
    const struct client late = client_open(listener, 1);
    EXPECT_INT(es_sys_suspend(late.server), ES_OK);
    const int64_t capacity = client_drain(late);
    EXPECT_INT(es_sys_resume(late.server), ES_OK);
    client_drain(late);
    EXPECT_INT(es_try_ask(late.server, es_bytes(big, (size_t)capacity + 100), patience_ms(), ES_ANY), ES_OK);
    EXPECT_INT(es_sys_suspend(late.server), ES_OK);
    const struct client stalled = client_open(listener, 6);
    client_open(listener, 6);
    EXPECT_EVICTED(stalled);
    EXPECT_INT(client_drain(late), capacity);
    EXPECT_INT(es_sys_resume(late.server), ES_OK);
    EXPECT_INT(client_drain(late), 100 + strlen("<>"));
    EXPECT_SERVED(late);
}

static void share_grow(void *share)
{
    EXPECT(esi_budget_set(*(struct esi_budget **)share, PART));
}

static void joins_after_its_destructor(void)
{
    struct esi_budget **share = (struct esi_budget **)es_alloc(sizeof *share);
    EXPECT_INT(es_own((void *)share, share_grow), ES_OK);
    *share = esi_budget_open(0);
}

static void joins_briefly(void)
{
    esi_budget_open(0);
    es_sleep(1000);
}

/* A kill sends held output by such a destructor. The last share checks that the total is 0. */
ORDERED_STORY(output_after_a_share_has_closed_is_not_counted)
{
    const es_pid last = es_spawn(joins_briefly);
    es_sleep(1);
    es_spawn(joins_after_its_destructor);
    es_sleep(2000);
    EXPECT(!es_is_alive(last));
}

/* ---- the default ---- */

REAL_STORY(the_default_is_a_quarter_of_the_memory, 1, "")
{
    const struct esi_quota_source groups = esi_quota_system();
    const int64_t machine_bytes = sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    const int64_t group_bytes = esi_quota_memory(&groups).limit_bytes ?: machine_bytes;
    es_start(&plain, 0);
    EXPECT_INT(esi_budget_default_bytes, MIN(machine_bytes, group_bytes) / 4);
}

ORDERED_STORY(in_a_simulated_world_it_is_256_mib)
{
    es_start(&plain, 0);
    EXPECT_INT(esi_budget_default_bytes, 256 * BIG);
}

static es_pid start_in_small_node(const es_behaviour *kind)
{
    const es_pid listener = es_start(kind, es_self());
    esi_budget_default_bytes = 10L * BIG;
    return listener;
}

ORDERED_STORY(the_default_applies_without_the_field)
{
    const es_pid listener = start_in_small_node(&plain);
    const struct client first = client_open(listener, 4), second = client_open(listener, 4);
    EXPECT_SERVED(first);
    client_read(client_open(listener, 4), 4);
    EXPECT_EVICTED(first);
    EXPECT_SERVED(second);
}

LARGE_STORY(one_queue_may_exceed_the_default_and_leaves_half_of_it_to_others)
{
    const es_pid listener = start_in_small_node(&plain);
    const struct client large = client_open(listener, 12), small = client_open(listener, 4);
    client_read(large, 12);
    client_read(small, 4);
}

LARGE_STORY(size_max_is_no_limit)
{
    const es_pid listener = start_in_small_node(&unlimited);
    const struct client clients[] = {client_open(listener, 5), client_open(listener, 5),
                                     client_open(listener, 5)};
    for (size_t i = 0; i < sizeof clients / sizeof *clients; i++)
        client_read(clients[i], 5);
}
