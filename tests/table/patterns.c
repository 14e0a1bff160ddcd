/* patterns.c - select, count and delete by patterns: their results, and the work that they take. */
#include <engset/binary.h>
#include <math.h>
#include "support.h"
#include "table/traversal.h"
#include "without_watchdog.h"

/* The keys are {User, Row}, with ten rows for each user. */
static es_table table_of_rows(es_table_kind kind, int count)
{
    const es_table table = new_table(.kind = kind, .access = ES_TABLE_PUBLIC);
    for (int i = 0; i < count; i++)
        put(table, ES_TUPLE(i / 10, i % 10), i);
    return table;
}

static int count_by_loop(es_table table, es_literal key, es_literal value)
{
    int count = 0;
    es_table_each(table, key, value)
        count++;
    return count;
}

static void expect_as_es_match(es_table table, es_term terms, es_literal pattern)
{
    int expected = 0, backwards = 0;
    for (size_t i = 0; i < es_tuple_size(terms); i++)
        expected += es_match(es_tuple_get(terms, i), pattern);
    EXPECT_INT(es_table_count(table, pattern, ES_ANY), expected);
    EXPECT_INT(es_table_count(table, ES_ANY, pattern), expected);
    EXPECT_INT(count_by_loop(table, pattern, pattern), expected);
    if (described(table).kind != ES_TABLE_ORDERED_SET)
        return;
    for (es_term at = es_lend(ES_ANY); es_table_previous(table, at, pattern, &at);)
        backwards++;
    EXPECT_INT(backwards, expected);
}

TABLE_STORY(each_kind_of_pattern_finds_what_es_match_finds, play_in_two_worlds)
{
    uint8_t n;
    double real;
    es_bin bytes;
    es_ref ref;
    es_term deep = es_nil();
    for (int i = 0; i < 66; i++) /* deeper than a pattern can be */
        deep = es_keep(ES_TUPLE(deep));
    const es_term terms = es_keep(ES_TUPLE(
        1, 300, 2.5, go, es_make_ref(), "", "a", "ab", "abc", "ac", "b", deep, ES_TUPLE(1, "a"),
        ES_TUPLE(1.0, "ab"), ES_TUPLE(1, "b"), ES_TUPLE(2, "ab"), ES_TUPLE(1, 2, 3), ES_NIL, ES_LIST(1),
        ES_LIST(1, 2), ES_CONS(1, 2), ES_LIST(2, 2), ES_MAP(1, 2), ES_MAP(0, 0, 1, 2), ES_MAP(1, go)));
    const es_literal patterns[] = {ES_T(&n),
                                   ES_T(&real),
                                   ES_T(&bytes),
                                   ES_T(&ref),
                                   ES_T(1.0),
                                   ES_T("ab"),
                                   ES_T(deep),
                                   ES_TUPLE(1, es_none()),
                                   ES_T(INFINITY),
                                   ES_TUPLE(1, &bytes),
                                   ES_TUPLE(ES_ANY, "ab"),
                                   ES_CONS(1, ES_ANY),
                                   ES_LIST(&n, 2),
                                   ES_MAP(1, 2),
                                   ES_MAP(1, &n),
                                   ES_BINARY("a", "b"),
                                   ES_BINARY("ab", ES_REST(&bytes)),
                                   ES_BINARY("a", ES_UINT(4, 6), ES_UINT(4, &n)),
                                   ES_TUPLE(&n, ES_BINARY(ES_BYTES(&n, ES_ANY))),
                                   ES_TUPLE(1, ES_BINARY("b", ES_REST(ES_ANY)))};
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        for (size_t i = 0; i < es_tuple_size(terms); i++)
            put(table, es_tuple_get(terms, i), es_tuple_get(terms, i));
        for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
            expect_as_es_match(table, terms, patterns[i]);
        EXPECT(!es_table_lookup(table, ES_MAP(0, 0), ES_MAP(0, 0))); /* this key is not a pattern */
    }
}

