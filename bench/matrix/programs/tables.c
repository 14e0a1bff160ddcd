/* tables.c - reads and writes tables with SIZE entries, and a value with SIZE elements. */
#include "lists.h"
#include "timing.h"

ES_ATOMS(user);

enum { CORES = 2 };

static es_table counters;
static long increments; /* of each process: so many that the idle core takes one of them */

static es_table table_of(es_table_kind kind)
{
    es_table table;
    es_must(es_table_new(&(es_table_options){.kind = kind, .access = ES_TABLE_PUBLIC}, &table));
    return table;
}

static void measure_each(const char *row, es_table table)
{
    while (repeats(row, size)) {
        int64_t value;
        long count = 0;
        es_table_each(table, ES_ANY, &value)
            count++;
        CHECK(count == size);
    }
}

static void ordered_fill(es_table table)
{
    es_table_clear(table);
    for (long i = 0; i < size; i++)
        es_must(es_table_insert(table, ES_TUPLE(user, shuffled(i)), i));
}

static void measure_ordered(es_table table)
{
    int64_t value = 0;
    while (repeats("ordered_insert", size))
        ordered_fill(table);
    ordered_fill(table);
    while (repeats("ordered_lookup", size)) /* in another order than that of the inserts */
        for (long i = 0; i < size; i++)
            CHECK(es_table_lookup(table, ES_TUPLE(user, shuffled(i) * 4999 % size), &value));
    measure_each("ordered_each", table);
    while (repeats("ordered_pop", 1)) {
        CHECK(es_table_next(table, ES_ANY, ES_TUPLE(user, &value), ES_ANY));
        es_table_delete(table, ES_TUPLE(user, value));
        es_must(es_table_insert(table, ES_TUPLE(user, value + size), 0));
    }
}

static void measure_bag(es_table table)
{
    while (repeats("bag_insert", size)) {
        es_table_clear(table);
        for (long i = 0; i < size; i++)
            es_must(es_table_insert(table, i / 10, i));
    }
}

static void set_fill(es_table table)
{
    for (long i = 0; i < size; i++)
        es_must(es_table_insert(table, i, 0));
}

static void measure_set(es_table table)
{
    set_fill(table);
    measure_each("set_each", table);
    while (repeats("set_increment", size))
        for (long i = 0; i < size; i++)
            es_must(es_table_increment(table, shuffled(i), 1, NULL));
    while (repeats("set_expire", size)) {
        set_fill(table);
        CHECK(es_table_delete_matching(table, ES_ANY, 0) == size);
    }
}

static void build_user(es_builder *builder, long i)
{
    es_build(builder, ES_TUPLE(user, i));
}

static void measure_large_value(es_table table)
{
    int64_t field;
    es_term whole;
    es_must(es_table_insert(table, user, ES_TUPLE(0, list_of(size, build_user))));
    while (repeats("large_lookup", size))
        CHECK(es_table_lookup(table, user, &whole));
    while (repeats("large_field_read", 1))
        CHECK(es_table_lookup(table, user, ES_TUPLE(&field, ES_ANY)));
    while (repeats("large_field_increment", 1))
        es_must(es_table_increment_field(table, user, 0, 1, NULL));
    while (repeats("large_field_update", 1))
        es_must(es_table_update_field(table, user, 0, 7));
}

static void incrementer(void)
{
    for (long i = 0; i < increments; i++)
        es_must(es_table_increment(counters, i % size, 1, NULL));
}

static void measure_two_cores(void)
{
    counters = table_of(ES_TABLE_SET);
    increments = per_row_ms(5000);
    set_fill(counters);
    while (repeats("two_cores", CORES * increments))
        es_par {
            for (int i = 0; i < CORES; i++)
                es_branch(incrementer);
        }
}

ES_MAIN(args)
{
    timing_init(args.count, args.values);
    if (wants("ordered"))
        measure_ordered(table_of(ES_TABLE_ORDERED_SET));
    measure_bag(table_of(ES_TABLE_BAG));
    if (wants("set"))
        measure_set(table_of(ES_TABLE_SET));
    if (wants("large"))
        measure_large_value(table_of(ES_TABLE_SET));
    if (wants("two_cores"))
        measure_two_cores();
}
