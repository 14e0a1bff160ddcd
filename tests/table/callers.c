/* callers.c - what calls of a table leave behind, and callers that meet at one key. */
#include "support.h"

ES_ATOMS(stock);

static es_table table;

/* ---- leftovers; no key or value fits a word, so each has memory ---- */

static void writes_in_vain(void)
{
    EXPECT_INT(es_table_insert_new(table, "row", "other"), ES_EEXIST);
    EXPECT_INT(es_table_replace(table, "row", "other", "third"), ES_ENOTFOUND);
    EXPECT_INT(es_table_replace(table, "none", "other", "third"), ES_ENOTFOUND);
    EXPECT_INT(es_table_increment(table, "row", 1, NULL), ES_EINVAL);
    EXPECT_INT(es_table_increment_field(table, "row", 0, 1, NULL), ES_ERANGE);
    EXPECT_INT(es_table_update_field(table, "row", 2, "other"), ES_EINVAL);
    EXPECT_INT(es_table_update_field(table, "none", 0, "other"), ES_ENOTFOUND);
}

static void writes_and_reads(void)
{
    es_bin text;
    put(table, "row", ES_TUPLE(INT64_MAX, "text"));
    put(table, "taken", "text");
    EXPECT(!es_table_take(table, "row", ES_TUPLE(0, &text)));
    EXPECT(es_table_take(table, "taken", &text));
    EXPECT(!es_table_lookup(table, "row", &text));
    es_table_each(table, &text, ES_ANY)
        break;
}

static void counts_in_big_integers(void)
{
    EXPECT_INT(es_table_increment(table, "big", INT64_MAX, NULL), ES_OK);
    EXPECT_INT(es_table_increment(table, "big", -INT64_MAX, NULL), ES_OK);
}

static void inserts(void)
{
    put(table, "row", "other");
}

static void is_refused(void)
{
    const es_table_options taken = {.name = stock, .heir = es_self()};
    EXPECT_INT(es_table_new(&taken, NULL), ES_ETAKEN);
    EXPECT_INT(es_table_set_heir(table, dead_pid()), ES_OK);
    EXPECT_INT(es_table_give_away(table, dead_pid()), ES_ENOPROC);
    EXPECT_INT(es_table_give_away(table, es_self()), ES_EINVAL);
    EXPECT_END("{badarg,table_insert}", inserts);
}

TABLE_STORY(calls_leave_nothing_while_the_table_lives, play_in_two_worlds)
{
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        table = new_table(.name = stock, .kind = kind);
        EXPECT_LEAVES_NOTHING(writes_and_reads);
        EXPECT_LEAVES_NOTHING(is_refused);
        if (kind != ES_TABLE_BAG) {
            EXPECT_LEAVES_NOTHING(writes_in_vain);
            EXPECT_LEAVES_NOTHING(counts_in_big_integers);
        }
        es_table_free(table);
    }
}

/* ---- callers that meet ---- */

enum { CALLERS = 3, TURN_REDUCTIONS_MAX = 4 };

static int64_t (*race_call)(void);
static _Atomic(int64_t) race_sum;
static es_term key;

/* A turn may end inside a call, wherever that holds no lock. A short turn ends at one of those points. */
static void race_main(es_term reductions)
{
    int budget = 0;
    EXPECT(es_match(reductions, &budget));
    esi_enter()->budget = budget;
    esi_leave();
    race_sum += race_call();
}

/* Returns the sum of the callers' results. */
static int64_t race(int64_t (*call)(void), int reductions)
{
    es_ref monitors[CALLERS];
    race_call = call;
    race_sum = 0;
    for (int i = 0; i < CALLERS; i++)
        es_spawn_monitor(&monitors[i], race_main, reductions);
    for (int i = 0; i < CALLERS; i++)
        EXPECT_DOWN(monitors[i], "normal");
    return race_sum;
}

static int64_t increments(void)
{
    int64_t sum = 0;
    EXPECT_INT(es_table_increment(table, key, 1, &sum), ES_OK);
    return sum;
}

static int64_t takes(void)
{
    int64_t value = 0;
    return es_table_take(table, key, &value) ? value : 0;
}

static int64_t claims(void)
{
    return es_table_insert_new(table, key, "first") == ES_OK;
}

static int64_t replaces(void)
{
    return es_table_replace(table, key, "first", ES_TUPLE(0)) == ES_OK;
}

static int64_t increments_a_field(void)
{
    int64_t sum = 0;
    EXPECT_INT(es_table_increment_field(table, key, 0, 1, &sum), ES_OK);
    return sum;
}

static int64_t deletes(void)
{
    return es_table_delete_matching(table, key, ES_ANY);
}

static void races_at(es_term new_key)
{
    key = new_key;
    for (int reductions = 1; reductions <= TURN_REDUCTIONS_MAX; reductions++) {
        EXPECT_INT(race(increments, reductions), 1 + 2 + 3);
        EXPECT_INT(race(takes, reductions), CALLERS);
        EXPECT_INT(race(claims, reductions), 1);
        EXPECT_INT(race(replaces, reductions), 1);
        EXPECT_INT(race(increments_a_field, reductions), 1 + 2 + 3);
        EXPECT_INT(race(deletes, reductions), 1);
    }
}

TABLE_STORY(callers_that_meet_at_a_new_key_act_one_after_the_other, play)
{
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_ORDERED_SET; kind++) {
        table = new_table(.kind = kind, .access = ES_TABLE_PUBLIC);
        races_at(es_keep(1));
        races_at(es_keep(ES_TUPLE(stock, "apple")));
    }
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1);
    return run_all_tests(NULL, NULL);
}
