/* entries.c - what the comparison with ETS leaves out: literals, patterns, loops beside changes, and growth. */
#include <engset/binary.h>
#include "support.h"
#include "table/catalog.h"
#include "term/build.h"

TABLE_STORY(a_literal_and_its_copy_are_one_key, play)
{
    static const char long_text[100] = "long";
    const es_term keys = es_lend(ES_TUPLE("", "abc", "nine bytes", es_bytes(long_text, 100),
                                          ES_MAP(2, "b", 1, "a"), ES_LIST(1.5, INT64_MAX), es_make_ref()));
    const es_term copies = es_keep(keys);
    es_table table = new_table(.kind = ES_TABLE_SET);
    for (size_t i = 0; i < es_tuple_size(keys); i++)
        put(table, es_tuple_get(keys, i), i);
    for (size_t i = 0; i < es_tuple_size(keys); i++)
        EXPECT(es_table_lookup(table, es_tuple_get(copies, i), i));
    uint8_t bytes[600];
    for (size_t size = 1; size <= sizeof bytes; size++) {
        bytes[size - 1] = (uint8_t)(size % 251);
        const es_literal segments = ES_BINARY(ES_UINT(8, 1), es_bytes(bytes + 1, size - 1));
        put(table, segments, segments);
        EXPECT(es_table_lookup(table, es_bytes(bytes, size), es_bytes(bytes, size)));
        EXPECT(es_table_take(table, segments, ES_BINARY(ES_BYTES(size, ES_ANY))));
    }
}

TABLE_STORY(a_counter_is_found_under_each_short_key_and_grows_past_a_word, play)
{
    static const char text[] = "abcdefghijklmnopqrstuvwxyz";
    es_table table = new_table(.kind = ES_TABLE_SET);
    for (size_t size = 0; size < sizeof text; size++) {
        const es_term key = es_keep(es_bytes(text, size));
        const int64_t amounts[] = {ESI_SMALL_MAX - 1, 1, 1, -2, INT64_MIN, INT64_MAX};
        int64_t expected = 0, sum = 0;
        for (size_t i = 0; i < sizeof amounts / sizeof *amounts; i++) {
            expected += amounts[i];
            EXPECT_INT(es_table_increment(table, es_bytes(text, size), amounts[i], &sum), ES_OK);
            EXPECT_INT(sum, expected);
            EXPECT(es_table_lookup(table, key, expected));
        }
    }
    EXPECT_INT(es_table_size(table), sizeof text);
}

/* Only keys whose digests collide reach this comparison. */
TABLE_STORY(short_keys_that_differ_in_any_byte_are_not_equal, play_real)
{
    uint8_t bytes[24] = {0};
    for (size_t size = 1; size <= sizeof bytes; size++) {
        struct esi_search search = {.bytes = es_bytes(bytes, size)};
        struct esi_entry *entry =
            esi_entry_new(0, es_lend(es_bytes(bytes, size)), esi_bits_words(8 * size), es_nil(), 0);
        EXPECT(esi_hash_has_key(entry, &search));
        for (size_t i = 0; i < size; i++) {
            bytes[i] = 1;
            EXPECT(!esi_hash_has_key(entry, &search));
            bytes[i] = 0;
        }
        esi_entry_free(entry);
    }
}

TABLE_STORY(patterns_choose_among_entries_and_take_leaves_the_others, play)
{
    es_table table = new_table(.kind = ES_TABLE_BAG);
    int n = 0, sum = 0;
    for (int i = 1; i <= 6; i++)
        put(table, "key", ES_TUPLE(i % 3, i));
    EXPECT(es_table_lookup(table, "key", ES_TUPLE(0, &n)));
    EXPECT_INT(n, 3);
    EXPECT(!es_table_take(table, "key", ES_TUPLE(7, ES_ANY)));
    EXPECT(es_table_take(table, "key", ES_TUPLE(0, &n)));
    EXPECT_INT(n, 3);
    EXPECT(es_table_next(table, ES_ANY, "key", ES_TUPLE(0, &n)));
    EXPECT_INT(n, 6);
    es_table_values(table, "key", ES_TUPLE(2, &n))
        sum += n;
    EXPECT_INT(sum, 2 + 5);
    EXPECT_INT(es_table_size(table), 5);
    EXPECT_TERM(es_table_get(table, "key"), "{1,1}");
    EXPECT(es_is_none(es_table_get(table, "other")));
}

