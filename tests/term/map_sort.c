/* tests/term/map_sort.c - maps whose keys are of one kind or of many, in any order and with repetitions. */
#include "term_data.h"
#include <engset/match.h>
#include "base/fail.h"
#include "rounds.h"
#include "term/build.h"
#include "term/compare.h"
#include "term/map_sort.h"

enum { PAIRS_MAX = 70 };
enum kind { INTEGERS, BINARIES, ATOMS, ATOMS_AND_BINARIES, BINARIES_AND_TUPLES, ANY_TERMS, KIND_COUNT };

/* The texts often begin alike, for more than 8 bytes too, and differ in a last 0 or a high byte. */
static void random_put_text(struct random_text *r, bool is_atom, const char *prefix)
{
    static const char *const parts[] = {"a", "b", "\\0", "\\377", "12345678"};
    random_put(r, "%s%s", is_atom ? "'" : "<<\"", prefix);
    for (uint64_t count = random_next(r) % 4; count > 0; count--)
        random_put(r, "%s", parts[random_next(r) % 5]);
    random_put(r, "%s", is_atom ? "'" : "\">>");
}

static const char *random_key(struct random_text *r, enum kind kind, const char *prefix)
{
    static const int64_t bases[] = {ESI_SMALL_MIN, -5, ESI_SMALL_MAX - 9};
    r->length = 0;
    if (kind == INTEGERS) {
        const int64_t base = bases[random_next(r) % 3];
        random_put(r, "%lld", (long long)base + (long long)(random_next(r) % 10));
    } else if (kind == BINARIES_AND_TUPLES && random_next(r) % 8 == 0) {
        random_put(r, "{%d}", (int)(random_next(r) % 10));
    } else if (kind == ANY_TERMS) {
        random_term(r, 1);
    } else {
        const bool is_atom = kind == ATOMS_AND_BINARIES ? random_next(r) % 2 : kind == ATOMS;
        random_put_text(r, is_atom, prefix);
    }
    return r->text;
}

/* The value of each key is its index. */
static es_term map_unsorted(uint64_t *words, const es_term *keys, size_t count)
{
    uint64_t *to;
    const es_term map = esi_put_map(&words, count, &to);
    for (size_t i = 0; i < count; i++) {
        to[i] = keys[i].w;
        to[count + i] = esi_word_of_small((int64_t)i);
    }
    return map;
}

static void assert_is_sorted(const es_term *keys, size_t count)
{
    uint64_t words[1 + 2 * PAIRS_MAX];
    const es_term map = map_unsorted(words, keys, count);
    const es_err error = esi_map_finish(map);
    size_t distinct = 0;
    for (size_t i = 0; i < count; i++) {
        size_t last = count - 1;
        while (!es_equal(keys[last], keys[i]))
            last--;
        distinct += last == i;
        assert_int_equal(es_map_get(map, keys[i]).w, esi_word_of_small((int64_t)last));
    }
    assert_int_equal(es_map_size(map), distinct);
    assert_int_equal(error, distinct == count ? ES_OK : ES_EINVAL);
    for (size_t i = 1; i < distinct; i++)
        assert_true(esi_compare_keys(esi_term_of(words[i]), esi_term_of(words[i + 1])) < 0);
}

TEST(test_a_map_has_its_keys_in_order_and_the_last_value_of_each)
{
    static struct random_text r;
    r.seed = test_seed_or(1);
    for (long n = rounds(100000); n > 0; n--) {
        const size_t count = random_next(&r) % (PAIRS_MAX + 1);
        const char *prefix = random_next(&r) % 2 ? "a common prefix" : "";
        struct esi_parse_result results[PAIRS_MAX];
        es_term keys[PAIRS_MAX] = {0};
        for (size_t i = 0; i < count; i++) {
            results[i] = parsed(random_key(&r, (enum kind)(n % KIND_COUNT), prefix));
            keys[i] = results[i].term;
        }
        assert_is_sorted(keys, count);
        for (size_t i = 0; i < count; i++)
            esi_parse_free(&results[i]);
    }
}

/* Returns a term in `depth` tuples, whose comparison needs as many frames. */
static es_term term_nested(uint64_t **at, es_term term, int depth)
{
    for (; depth > 0; depth--) {
        uint64_t *elements;
        const es_term tuple = esi_put_tuple(at, 2, &elements);
        elements[0] = term.w;
        elements[1] = esi_word_of_small(0);
        term = tuple;
    }
    return term;
}

TEST(test_a_sort_without_memory_fails_and_leaves_the_map_unchanged)
{
    enum { COUNT = 17, DEPTH = 20 };
    uint64_t heap[COUNT * DEPTH * 3], *at = heap, words[1 + 2 * COUNT], before[1 + 2 * COUNT];
    es_term keys[COUNT];
    for (int i = 0; i < COUNT; i++)
        keys[i] = term_nested(&at, esi_small_term(i * 2 % COUNT), DEPTH);
    map_unsorted(before, keys, COUNT);
    bool is_short = true;
    uint64_t n = 0;
    while (is_short) {
        const es_term map = map_unsorted(words, keys, COUNT);
        esi_fail_after(++n);
        const es_err error = esi_map_finish(map);
        is_short = esi_fail_stop();
        assert_int_equal(error, is_short ? ES_ENOMEM : ES_OK);
        assert_int_equal(memcmp(words, before, sizeof words) == 0, is_short);
    }
    assert_true(n > COUNT);
}