TABLE_STORY(no_entry_is_lost_or_repeated_at_the_end_of_a_step, play_in_two_worlds)
{
    const int counts[] = {1, ESI_STEP_MATCHES, ESI_STEP_MATCHES + 1, ESI_STEP_WORK, ESI_STEP_WORK + 1, 8000};
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
            const int count = counts[i];
            const es_table table = table_of_rows(kind, count);
            const int64_t before = own_bytes();
            const es_term all = es_table_select(table, ES_ANY, ES_ANY);
            es_term entry, rest = all;
            EXPECT_INT(es_list_length(all), count);
            for (es_term key = es_lend(ES_ANY), value; es_table_next(table, key, &key, &value);) {
                EXPECT(es_match(rest, ES_CONS(&entry, &rest)));
                EXPECT_EQUAL(entry, ES_TUPLE(key, value));
            }
            es_drop(all);
            EXPECT_INT(count_by_loop(table, ES_ANY, ES_T(count - 1)), 1);
            if (kind == ES_TABLE_ORDERED_SET)
                EXPECT(es_table_previous(table, ES_ANY, ES_ANY, 0));
            EXPECT(!es_table_next(table, ES_ANY, ES_ANY, go));
            EXPECT_INT(es_table_delete_matching(table, ES_TUPLE(ES_ANY, 9), ES_ANY), count / 10);
            EXPECT_INT(es_table_delete_matching(table, ES_ANY, ES_ANY), count - count / 10);
            EXPECT_INT(described(table).memory_bytes, sizeof(struct esi_term_table));
            EXPECT_INT(own_bytes(), before);
        }
    }
}

static int64_t reductions_now(void)
{
    es_yield();
    return info_of(es_self()).reductions;
}

TABLE_STORY(a_bound_key_front_or_value_needs_no_scan, play_in_two_worlds)
{
    enum { ROWS = 5000, USER = 250 };
    const es_table set = table_of_rows(ES_TABLE_SET, ROWS), bag = table_of_rows(ES_TABLE_BAG, ROWS);
    const es_table ordered = table_of_rows(ES_TABLE_ORDERED_SET, ROWS);
    int row = 0;
    for (int i = 0; i < ROWS; i++) {
        put(bag, go, ES_TUPLE(i));
        put(ordered, ES_LIST(i / 10, i), 0);
        put(ordered, ES_BINARY(ES_UINT(16, i / 10), ES_UINT(16, i)), 0);
    }
    const int64_t before = reductions_now();
    EXPECT_INT(count_by_loop(ordered, ES_TUPLE(USER, &row), ES_ANY), 10);
    EXPECT_INT(count_by_loop(set, ES_TUPLE(USER, 1), ES_ANY), 1);
    EXPECT_INT(es_table_count(ordered, ES_CONS(USER, ES_ANY), ES_ANY), 10);
    EXPECT_INT(es_table_count(ordered, ES_BINARY(ES_UINT(16, USER), ES_REST(ES_ANY)), ES_ANY), 10);
    EXPECT_INT(es_table_delete_matching(bag, ES_TUPLE(USER, ES_ANY), ES_ANY), 10);
    EXPECT(es_table_previous(ordered, "z", ES_TUPLE(USER, &row), ES_ANY));
    EXPECT_INT(row, 9);
    EXPECT(es_table_take(bag, go, ES_TUPLE(ROWS - 1)));
    EXPECT(!es_table_lookup(bag, go, ES_TUPLE(ROWS - 1)));
    EXPECT_COMPARE(reductions_now() - before, <, ROWS / 10);
    EXPECT_INT(es_table_count(bag, go, ES_TUPLE(&row)), ROWS - 1);
    EXPECT_COMPARE(reductions_now() - before, >, ROWS);
}

static void scans(es_term table)
{
    es_term list;
    EXPECT_INT(count_by_loop(table, ES_ANY, ES_TUPLE(&list)), 0);
    int64_t number;
    EXPECT_INT(count_by_loop(table, ES_ANY, ES_T(&number)), 0);
    EXPECT_INT(count_by_loop(table, ES_T(2), ES_T(&list)), 1);
    EXPECT(!es_table_next(table, ES_ANY, 3, &list));
    if (described(table).kind == ES_TABLE_BAG)
        EXPECT(!es_table_lookup(table, 1, &number));
    EXPECT_TERM(es_table_select(table, ES_ANY, go), "[{2,go}]");
    EXPECT_INT(es_table_count(table, ES_ANY, &list), 2);
    EXPECT(es_table_lookup(table, 1, ES_ANY));
}

static void selects_all(es_term table)
{
    es_drop(es_table_select(table, ES_ANY, ES_ANY));
}

TABLE_STORY(only_what_is_returned_is_copied, play_in_two_worlds)
{
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        put(table, 1, large_list());
        put(table, 2, go);
        EXPECT_DOWN(spawn_limited(LARGE_BYTES / 2, scans, table), "normal");
        EXPECT_DOWN(spawn_limited(LARGE_BYTES / 2, selects_all, table), "killed");
    }
}

enum { MANY = 20000 };

static void counts_rows(es_term table)
{
    es_exit(es_table_count(table, ES_TUPLE(ES_ANY, ES_ANY), ES_ANY));
}