TABLE_STORY(a_field_changes_alone_and_its_former_memory_is_freed, play)
{
    static const char text[1000];
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_ORDERED_SET; kind++) {
        const es_table table = new_table(.kind = kind);
        int64_t sum = 0;
        put(table, 1, ES_TUPLE(5, go, "last"));
        put(table, 2, 2);
        const int64_t before = described(table).memory_bytes;
        EXPECT_INT(es_table_update_field(table, 1, 1, es_bytes(text, sizeof text)), ES_OK);
        EXPECT_COMPARE(described(table).memory_bytes, >, before + (int64_t)sizeof text);
        EXPECT_INT(es_table_update_field(table, 1, 1, 0), ES_OK);
        EXPECT_INT(es_table_increment_field(table, 1, 0, -7, &sum), ES_OK);
        EXPECT_INT(es_table_increment_field(table, 1, 0, INT64_MIN, &sum), ES_ERANGE);
        EXPECT_INT(es_table_increment_field(table, 1, 2, 1, &sum), ES_EINVAL);
        EXPECT_IN(es_last_detail(), "an integer at index 2");
        EXPECT_INT(es_table_increment_field(table, 3, 0, 1, &sum), ES_ENOTFOUND);
        EXPECT_INT(es_table_update_field(table, 1, 3, 0), ES_EINVAL);
        EXPECT_IN(es_last_detail(), "an element at index 3");
        EXPECT_INT(es_table_update_field(table, 2, 0, 0), ES_EINVAL);
        EXPECT_INT(sum, -2);
        EXPECT_EQUAL(es_table_get(table, 1), ES_TUPLE(-2, 0, "last"));
        EXPECT_INT(described(table).memory_bytes, before);
    }
}

TABLE_STORY(a_lent_term_outlives_its_entry_and_may_be_the_next_argument, play)
{
    es_table table = new_table(.kind = ES_TABLE_BAG);
    es_term lent = es_none();
    put(table, 1, "target");
    EXPECT(es_table_take(table, 1, &lent));
    for (int i = 0; i < 5; i++)
        put(table, "target", ES_TUPLE(i));
    put(table, lent, lent);
    EXPECT(es_table_take(table, lent, lent));
    EXPECT(!es_table_lookup(table, "target", "target"));

    table = new_table(.kind = ES_TABLE_SET);
    put(table, 1, "one");
    put(table, 2, "two");
    EXPECT(es_table_lookup(table, 1, &lent));
    EXPECT(!es_table_lookup(table, 2, lent));
}

TABLE_STORY(a_loop_that_is_left_early_keeps_no_memory, play)
{
    es_table table = new_table(.kind = ES_TABLE_ORDERED_SET);
    put(table, "b", "value");
    const int64_t before = info_of(es_self()).memory_bytes;
    int64_t inside = 0;
    es_table_range(table, "a", "z", ES_ANY, ES_ANY) {
        inside = info_of(es_self()).memory_bytes;
        break;
    }
    EXPECT_COMPARE(inside, >, before);
    EXPECT_INT(info_of(es_self()).memory_bytes, before);
}

