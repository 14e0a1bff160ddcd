/* loans.c - how long the copy that a lookup lends lives, and for whom it counts. */
#include <engset/binary.h>
#include "support.h"
#include "proc/process/charge.h"
#include "table/loan.h"
#include "table/projection.h"

static int64_t lent_bytes(void)
{
    const int64_t bytes = esi_charged_bytes(esi_enter()->id, ESI_CHARGE_LOANS);
    esi_leave();
    return bytes;
}

/* A long binary lives as long as the copy that refers to it. */
TABLE_STORY(the_next_call_that_lends_frees_the_loan_whatever_it_finds, play_in_two_worlds)
{
    static const char text[1000] = "text";
    enum { WORD, SHORT, MISSING, ANY, TAKE, NEXT, CALLS };
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        put(table, WORD, 0);
        put(table, SHORT, ES_TUPLE(0));
        for (int call = 0; call < CALLS; call++) {
            const int64_t before = esi_shared_live();
            es_term lent = es_none();
            put(table, go, es_bytes(text, sizeof text));
            EXPECT(es_table_take(table, go, &lent));
            es_drop(es_table_get(table, SHORT));
            es_drop(es_table_select(table, ES_ANY, ES_ANY));
            EXPECT_EQUAL(lent, es_bytes(text, sizeof text));
            EXPECT_COMPARE(lent_bytes(), >, (int64_t)sizeof text);
            EXPECT_COMPARE(lent_bytes(), <, 2 * (int64_t)sizeof text);
            if (call == NEXT)
                es_table_next(table, lent, ES_ANY, lent);
            else if (call == TAKE)
                es_table_take(table, lent, lent);
            else
                es_table_lookup(table, call, call == ANY ? ES_ANY : ES_T(&lent));
            EXPECT_COMPARE(lent_bytes(), <, (int64_t)sizeof text);
            EXPECT_INT(esi_shared_live(), before);
        }
    }
}

TABLE_STORY(values_of_each_size_around_the_short_buffer_are_lent_whole, play_in_two_worlds)
{
    const es_table table = new_table(.kind = ES_TABLE_SET);
    es_term value = es_nil(), lent = es_none();
    for (int i = 0; i < ESI_LOAN_SHORT_WORDS; i++) {
        value = es_keep(ES_CONS(i, value));
        put(table, 1, value);
        put(table, value, ES_TUPLE(value, 0));
        EXPECT(es_table_lookup(table, 1, &lent));
        EXPECT(es_table_lookup(table, lent, ES_TUPLE(lent, 0)));
    }
}

/* Each way to read the key 1 decides as es_match() on the whole value, and copies little of it. */
static void expect_small_copies(es_table table, es_term value, es_literal pattern, es_term *variable)
{
    enum { LOOKUP, NEXT, EACH, VALUES, WAYS };
    *variable = es_nil();
    const bool matches = es_match(value, pattern);
    const es_term expected = *variable;
    for (int way = 0; way < WAYS; way++) {
        const int64_t before = own_bytes();
        int found = 0;
        *variable = es_nil();
#define CHECK_COPY()                                               \
    do {                                                           \
        found++;                                                   \
        EXPECT_EQUAL(*variable, expected);                         \
        EXPECT_COMPARE(own_bytes() - before, <, LARGE_BYTES / 10); \
    } while (0)
        if (way == LOOKUP && es_table_lookup(table, 1, pattern))
            CHECK_COPY();
        if (way == NEXT && es_table_next(table, ES_ANY, 1, pattern))
            CHECK_COPY();
        if (way == EACH)
            es_table_each(table, ES_ANY, pattern)
                CHECK_COPY();
        if (way == VALUES)
            es_table_values(table, 1, pattern)
                CHECK_COPY();
        EXPECT_INT(found, matches);
        EXPECT_COMPARE(lent_bytes(), <, LARGE_BYTES / 10);
    }
}

