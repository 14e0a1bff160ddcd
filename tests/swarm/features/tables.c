/* tests/swarm/features/tables.c - tables whose writers and owners are terminated. */
#include "../swarm.h"

ES_ATOMS(shared_set, shared_ordered_set, table_transfer);

enum { KEYS = 8, VALUE_BYTES = 100 };

/* ------------------------ tables: each change is atomic, also if its caller is killed */

static void tables_start(void)
{
    es_table_options options = {.name = shared_set, .access = ES_TABLE_PUBLIC};
    CHECK_OK("table.h", es_table_new(&options, NULL));
    options.name = shared_ordered_set;
    options.kind = ES_TABLE_ORDERED_SET;
    CHECK_OK("table.h", es_table_new(&options, NULL));
}

static void writer_main(es_term table)
{
    char value[VALUE_BYTES];
    for (;;) {
        const int key = swarm_below(KEYS);
        const int version = swarm_unique();
        swarm_fill(value, sizeof value, version);
        if (swarm_one_in(4))
            es_table_delete(table, key);
        else
            CHECK_OK("table.h",
                     es_table_insert(table, key, ES_TUPLE(version, es_bytes(value, sizeof value))));
        swarm_crash_point();
    }
}

static void tables_step(void)
{
    const es_atom table = swarm_one_in(2) ? shared_set : shared_ordered_set;
    const es_pid writer = es_spawn_link(writer_main, table);
    int64_t before, after;
    int version;
    es_bin value;
    CHECK_OK("table.h", es_table_increment(table, es_am_number, 1, &before));
    es_yield();
    es_table_each(table, ES_ANY, ES_TUPLE(&version, &value)) {
        swarm_jitter();
        CHECK("table.h", swarm_is_filled(value.data, VALUE_BYTES, version));
    }
    swarm_await_exit(swarm_terminate(writer));
    CHECK_OK("table.h", es_table_increment(table, es_am_number, 1, &after));
    CHECK_INT("table.h", after, >, before);
}

/* Entries that stayed would change the node's memory from wave to wave. */
static bool tables_clear(void)
{
    es_table_clear(shared_set);
    es_table_clear(shared_ordered_set);
    return es_table_size(shared_set) == 0 && es_table_size(shared_ordered_set) == 0;
}
SWARM_FEATURE(tables, .start = tables_start, .is_settled = tables_clear);

/* ------------------------ heirs: the heir has the table before it learns of the owner's exit */

static void owner_main(void)
{
    es_table table;
    const es_table_options options = {.kind = swarm_below(ES_TABLE_BAG + 1), .heir = swarm_parent()};
    CHECK_OK("table.h", es_table_new(&options, &table));
    swarm_notify_ready();
    for (int key = 0; key < KEYS; key++) {
        CHECK_OK("table.h", es_table_insert(table, key, key));
        swarm_crash_point();
    }
    swarm_idle();
}

static void heirs_step(void)
{
    const es_pid owner = es_spawn_link(owner_main);
    swarm_await_ready(owner);
    swarm_jitter();
    const struct swarm_victim victim = swarm_terminate(owner);
    swarm_await_exit(victim);

    es_table table = es_none();
    es_receive {
        es_case(ES_TUPLE(table_transfer, &table, owner))
            break;
        es_after(swarm_is_overdue(victim) ? ES_INFINITY : 0)
            FAIL("table.h", "the EXIT came before the table");
    }
    for (int key = 0; key < es_table_size(table); key++)
        CHECK("table.h", es_table_lookup(table, key, key));
    es_table_free(table);
}
SWARM_FEATURE(heirs);