TABLE_STORY(a_loop_visits_each_lasting_entry_once_while_the_table_grows_and_shrinks, play_in_two_worlds)
{
    enum { LASTING = 1000, PASSING = 15000 };
    for (es_table_kind kind = ES_TABLE_SET; kind <= ES_TABLE_BAG; kind++) {
        es_table table = new_table(.kind = kind);
        const int64_t empty_bytes = described(table).memory_bytes;
        int key, visits = 0;
        bool is_seen[LASTING] = {0};
        for (int i = 0; i < LASTING; i++)
            put(table, i, go);
        es_table_each(table, &key, go) {
            EXPECT(!is_seen[key]);
            is_seen[key] = true;
            if (key % 2)
                EXPECT(es_table_delete(table, key));
            visits++;
            for (int i = 0; visits == 300 && i < PASSING; i++)
                put(table, i / 16.0 + 0.01, i);
            for (int i = 0; visits == 700 && i < PASSING; i++)
                EXPECT(es_table_take(table, i / 16.0 + 0.01, i));
        }
        EXPECT_INT(visits, LASTING);
        for (es_term at = es_lend(ES_ANY); es_table_next(table, at, &at, ES_ANY);)
            es_table_delete(table, at);
        EXPECT_INT(es_table_size(table), 0);
        EXPECT_INT(described(table).memory_bytes, empty_bytes);
    }
}

static const struct esi_shard *shards_of(es_table table)
{
    uint64_t id;
    return esi_catalog_find(table, &id)->shards;
}

/* Keys that crowd one shard of a table are what an outsider would compute if it knew the hash. */
TABLE_STORY(keys_that_collide_in_one_table_spread_in_another, play_in_two_worlds)
{
    enum { KEYS = 200 };
    for (int is_boxed = 0; is_boxed < 2; is_boxed++) {
        es_table known = new_table(.kind = ES_TABLE_SET), other = new_table(.kind = ES_TABLE_SET);
        for (int64_t i = 0, found = 0; found < KEYS; i++) {
            const es_term key = is_boxed ? es_lend(es_bytes(&i, sizeof i)) : es_lend(i << 40);
            put(known, key, 0);
            if (shards_of(known)[0].contents.size > found)
                put(other, key, found++);
        }
        for (int i = 0; i < ESI_SHARDS; i++)
            EXPECT_COMPARE(shards_of(other)[i].contents.size, <, KEYS / 8);
    }
}

TABLE_STORY(a_set_grows_in_small_steps, play_in_two_worlds)
{
    es_table table = new_table(.kind = ES_TABLE_SET);
    int64_t before = info_of(es_self()).table_bytes;
    for (int i = 0; i < 100000; i++) {
        put(table, i, i);
        const int64_t now = info_of(es_self()).table_bytes;
        EXPECT_COMPARE(now - before, <, 8192);
        before = now;
    }
    EXPECT_COMPARE(before, >, 100000 * 16);
    EXPECT_COMPARE(before, <, 100000 * 48);
}

static int balanced_height(const struct esi_avl_node *node)
{
    if (!node)
        return 0;
    const int lesser = balanced_height(node->child[0]), greater = balanced_height(node->child[1]);
    EXPECT_COMPARE(abs(lesser - greater), <=, 1);
    return 1 + (lesser > greater ? lesser : greater);
}

TABLE_STORY(a_tree_stays_balanced, play_in_two_worlds)
{
    es_table table = new_table(.kind = ES_TABLE_ORDERED_SET);
    for (int i = 0; i < 2000; i++) {
        put(table, i % 300, 0);
        es_table_delete(table, i * i % 307);
        balanced_height(shards_of(table)->contents.tree.by_key);
    }
}

static uint64_t order_digest;

static void digests_the_order(void)
{
    es_table table = new_table(.kind = ES_TABLE_SET);
    uint64_t key;
    for (int i = 0; i < 50; i++)
        put(table, i, i);
    order_digest = table.w;
    es_table_each(table, &key, ES_ANY)
        order_digest = order_digest * 53 + key;
}

CASE(the_seed_of_a_world_decides_the_order_of_a_set, 1, "")
{
    story_trace(digests_the_order, 1);
    const uint64_t first = order_digest;
    story_trace(digests_the_order, 2);
    assert_int_not_equal(order_digest, first);
    story_trace(digests_the_order, 1);
    assert_int_equal(order_digest, first);
}
