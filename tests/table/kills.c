/* kills.c - processes on several cores use tables while they, and the owners, are killed. */
#include "support.h"

ES_ATOMS(set, ordered_set, bag, passing, working, table_transfer);

enum { KEYS = 600, USERS = 4 };

static const es_atom *const names[] = {&set, &ordered_set, &bag};
static es_pid tester;
static _Atomic(unsigned) next_seed;

/* Each value is {N, Bytes}: N bytes of the value N. */
static void expect_whole(es_term value)
{
    size_t size = 0;
    es_bin bytes = {0};
    if (!EXPECT(es_match(value, ES_TUPLE(&size, &bytes))))
        return;
    if (EXPECT_COMPARE(bytes.size, ==, size))
        EXPECT_COMPARE(bytes.data[size - 1], ==, size);
}

static void use_once(es_atom table, unsigned *seed)
{
    const int number = rand_r(seed) % KEYS, size = 1 + rand_r(seed) % 100, choice = rand_r(seed) % 8;
    const es_term key = number % 2 ? es_lend(number) : es_lend(ES_TUPLE(number));
    uint8_t bytes[100];
    es_term value;
    bool is_found = false;
    memset(bytes, size, sizeof bytes);
    if (choice < 2)
        put(table, key, ES_TUPLE(size, es_bytes(bytes, (size_t)size)));
    else if (choice == 2)
        es_table_delete(table, key);
    else if (choice == 3)
        is_found = es_table_take(table, key, &value);
    else if (choice == 4)
        is_found = es_table_next(table, key, ES_ANY, &value);
    else
        is_found = es_table_lookup(table, key, &value);
    if (is_found)
        expect_whole(value);
    if (rand_r(seed) % 200 == 0)
        es_table_delete_matching(table, ES_ANY, ES_TUPLE(size, ES_ANY));
    if (rand_r(seed) % 200 == 0) {
        const es_term all = es_table_select(table, ES_TUPLE(ES_ANY), ES_ANY);
        for (es_term rest = all; es_match(rest, ES_CONS(ES_TUPLE(ES_ANY, &value), &rest));)
            expect_whole(value);
        es_drop(all);
    }
    if (rand_r(seed) % 5000 == 0)
        es_table_clear(table);
}

static void uses_all(void)
{
    unsigned seed = next_seed++;
    for (unsigned i = 0;; i++) {
        use_once(*names[i % 3], &seed);
        if (i == 100)
            es_send(tester, ES_TUPLE(working, es_self()));
        if (i % 64 == 0)
            es_yield();
    }
}

TABLE_STORY(tables_stay_whole_while_users_and_owners_are_killed, play)
{
    es_pid users[USERS];
    tester = es_self();
    next_seed = 1;
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++)
        new_table(.name = *names[kind], .kind = kind, .access = ES_TABLE_PUBLIC, .heir = es_self());
    for (int i = 0; i < USERS; i++)
        users[i] = es_spawn(uses_all);
    for (long i = 0; i < rounds(10000) && EXPECT(got(ES_TUPLE(working, users[i % USERS]))); i++) {
        const es_pid victim = users[i % USERS];
        const es_ref monitor = es_monitor(victim);
        EXPECT_INT(es_table_give_away(*names[i % 3], victim), ES_OK);
        es_send_exit(victim, es_am_kill);
        EXPECT_DOWN(monitor, "killed");
        EXPECT(got(ES_TUPLE(table_transfer, *names[i % 3], victim)));
        users[i % USERS] = es_spawn(uses_all);
    }
    for (int i = 0; i < USERS; i++)
        kill_and_wait(users[i]);
    for (int i = 0; i < 3; i++) {
        es_term key, value;
        es_table_each(*names[i], &key, &value) {
            expect_whole(value);
            EXPECT(es_table_take(*names[i], key, value));
        }
        EXPECT_INT(es_table_size(*names[i]), 0);
        es_table_free(*names[i]);
    }
    EXPECT_INT(info_of(es_self()).table_bytes, 0);
}

static void uses_the_passing_table(void)
{
    unsigned seed = next_seed++;
    es_send(tester, working);
    for (;;)
        use_once(passing, &seed);
}

TABLE_STORY(a_table_that_ends_under_its_users_ends_them_with_badarg, play_real)
{
    tester = es_self();
    for (long i = 0; i < rounds(5000); i++) {
        es_ref monitor;
        const es_pid heir = es_spawn(waits), owner = es_spawn(waits);
        new_table(.name = passing, .kind = (es_table_kind)(i % 3), .access = ES_TABLE_PUBLIC, .heir = heir);
        EXPECT_INT(es_table_give_away(passing, owner), ES_OK);
        es_spawn_monitor(&monitor, uses_the_passing_table);
        EXPECT(got(working));
        es_send_exit(owner, es_am_kill);
        es_send_exit(heir, es_am_kill);
        es_table_free(new_table(.kind = ES_TABLE_SET)); /* may use the same struct */
        EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY)));
    }
}

static es_err swap_once(void)
{
    int64_t seen = 0;
    EXPECT(es_table_lookup(set, "swapped", &seen));
    return es_table_replace(set, "swapped", seen, seen + 1);
}

static void competes(void)
{
    for (long i = 0; i < rounds(500000); i++) {
        EXPECT_INT(es_table_increment_field(set, "fields", 0, 1, NULL), ES_OK);
        EXPECT_INT(es_table_update_field(set, "fields", 1, "new"), ES_OK);
        EXPECT_INT(es_table_increment(set, "big", 1, NULL), ES_OK);
        const bool is_new = es_table_insert_new(set, i, "mine") == ES_OK;
        EXPECT_INT(es_table_increment(set, "new", is_new, NULL), ES_OK);
        const bool is_taken = es_table_take(ordered_set, i, ES_ANY);
        EXPECT_INT(es_table_increment(set, "taken", is_taken, NULL), ES_OK);
        REPEAT_UNTIL(swap_once() == ES_OK, continue);
    }
    es_send(tester, working);
}

TABLE_STORY(no_update_is_lost_and_one_process_wins_each_key, play_real)
{
    const long count = rounds(500000);
    tester = es_self();
    put(new_table(.name = set, .access = ES_TABLE_PUBLIC), "swapped", 0);
    put(set, "fields", ES_TUPLE(0, 0));
    put(set, "big", ESI_SMALL_MAX - count);
    new_table(.name = ordered_set, .kind = ES_TABLE_ORDERED_SET, .access = ES_TABLE_PUBLIC);
    for (long i = 0; i < count; i++)
        put(ordered_set, i, "prize");
    for (int i = 0; i < USERS; i++)
        es_spawn_link(competes);
    for (int i = 0; i < USERS; i++)
        EXPECT(got_within(working, patience_ms() + 3 * count)); /* 3 ms for each round */
    EXPECT_EQUAL(es_table_get(set, "big"), ESI_SMALL_MAX + (USERS - 1) * count);
    EXPECT_EQUAL(es_table_get(set, "swapped"), USERS * count);
    EXPECT_EQUAL(es_table_get(set, "fields"), ES_TUPLE(USERS * count, "new"));
    EXPECT_EQUAL(es_table_get(set, "new"), count);
    EXPECT_EQUAL(es_table_get(set, "taken"), count);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 0);
    return run_all_tests(NULL, NULL);
}
