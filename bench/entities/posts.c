/* posts.c - what does a posted message cost when many entities pay one, beside a durable call of that entity?
 *
 *   engset-bench-posts DATABASE SENDERS
 *
 * Prints the node's microseconds of processor time for each call and for each post, and the number and the longest
 * milliseconds of the reads during the posts. A post includes the call of its sender, and ends when no record is left. */
#include <engset.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

ES_ATOMS(database, add, pay, get, hub, pending, receipts);
ES_ATOM(host, "service/tills/host");

enum { CALLERS = 256, CALLS = 1000, TIMEOUT_MS = 600000, READ_GAP_MS = 20, LAST_COMMITS_MS = 200 };

typedef struct {
    int64_t count;
} till;
ES_STRUCT(till, count);

static es_answer till_call(till *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, pay))
        es_must(es_entity_post(ES_ENTITY("tills", hub), add));
    if (!es_is(request, get))
        self->count++;
    return es_reply(self->count);
}

static es_answer till_cast(till *self, es_term message)
{
    (void)message;
    self->count++;
    return es_ok();
}
ES_SERVER(till_server, till, .call = till_call, .cast = till_cast, .state = ES_STATE(till));
ES_ENTITIES(tills, .server = &till_server, .stored_version = 1, .settings = "bench");
ES_APPLICATION(bench, .env = "#{}");

static _Atomic(int64_t) left_count;
static long long read_count, longest_read_ms;

static void caller_main(es_term request)
{
    for (int64_t key = left_count--; key > 0; key = left_count--)
        es_ask(ES_ENTITY("tills", es_is(request, add) ? ES_T(hub) : ES_T(key)), request, TIMEOUT_MS, ES_ANY);
}

static void callers_run(es_term request)
{
    es_par {
        for (int i = 0; i < CALLERS; i++)
            es_branch(caller_main, request);
    }
}

static int64_t hub_read(void)
{
    const int64_t start_ns = es_now_ns();
    int64_t count;
    es_ask(ES_ENTITY("tills", hub), get, TIMEOUT_MS, &count);
    const long long read_ms = (es_now_ns() - start_ns) / 1000000;
    if (read_ms > longest_read_ms)
        longest_read_ms = read_ms;
    read_count++;
    return count;
}

static long long measure(es_atom request, int64_t count)
{
    const int64_t goal = hub_read() + count;
    const clock_t before = clock();
    read_count = longest_read_ms = 0;
    left_count = count;
    es_spawn_link(callers_run, request);
    for (int64_t records = 1; records > 0;) {
        es_sleep(READ_GAP_MS);
        if (hub_read() == goal)
            es_ask(host, ES_TUPLE(pending, hub, ES_NIL, TIMEOUT_MS), TIMEOUT_MS,
                   ES_TUPLE(es_am_ok, ES_MAP(receipts, &records)));
    }
    es_sleep(LAST_COMMITS_MS);
    return (clock() - before) * (1000000 / CLOCKS_PER_SEC) / count;
}

ES_MAIN(args)
{
    const int64_t senders = args.count == 3 ? strtoll(args.values[2], NULL, 10) : 0;
    if (senders <= 0)
        es_exit("Usage: engset-bench-posts DATABASE SENDERS");
    es_application_set_env("bench", database, args.values[1]);
    const es_pid service = es_start_link(&tills, 0);
    measure(pay, 1); /* migrates the store */
    left_count = senders;
    callers_run(es_from_atom(get)); /* starts the senders */
    const long long call_us = measure(add, CALLS);
    const long long post_us = measure(pay, senders);
    printf("%lld %lld %lld %lld\n", call_us, post_us, read_count, longest_read_ms);
    es_stop_process(service, es_am_normal, ES_INFINITY);
}