TABLE_STORY(what_a_pattern_ignores_is_not_copied, play_in_two_worlds)
{
    static const char text[1000] = "text";
    const es_term large = large_list();
    const es_term map = es_keep(
        ES_MAP(1, large, 1.0, "float", go, ES_TUPLE(2.5, large), "text", es_bytes(text, sizeof text)));
    const es_term value = es_keep(ES_TUPLE(ES_TUPLE("name", large), map, large));
    es_term x;
    const es_literal patterns[] = {
        ES_TUPLE(ES_ANY, ES_ANY, ES_ANY),
        ES_TUPLE(ES_TUPLE(&x, ES_ANY), ES_ANY, ES_ANY),
        ES_TUPLE(ES_TUPLE(ES_BINARY("na", ES_REST(ES_ANY)), ES_ANY), ES_MAP(1.0, &x), ES_ANY),
        ES_TUPLE(ES_ANY, ES_MAP("text", &x, go, ES_TUPLE(2.5, ES_ANY), 1, ES_ANY), ES_ANY),
        ES_TUPLE(ES_ANY, ES_ANY, ES_CONS(0, ES_CONS(&x, ES_ANY))),
        /* These do not match. */
        ES_TUPLE(&x, ES_ANY),
        ES_CONS(&x, ES_ANY),
        ES_MAP(1, &x),
        ES_TUPLE(ES_TUPLE("other", ES_ANY), ES_ANY, ES_ANY),
        ES_TUPLE(ES_MAP(1, &x), ES_ANY, ES_ANY),
        ES_TUPLE(ES_ANY, ES_MAP(2, ES_ANY), ES_ANY),
        ES_TUPLE(ES_ANY, ES_MAP(go, ES_TUPLE(2, ES_ANY)), ES_ANY),
        ES_TUPLE(ES_ANY, ES_ANY, ES_CONS(1, ES_ANY)),
    };
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        put(table, 1, value);
        for (size_t i = 0; i < sizeof patterns / sizeof *patterns; i++)
            expect_small_copies(table, value, patterns[i], &x);
        EXPECT(es_table_lookup(table, 1, ES_TUPLE(ES_ANY, ES_ANY, &x)));
        EXPECT_EQUAL(x, large);
        EXPECT(es_table_take(table, 1, ES_TUPLE(ES_TUPLE(&x, ES_ANY), ES_ANY, ES_ANY)));
        EXPECT_EQUAL(x, "name");
        EXPECT_INT(es_table_size(table), 0);
    }
}

TABLE_STORY(a_pattern_that_exceeds_a_projection_still_binds, play_in_two_worlds)
{
    enum { COUNT = ESI_PROJECTION_WORDS };
    const es_table table = new_table(.kind = ES_TABLE_SET);
    uint64_t cells[2 * COUNT], *at = cells;
    int last = 0;
    es_term pattern = es_lend(ES_CONS(&last, ES_ANY));
    put(table, 1, large_list());
    for (int i = 1; i <= COUNT; i++) {
        pattern = esi_put_cons(&at, es_lend(ES_ANY), pattern);
        EXPECT(es_table_lookup(table, 1, pattern));
        EXPECT_INT(last, i);
    }
}

TABLE_STORY(a_long_value_outlives_its_entry, play_in_two_worlds)
{
    static const char text[1000] = "text";
    const es_term large = large_list();
    const es_term keys[] = {es_keep(ES_TUPLE("key")), es_keep(es_bytes(text, sizeof text))};
    const es_term values[] = {large, es_keep(ES_TUPLE(2.5, large, "short")),
                              es_keep(ES_TUPLE(large, keys[1]))};
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        for (int i = 0; i < 6; i++) {
            const es_term key = keys[i % 2], value = values[i / 2];
            es_term lent = es_none();
            put(table, key, value);
            const es_term kept = es_table_get(table, key);
            EXPECT(es_table_lookup(table, key, &lent));
            es_table_clear(table);
            put(table, key, ES_CONS(go, value)); /* it may get the memory */
            EXPECT(es_equal(kept, value));
            EXPECT(es_equal(lent, value));
            es_drop(kept);
            es_table_clear(table);
        }
    }
}

TABLE_STORY(a_bound_part_of_each_size_outlives_its_entry, play_in_two_worlds)
{
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        const es_table table = new_table(.kind = kind);
        char text[8 * ESI_LOAN_SHORT_WORDS], other[sizeof text];
        memset(text, 'a', sizeof text);
        memset(other, 'b', sizeof other);
        for (size_t size = 8; size <= sizeof text; size += 8) {
            es_term lent = es_none();
            put(table, 1, ES_TUPLE(es_bytes(text, size), es_bytes(text, 8), 0));
            EXPECT(es_table_lookup(table, 1, ES_TUPLE(&lent, "aaaaaaaa", ES_ANY)));
            es_table_delete(table, 1);
            put(table, 1, ES_TUPLE(es_bytes(other, size), es_bytes(other, 8), 0)); /* it may get the memory */
            EXPECT_EQUAL(lent, es_bytes(text, size));
            EXPECT(!es_table_lookup(table, 1, ES_TUPLE(lent, ES_ANY, ES_ANY)));
            es_table_delete(table, 1);
        }
    }
}

static void borrows(es_term table)
{
    es_term value;
    for (int i = 0; i < 3; i++)
        EXPECT(es_table_lookup(table, 1, &value));
}

static void borrows_and_stores(es_term table)
{
    es_term value = es_nil();
    EXPECT(es_table_lookup(table, 1, &value));
    put(new_table(.kind = ES_TABLE_SET), 1, value);
    waits();
}

TABLE_STORY(one_loan_counts_for_the_limit, play)
{
    const es_table table = new_table(.kind = ES_TABLE_SET);
    put(table, 1, large_list());
    EXPECT_DOWN(spawn_limited(LARGE_BYTES / 2, borrows, table), "killed");
    EXPECT_DOWN(spawn_limited(LARGE_BYTES * 3 / 2, borrows, table), "normal");
    EXPECT_DOWN(spawn_limited(LARGE_BYTES * 3 / 2, borrows_and_stores, table), "killed");
}

int main(void)
{
    setenv("ES_LOG_LEVEL", "error", 0);
    setenv("ES_REPORTS", "0", 0);
    return run_all_tests(NULL, NULL);
}
