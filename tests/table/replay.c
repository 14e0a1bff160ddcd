/* replay.c - applies the COUNT operations in a FILE of record.escript to tables, and compares the results. */
#include <engset.h>
#include <stdlib.h>

ES_ATOMS(set, ordered_set, bag, insert, insert_new, lookup, member, delete_, take, delete_object, replace,
         size, clear, each, next, previous, first, last, range, increment);

static es_term entries_in_any_order(es_table table)
{
    es_term key, value;
    int count = 0;
    es_builder *map = es_builder_new();
    es_build_map(map);
    es_table_each(table, &key, &value) {
        es_build(map, ES_TUPLE(key, value));
        es_build(map, true);
        count++;
    }
    es_build_end(map);
    return es_keep(ES_TUPLE(count, es_builder_finish(map)));
}

static es_term apply_for_list(es_term operation, es_table table, es_term key, es_term other)
{
    es_term k, v;
    es_builder *list = es_builder_new();
    es_build_list(list);
    if (es_is(operation, lookup))
        es_table_values(table, key, &v)
            es_build(list, v);
    if (es_is(operation, each))
        es_table_each(table, &k, &v)
            es_build(list, ES_TUPLE(k, v));
    if (es_is(operation, range))
        es_table_range(table, key, other, &k, &v)
            es_build(list, ES_TUPLE(k, v));
    while (es_is(operation, take) && es_table_take(table, key, &v))
        es_build(list, v);
    if ((es_is(operation, next) && es_table_next(table, key, &k, &v)) ||
        (es_is(operation, first) && es_table_next(table, ES_ANY, &k, &v)) ||
        (es_is(operation, previous) && es_table_previous(table, key, &k, &v)) ||
        (es_is(operation, last) && es_table_previous(table, ES_ANY, &k, &v)))
        es_build(list, ES_TUPLE(k, v));
    es_build_end(list);
    return es_builder_finish(list);
}

static es_term apply(es_term operation, es_table table, es_term key, es_term other)
{
    int64_t number;
    if (es_is(operation, insert))
        return es_keep((bool)(es_table_insert(table, key, other) == ES_OK));
    if (es_is(operation, insert_new))
        return es_keep((bool)(es_table_insert_new(table, key, other) == ES_OK));
    if (es_is(operation, replace))
        return es_keep((bool)(es_table_replace(table, key, other, ES_TUPLE(other)) == ES_OK));
    if (es_is(operation, member))
        return es_keep(ES_TUPLE(es_table_lookup(table, key, ES_ANY),
                                es_table_lookup(table, key, &other) ? other : es_nil()));
    if (es_is(operation, delete_))
        return es_keep(es_table_delete(table, key));
    if (es_is(operation, delete_object))
        return es_keep(es_table_take(table, key, other));
    if (es_is(operation, size))
        return es_keep(es_table_size(table));
    if (es_is(operation, each) && !es_is(table, ordered_set))
        return entries_in_any_order(table);
    if (es_is(operation, clear)) {
        es_table_clear(table);
        return es_keep(true);
    }
    if (es_is(operation, increment) && es_get_int64(other, &number)) {
        const es_err error = es_table_increment(table, key, number, &number);
        return error == ES_OK ? es_keep(number) : es_keep(error == ES_ERANGE ? range : es_am_badarg);
    }
    return apply_for_list(operation, table, key, other);
}

static void replay(void *argument)
{
    char **arguments = argument;
    static uint8_t bytes[64 << 20];
    FILE *file = fopen(arguments[2], "rb");
    if (!file || es_table_new(&(es_table_options){.name = set}, NULL) ||
        es_table_new(&(es_table_options){.name = ordered_set, .kind = ES_TABLE_ORDERED_SET}, NULL) ||
        es_table_new(&(es_table_options){.name = bag, .kind = ES_TABLE_BAG}, NULL))
        es_exit("cannot start");
    const size_t end = fread(bytes, 1, sizeof bytes, file), count = strtoul(arguments[1], NULL, 10);
    fclose(file);
    for (size_t i = 0, at = 0; i < count; i++) {
        es_term step, operation, table, key, other, expected;
        const int64_t used = es_binary_to_term(bytes + at, end - at, ES_NEW_ATOMS, &step);
        if (used < 0 || !es_match(step, ES_TUPLE(&operation, &table, &key, &other, &expected)))
            es_exit(ES_TUPLE("cannot read operation", i));
        const es_term result = apply(operation, table, key, other);
        if (!es_equal(result, expected)) {
            es_fprint(stdout, es_lend(ES_TUPLE(step, "here", result)));
            es_exit(ES_TUPLE("another result in operation", i));
        }
        es_drop(result);
        es_drop(step);
        at += (size_t)used;
    }
    printf("%zu operations have the results of ETS\n", count);
}

int main(int argc, char **argv)
{
    return argc == 3 ? es_run(replay, argv, NULL) : 2;
}