static void deletes_all(es_term table)
{
    es_table_delete_matching(table, ES_ANY, ES_ANY);
}

TABLE_STORY(other_processes_write_between_the_steps_and_may_kill_the_caller, play_without_watchdog)
{
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = table_of_rows(kind, MANY);
        es_ref monitor;
        const es_pid counter = es_spawn_monitor(&monitor, counts_rows, table);
        int added = 0;
        REPEAT_UNTIL(!es_is_alive(counter), {
            put(table, added, 0);
            added++;
        });
        EXPECT_COMPARE(added, >, 0);
        EXPECT(got_down(monitor, counter, MANY));

        const es_pid deleter = es_spawn(deletes_all, table);
        REPEAT_UNTIL(es_table_size(table) != MANY + added, es_yield());
        kill_and_wait(deleter);
        EXPECT_COMPARE(es_table_size(table), >, 0);
        EXPECT_INT(es_table_count(table, ES_ANY, ES_ANY), es_table_size(table));
    }
}

/* Kills the select if it does not. */
static bool select_ends_within(es_table table, int turns)
{
    es_info info;
    const es_pid selecting = es_spawn(selects_all, table);
    for (int i = 0; i < turns; i++)
        es_yield();
    const bool has_ended = !es_process_info(selecting, &info);
    kill_and_wait(selecting);
    return has_ended;
}

TABLE_STORY(a_select_counts_its_binaries_and_may_be_killed_after_any_turn, play_without_watchdog)
{
    static const char text[1000];
    const es_table table = new_table(.kind = ES_TABLE_ORDERED_SET);
    for (int i = 0; i < MANY; i++)
        put(table, ES_TUPLE(i), es_bytes(text, sizeof text));
    const int64_t before = own_bytes();
    const es_term all = es_table_select(table, ES_ANY, ES_ANY);
    EXPECT_INT((own_bytes() - before) / (MANY * (int64_t)sizeof text), 1);
    es_drop(all);
    EXPECT_INT(own_bytes(), before);
    int turns = 0;
    REPEAT_UNTIL(select_ends_within(table, turns), turns++);
    EXPECT_COMPARE(turns, >=, MANY / ESI_BUDGET);
}

TABLE_STORY(a_loop_follows_a_pattern_that_its_body_changes, play_in_two_worlds)
{
    const es_table table = table_of_rows(ES_TABLE_ORDERED_SET, 100);
    int user = 0, value = 0;
    es_table_range(table, ES_ANY, ES_TUPLE(8, 0), ES_TUPLE(user, ES_ANY), &value) {
        EXPECT_INT(value, 10 * user);
        user += 2;
        es_sleep(1);
    }
    EXPECT_INT(user, 8);
}

/* The memory of a removed entry goes to the next new one, which lies at the end. */
TABLE_STORY(a_loop_goes_on_after_its_entry_is_removed_replaced_or_cleared, play_in_two_worlds)
{
    enum { REMOVE, REPLACE, CLEAR, INSERT, CHANGES, COUNT = 20, LATER = 1000 };
    for (int change = 0; change < CHANGES; change++) {
        const es_table table = new_table(.kind = ES_TABLE_ORDERED_SET);
        int key = 0, visited = 0;
        for (int i = 0; i < COUNT; i += change == INSERT ? COUNT : 1)
            put(table, i, 0);
        es_table_range(table, ES_ANY, COUNT, &key, ES_ANY) {
            EXPECT_INT(key, visited++);
            if (change == REMOVE)
                es_table_delete(table, key);
            if (change == REPLACE)
                put(table, key, 1);
            if (change == CLEAR)
                es_table_clear(table);
            for (int i = 0; i < COUNT; i++)
                put(table, LATER + COUNT * key + i, 0);
            if (change == CLEAR || change == INSERT)
                put(table, key + 1, 0);
        }
        EXPECT_INT(visited, COUNT);
    }
}

TABLE_STORY(next_skips_the_other_values_of_a_key_of_a_bag, play_in_two_worlds)
{
    const es_table table = new_table(.kind = ES_TABLE_BAG);
    int keys = 0, values = 0;
    for (int i = 0; i < 300; i++)
        put(table, ES_TUPLE(i / 3), i);
    for (es_term key = es_lend(ES_ANY); es_table_next(table, key, &key, ES_ANY); keys++)
        es_table_values(table, key, ES_ANY)
            values++;
    EXPECT_INT(keys, 100);
    EXPECT_INT(values, 300);
}

int main(void)
{
    setenv("ES_LOG_LEVEL", "error", 0);
    setenv("ES_REPORTS", "0", 0);
    return run_all_tests(NULL, NULL);
}
