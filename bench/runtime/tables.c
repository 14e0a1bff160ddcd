/* tables.c - how fast are lookups and inserts in a public set that one process on each core uses, and how large is
 * an entry? How much processor time does a select take? */
#include "../bench.h"

#include <time.h>

ES_ATOMS(done);

enum { FEW_KEYS = 10000 };

static struct job {
    int64_t keys, passes;
    bool is_binary, inserts;
} job;
static es_table table;
static es_pid starter;

/* Each key is its own value. */
static inline void use_integer(uint32_t key, bool inserts)
{
    int64_t value;
    expect(inserts ? es_table_insert(table, key, key) == ES_OK
                   : es_table_lookup(table, key, &value) && value == key);
}

static inline void use_binary(uint32_t integer, bool inserts)
{
    const uint64_t words[2] = {integer, integer};
    es_bin key = es_bytes(words, sizeof words), value;
    expect(inserts ? es_table_insert(table, key, key) == ES_OK
                   : es_table_lookup(table, key, &value) && value.size == key.size);
}

static void user(es_term share)
{
    const struct job own = job;
    int64_t first, step;
    expect(es_match(share, ES_TUPLE(&first, &step)));
    for (int64_t pass = 0; pass < own.passes; pass++) {
        for (int64_t number = first; own.is_binary && number < own.keys; number += step)
            use_binary((uint32_t)number * 2654435761u, own.inserts);
        for (int64_t number = first; !own.is_binary && number < own.keys; number += step)
            use_integer((uint32_t)number * 2654435761u, own.inserts);
    }
    es_send(starter, done);
}

static double run(struct job what)
{
    es_node_info node;
    es_node_info_get(&node);
    job = what;
    starter = es_self();
    const int64_t start_ns = es_now_ns();
    for (int i = 0; i < node.schedulers; i++)
        es_spawn_link(user, ES_TUPLE(i, node.schedulers));
    for (int i = 0; i < node.schedulers; i++)
        es_receive
            es_case(done) {
            }
    expect(es_table_size(table) == job.keys);
    return since(start_ns, job.keys * job.passes);
}

static double fill(int64_t keys, bool is_binary)
{
    expect(es_table_new(&(es_table_options){.access = ES_TABLE_PUBLIC}, &table) == ES_OK);
    return run((struct job){keys, 1, is_binary, true});
}

static double fill_and_run(struct job what)
{
    fill(what.keys, what.is_binary);
    return run(what);
}

double table_insert(int64_t count)
{
    return fill(count, false);
}

double table_insert_bin(int64_t count)
{
    return fill(count, true);
}

double table_overwrite(int64_t count)
{
    return fill_and_run((struct job){FEW_KEYS, count / FEW_KEYS, false, true});
}

double table_lookup(int64_t count)
{
    return fill_and_run((struct job){FEW_KEYS, count / FEW_KEYS, false, false});
}

double table_lookup_bin(int64_t count)
{
    return fill_and_run((struct job){FEW_KEYS, count / FEW_KEYS, true, false});
}

double table_lookup_1m(int64_t count)
{
    return fill_and_run((struct job){count, 1, false, false});
}

/* ---- select: the entries are {User, Row} => {Number, Number % GROUPS} ---- */

enum { ROWS_A_USER = 10, GROUPS = 1000, SCANS = 3, USER_STRIDE = 7919 };

static void fill_rows(es_table_kind kind, int64_t count)
{
    expect(es_table_new(&(es_table_options){.kind = kind}, &table) == ES_OK);
    for (int64_t i = 0; i < count; i++)
        expect(es_table_insert(table, ES_TUPLE(i / ROWS_A_USER, i % ROWS_A_USER), ES_TUPLE(i, i % GROUPS)) ==
               ES_OK);
}

static void select_rows(es_literal key, es_literal value, int64_t expected)
{
    const es_term rows = es_table_select(table, key, value);
    expect((int64_t)es_list_length(rows) == expected);
    es_drop(rows);
}

static double processor_ns_since(clock_t start, int64_t count)
{
    return (double)(clock() - start) * 1e9 / CLOCKS_PER_SEC / (double)count;
}

double table_select_front(int64_t count)
{
    const int64_t users = count / ROWS_A_USER;
    fill_rows(ES_TABLE_ORDERED_SET, count);
    const clock_t start = clock();
    for (int64_t i = 0; i < users; i++)
        select_rows(ES_TUPLE(i * USER_STRIDE % users, ES_ANY), ES_ANY, ROWS_A_USER);
    return processor_ns_since(start, users);
}

static double scan(es_table_kind kind, int64_t count, bool selects_all)
{
    fill_rows(kind, count);
    const clock_t start = clock();
    for (int i = 0; i < SCANS; i++)
        select_rows(ES_ANY, selects_all ? ES_ANY : ES_TUPLE(ES_ANY, i), selects_all ? count : count / GROUPS);
    return processor_ns_since(start, SCANS * count);
}

double table_scan(int64_t count)
{
    return scan(ES_TABLE_SET, count, false);
}

double table_scan_ordered(int64_t count)
{
    return scan(ES_TABLE_ORDERED_SET, count, false);
}

double table_select_all(int64_t count)
{
    return scan(ES_TABLE_ORDERED_SET, count, true);
}

/* ---- memory ---- */

static double entry_bytes(int64_t count, bool is_binary)
{
    const int64_t before = resident_bytes();
    fill(count, is_binary);
    return (double)(resident_bytes() - before) / (double)count;
}

double table_memory(int64_t count)
{
    return entry_bytes(count, false);
}

double table_memory_bin(int64_t count)
{
    return entry_bytes(count, true);
}
