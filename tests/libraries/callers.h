/* callers.h - what the tests of this folder share: the client that the command line names, and processes that
 * call it and are killed. */
#ifndef TESTS_LIBRARIES_CALLERS_H
#define TESTS_LIBRARIES_CALLERS_H

#include <engset.h>
#include <signal.h>
#include "client.h"
#include "expect.h"
#include "real_node.h"

static const struct client *client;
static long descriptor_limit;
static _Atomic(int) destructors_run;

/* Chooses the client, and starts the mock. */
static inline void callers_init(int argc, char **argv)
{
    const struct client *clients[] = {&client_libpq, &client_hiredis, &client_libcurl};
    for (size_t i = 0; i < sizeof clients / sizeof *clients; i++)
        if (argc == 2 && strcmp(argv[1], clients[i]->library) == 0)
            client = clients[i];
    if (!client) {
        fprintf(stderr, "Usage: %s libpq|libhiredis|libcurl\n", argv[0]);
        exit(2);
    }
    signal(SIGPIPE, SIG_IGN);
    descriptor_limit = mock_start();
    atexit(mock_stop);
}

/* Skips the test unless `callers` connections can be open at once. libcurl needs up to five descriptors for each. */
static inline void need_descriptors_for(long callers)
{
    if (descriptor_limit < 5 * callers + 100)
        skip_since("more descriptors are needed than `ulimit -Hn` allows");
}

static inline void cooperate(void)
{
    if (es_cooperate(client->library) != ES_OK)
        EXPECT_TEXT(es_last_detail(), "no error");
}

/* Waits until `condition` has held once, or the test has failed. It is a failure if that takes very long. */
#define EXPECT_SOON(condition)                                                      \
    do {                                                                            \
        const int64_t soon_deadline_ns = es_deadline_in_ms(3L * STORY_PATIENCE_MS); \
        while (!story_notes.failures && !(condition)) {                             \
            if (es_now_ns() >= soon_deadline_ns) {                                  \
                EXPECT(condition);                                                  \
                break;                                                              \
            }                                                                       \
            es_sleep(1);                                                            \
        }                                                                           \
    } while (0)

static inline void connection_destroy(void *connection)
{
    client->close(connection);
    destructors_run++;
}

/* Opens a connection that the calling process owns. */
static inline void *connection_open(enum mock_mode mode, int timeout_ms)
{
    void *connection = client->open(&(struct client_options){mode, timeout_ms});
    EXPECT_INT(es_own(connection, connection_destroy), ES_OK);
    return connection;
}

static inline void expect_echo(void *connection, const char *text)
{
    if (!client->echo(connection, text))
        EXPECT_TEXT(client->error(connection), "the same text");
}

static inline bool all_wait(const es_pid *pids, int count)
{
    es_info info;
    for (int i = 0; i < count; i++)
        if (!es_process_info(pids[i], &info) || info.state != ES_STATE_WAITING)
            return false;
    return true;
}

/* Waits for the end of `count` monitored processes. */
static inline void expect_ends(int count, es_atom expected)
{
    es_term reason;
    for (int i = 0; i < count; i++)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, ES_ANY, &reason))
                EXPECT_EQUAL(reason, expected);
            es_after(3L * STORY_PATIENCE_MS) {
                EXPECT_INT(i, count);
                return;
            }
        }
}

#endif
