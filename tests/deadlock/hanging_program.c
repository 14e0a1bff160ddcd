/* hanging_program.c - two processes, `left` and `right`, that wait in the way that the variable CASE names.
 *
 * test_cycle_kinds.py finds the lines at which they wait by the comments. */
#include <engset.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "echo.h"

ES_ATOMS(left, right, ping);

static es_chan(int) to_left, to_right;
static es_barrier barrier, ready;
static es_pid parent;
static es_mutex mutex = ES_MUTEX_INIT;
static echo_client_Idle *client;
static echo_server_Idle *server;

static bool has(const char *word)
{
    const char *words = getenv("CASE");
    return words && strstr(words, word);
}

static void sends_to_right(void)
{
    es_chan_send(to_right, 1); /* @send */
    es_yield();
}

static void calls(es_atom name)
{
    es_term answer;
    const int64_t timeout_ms = has("timeout") ? 300 : ES_INFINITY;
    while (es_try_call(name, ping, timeout_ms, &answer) == ES_ETIMEOUT) { /* @call */
        (void)fprintf(stderr, "%s\n", es_last_detail());
        if (has("slow"))
            return;
    }
}

static void left_main(void)
{
    int value;
    if (!has("unused"))
        es_chan_recv_wait(to_left, &value, 0);
    if (has("maker")) {
        to_left = es_chan_new(int, 0);
        if (!has("unused"))
            es_chan_recv_wait(to_left, &value, 0);
    }
    if (es_barrier_enrol(barrier) != ES_OK || es_barrier_enrol(ready) != ES_OK)
        abort();
    es_send(parent, ping);
    es_barrier_sync(ready);
    if (has("call")) {
        calls(right);
    } else if (has("par")) {
        es_par /* @par */
            es_branch(sends_to_right);
    } else if (has("barrier")) {
        es_barrier_sync(barrier); /* @barrier */
    } else if (has("mutex")) {
        if (es_mutex_lock(&mutex) != ES_OK) /* @mutex */
            return;
    } else if (has("mailbox")) {
        const int64_t timeout_ms = has("limited") ? 10000 : ES_INFINITY;
        while (es_send_wait(right, ping, timeout_ms) == ES_OK) /* @mailbox */
            es_yield();
    } else if (has("contract")) {
        echo_server_Idle_RECV(server, m) /* @contract */
            ES_ON(Ping) {
            }
            ES_ON(PEER_GONE) {
            }
        ES_ON_END
    } else {
        sends_to_right();
    }
    es_yield();
}

static void right_main(echo_client_Idle *endpoint)
{
    int value;
    (void)endpoint;
    if (!has("unused") || has("maker"))
        es_chan_recv_wait(to_right, &value, 0);
    if (es_mutex_lock(&mutex) != ES_OK || es_barrier_enrol(barrier) != ES_OK ||
        es_barrier_enrol(ready) != ES_OK)
        abort();
    es_send(parent, ping);
    es_barrier_sync(ready);
    if (has("slow"))
        es_sleep(10000);
    else if (has("back"))
        calls(left);
    else
        es_chan_send(to_left, 1); /* @back */
    es_yield();
}

static void ticks(void)
{
    for (;;)
        es_sleep(100);
}

static void first(void *unused)
{
    (void)unused;
    es_ref monitor;
    to_left = es_chan_new(int, 0);
    to_right = es_chan_new(int, 0);
    barrier = es_barrier_new();
    ready = es_barrier_new();
    echo_new(&client, &server);
    if (has("shared") && (es_chan_share(to_left) != ES_OK || es_chan_share(to_right) != ES_OK))
        abort();
    if (has("timer"))
        es_spawn(ticks);
    parent = es_self();
    es_spawn_opt(ES_WITH(.name = "left", .monitor = &monitor), left_main);
    es_spawn_opt(ES_WITH(.name = "right", .message_limit = has("mailbox")), right_main, client);
    for (int i = 0; i < 2; i++)
        es_receive
            es_case(ping) {
            }
    es_barrier_sync(ready);
    if (has("ask")) {
        char text[4000];
        es_sleep(10000);
        const int64_t cycles = es_deadlock_report(text, sizeof text);
        (void)fprintf(stderr, "cycles: %d\n%s", (int)cycles, text);
        return;
    }
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

int main(void)
{
    return es_run(first, NULL, &(es_options){.schedulers = 2, .hibernate_after_ms = has("hibernate")});
}
