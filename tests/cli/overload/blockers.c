/* blockers.c - prints for how many milliseconds blocking calls have stalled a timer.
 *
 * Usage: blockers PLACE CALL COUNT RATE CALL_MS
 *
 * It starts COUNT calls, RATE per second, and each blocks its thread for CALL_MS. They are made in a job, an entity or
 * the callback of a TCP connection. CALL is `plain`, or `declared` for ES_BLOCKING. */
#include <engset.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TICK_MS = 10, NS_PER_MS = 1000000 };

static bool is_declared;
static int call_ms;
static _Atomic int finished_count;
static _Atomic int64_t stall_max_ms;

static void backend_call(void)
{
    if (is_declared) {
        ES_BLOCKING {
            poll(NULL, 0, call_ms);
        }
    } else {
        poll(NULL, 0, call_ms);
    }
    finished_count++;
}

static void ticker_main(void)
{
    for (;;) {
        const int64_t before_ns = es_now_ns();
        es_sleep(TICK_MS);
        const int64_t stall_ms = (es_now_ns() - before_ns) / NS_PER_MS - TICK_MS;
        if (stall_ms > stall_max_ms)
            stall_max_ms = stall_ms;
    }
}

/* ---- the places ---- */

typedef struct {
    int unused;
} session;

static es_answer account_cast(session *self, es_term request)
{
    backend_call();
    return es_ok();
}

ES_SERVER(account_server, session, .cast = account_cast);
ES_ENTITIES(accounts, .server = &account_server);

static int64_t session_frame(session *self, es_bin input)
{
    return 1;
}

static es_answer session_packet(session *self, es_bin packet)
{
    backend_call();
    return es_stop(es_am_normal);
}

ES_SERVER(session_server, session, .frame = session_frame, .packet = session_packet);
ES_LISTENER(gate, .server = &session_server, .address = "127.0.0.1:0");

static es_address gate_address;

static void client_main(void)
{
    char byte = 0;
    const int fd = es_connect(&gate_address, ES_INFINITY);
    if (fd < 0 || es_write(fd, &byte, 1, ES_INFINITY) < 0)
        exit(EXIT_FAILURE);
    (void)!es_read(fd, &byte, 1, ES_INFINITY); /* until the server closes */
}

static void call_start(const char *place, int number)
{
    if (strcmp(place, "job") == 0)
        es_spawn(backend_call);
    else if (strcmp(place, "entity") == 0)
        es_cast(ES_ENTITY("accounts", number), es_am_ok);
    else
        es_spawn(client_main);
}

static char **arguments;

static void first_main(void *unused)
{
    const int count = atoi(arguments[3]), rate = atoi(arguments[4]);
    is_declared = strcmp(arguments[2], "declared") == 0;
    call_ms = atoi(arguments[5]);
    es_start_link(&accounts, 0);
    es_must(es_listener_address(es_start_link(&gate, 0), &gate_address));
    es_spawn(ticker_main);
    const int64_t start_ns = es_now_ns();
    for (int i = 0; i < count; i++) {
        while ((es_now_ns() - start_ns) / NS_PER_MS < i * 1000 / rate)
            es_sleep(1);
        call_start(arguments[1], i);
    }
    while (finished_count < count)
        es_sleep(TICK_MS);
    printf("%lld\n", (long long)stall_max_ms);
}

int main(int argc, char **argv)
{
    arguments = argv;
    return argc == 6 ? es_run(first_main, NULL, NULL) : EXIT_FAILURE;
}
