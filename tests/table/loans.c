/* loans.c - how long the copy that a lookup lends lives, and for whom it counts. */
#include "support.h"
#include "proc/process/charge.h"
#include "table/loan.h"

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
