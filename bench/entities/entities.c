/* entities.c - what does an entity with a stored state cost? scripts/bench-entities runs it.
 *
 *   engset-bench-entities DATABASE writes SECONDS   prints the durable writes a second of 256 callers
 *   engset-bench-entities DATABASE reads CALLS      the ns of a call that changes nothing, and of a plain call
 *   engset-bench-entities DATABASE touches KEYS     the writes a second to new keys; then the resident KiB at the
 *                                                   start, and the peak after a quarter of the keys and after
 *                                                   all
 *
 * A further argument is the setting `nodes`, such as elastic or [nonode@nohost]. */
#include <engset.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "peak_memory.h"

ES_ATOMS(database, nodes);

enum { CALLERS = 256, TIMEOUT_MS = 60000, IDLE_MS = 1000, TURNS = 9 };

typedef struct {
    int64_t balance;
} account;
ES_STRUCT(account, balance);

static es_answer account_call(account *self, es_term request, es_from from)
{
    int64_t amount;
    (void)from;
    if (!es_get_int64(request, &amount))
        return es_unknown(request);
    self->balance += amount;
    return es_reply(self->balance);
}
ES_SERVER(account_server, account, .call = account_call, .state = ES_STATE(account));
ES_ENTITIES(accounts, .server = &account_server, .stored_version = 1, .settings = "bench",
            .idle_ms = IDLE_MS);
ES_APPLICATION(bench, .env = "#{}");

static _Atomic(int64_t) calls;
static int64_t end_ns, end_key;

static double seconds_since(int64_t start_ns)
{
    return (double)(es_now_ns() - start_ns) / 1e9;
}

static void run_callers(void (*caller)(es_term))
{
    es_par {
        for (int i = 0; i < CALLERS; i++)
            es_branch(caller, i);
    }
}

static void writes_one_key(es_term key)
{
    int64_t balance;
    for (; es_now_ns() < end_ns; calls++)
        es_ask(ES_ENTITY("accounts", key), 1, TIMEOUT_MS, &balance);
}

static void measure_writes(int64_t seconds)
{
    const int64_t start_ns = es_now_ns();
    end_ns = start_ns + seconds * 1000000000;
    run_callers(writes_one_key);
    printf("%.0f\n", (double)calls / seconds_since(start_ns));
}

static double call_ns(es_term server, int64_t count)
{
    int64_t balance;
    es_ask(server, 0, TIMEOUT_MS, &balance);
    const int64_t start_ns = es_now_ns();
    for (int64_t i = 0; i < count; i++)
        es_ask(server, 0, TIMEOUT_MS, &balance);
    return (double)(es_now_ns() - start_ns) / (double)count;
}

/* The two take turns, and the fastest turn of each counts. */
static void measure_reads(int64_t count)
{
    const es_pid plain = es_start(&account_server, 0);
    const es_term servers[] = {ES_ENTITY("accounts", 0), es_lend(plain)};
    double best_ns[2];
    for (int turn = 0; turn < TURNS; turn++)
        for (int i = 0; i < 2; i++) {
            const double ns = call_ns(servers[i], count);
            if (turn == 0 || ns < best_ns[i])
                best_ns[i] = ns;
        }
    printf("%.0f %.0f\n", best_ns[0], best_ns[1]);
}

static void touches_new_keys(es_term unused)
{
    (void)unused;
    for (int64_t key = calls++; key < end_key; key = calls++)
        es_ask(ES_ENTITY("accounts", CALLERS + key), 1, TIMEOUT_MS, 1);
}

static void measure_touches(int64_t keys)
{
    const int64_t start_ns = es_now_ns();
    const long start_kib = peak_kib();
    end_key = keys / 4;
    run_callers(touches_new_keys);
    const long quarter_kib = peak_kib();
    calls = end_key;
    end_key = keys;
    run_callers(touches_new_keys);
    printf("%.0f %ld %ld %ld\n", (double)keys / seconds_since(start_ns), start_kib, quarter_kib, peak_kib());
}

ES_MAIN(args)
{
    const char *usage = "Usage: engset-bench-entities DATABASE writes|reads|touches NUMBER [NODES]";
    const int64_t number = args.count == 4 || args.count == 5 ? strtoll(args.values[3], NULL, 10) : 0;
    int64_t balance;
    es_term mode = es_nil();
    if (number < 1 || (args.count == 5 && es_parse_term(args.values[4], &mode) != ES_OK))
        es_exit(usage);
    es_application_set_env("bench", nodes, mode);
    es_application_set_env("bench", database, args.values[1]);
    es_start_link(&accounts, 0);
    es_ask(ES_ENTITY("accounts", 0), 0, TIMEOUT_MS, &balance);
    if (strcmp(args.values[2], "writes") == 0)
        measure_writes(number);
    else if (strcmp(args.values[2], "reads") == 0)
        measure_reads(number);
    else if (strcmp(args.values[2], "touches") == 0)
        measure_touches(number);
    else
        es_exit(usage);
}
