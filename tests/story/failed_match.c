/* failed_match.c - a match that fails changes no variable, and one that succeeds binds them all.
 *
 * A seeded generator builds a term together with its pattern, and notes what each variable must get. In half of the rounds
 * it makes one leaf differ. The library matches these patterns. Those that the compiler sees are matched inline, so they
 * are written out, and meet random terms. */
#include <engset.h>
#include "base/random.h"
#include "expect.h"
#include "leftovers.h"

ES_ATOMS(tag, other);

enum { VARIABLES = 40, DEPTH = 3, OLD = 0xa5 };

static struct esi_random random_state;
static esi_cell variables[VARIABLES], expected[VARIABLES];

static uint64_t below(uint64_t bound)
{
    return esi_random_below(&random_state, bound);
}

static void variables_reset(void)
{
    memset(variables, OLD, sizeof variables);
}

static bool bytes_are_old(const void *memory, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if (((const uint8_t *)memory)[i] != OLD)
            return false;
    }
    return true;
}

static bool variables_are_old(void)
{
    return bytes_are_old(variables, sizeof variables);
}

/* ---- the generator ---- */

struct pair {
    uint64_t term, pattern;
};

static struct {
    uint64_t words[1 << 14];
    size_t used;
    int leaves, wrong_leaf;   /* the leaf with that number differs */
    bool is_bytes[VARIABLES]; /* an es_bin is compared by its contents, since a match may see a copy */
} round_state;

static void *take(size_t bytes)
{
    void *memory = &round_state.words[round_state.used];
    round_state.used += (bytes + 7) / 8;
    assert_true(round_state.used <= sizeof round_state.words / 8);
    return memset(memory, 0, bytes);
}

static esi_cell *cell(void)
{
    return take(sizeof(esi_cell));
}

static bool leaf_is_wrong(void)
{
    return round_state.leaves++ == round_state.wrong_leaf;
}

/* Chooses a variable, perhaps one that the pattern has already, and notes its value. The last ones are for an es_bin. */
static void *variable_for(const void *value, size_t size, bool is_bytes)
{
    enum { FOR_BYTES = 8 };
    const size_t index = is_bytes ? VARIABLES - 1 - below(FOR_BYTES) : below(VARIABLES - FOR_BYTES);
    memcpy(&expected[index], value, size);
    round_state.is_bytes[index] = is_bytes;
    return &variables[index];
}

#define BOUND(type, value, to_term, to_binder)                                         \
    __extension__({                                                                    \
        const type bound = (type)(value);                                              \
        (struct pair){to_term(cell(), bound).w,                                        \
                      to_binder(cell(), variable_for(&bound, sizeof bound, false)).w}; \
    })

static struct pair right_leaf(void)
{
    static const es_bin text = {(const uint8_t *)"text", 4};
    const uint64_t number = esi_random_next(&random_state) >> below(64);
    const es_pid pid = {below(1000) + 1, below(2) * (uint32_t)(other.w >> 3), 0};
    const es_ref ref = es_make_ref();
    switch (below(14)) {
    case 0:
        return BOUND(long, number, esi_ti, esi_bl);
    case 1:
        return BOUND(unsigned long, number, esi_tu, esi_bm);
    case 2:
        return BOUND(int, number, esi_ti, esi_bi);
    case 3:
        return BOUND(unsigned, number, esi_tu, esi_bu);
    case 4:
        return BOUND(short, number, esi_ti, esi_bs);
    case 5:
        return BOUND(unsigned char, number, esi_tu, esi_bC);
    case 6:
        return BOUND(bool, number % 2, esi_tb, esi_bb);
    case 7:
        return BOUND(double, number, esi_td, esi_bd);
    case 8:
        return (struct pair){esi_tp(cell(), pid).w, esi_bp(cell(), variable_for(&pid, sizeof pid, false)).w};
    case 9:
        return (struct pair){esi_tr(cell(), ref).w, esi_br(cell(), variable_for(&ref, sizeof ref, false)).w};
    case 10:
        return (struct pair){tag.w, esi_ba(cell(), variable_for(&tag, sizeof tag, false)).w};
    case 11:
        return (struct pair){esi_ty(cell(), text).w,
                             esi_by(cell(), variable_for(&text, sizeof text, true)).w};
    case 12:
        return (struct pair){esi_tu(cell(), number).w, esi_tu(cell(), number).w};
    default:
        return (struct pair){tag.w, tag.w};
    }
}

static struct pair leaf(void)
{
    if (below(8) == 0)
        return (struct pair){tag.w, esi_bt(cell(), variable_for(&tag, sizeof tag, false)).w};
    struct pair pair = right_leaf();
    if (leaf_is_wrong())
        pair.term = ESI_NIL_WORD;
    return pair;
}

/* Fields with a length, a float and a check byte. The length is in the binary, or in the element before it. */
static struct pair binary(void)
{
    enum { FIELDS_MAX = 7, SEGMENTS_PER_FIELD = 4 };
    static const char letters[] = "abcdefg";
    const size_t fields = 1 + below(FIELDS_MAX);
    const bool has_outer_length = below(2);
    esi_segment *const first = take(fields * SEGMENTS_PER_FIELD * sizeof *first), *next = first;
    uint8_t *const bytes = take(fields * 16), *end = bytes;
    uint64_t *const term = take(3 * 8), *const pattern = take(3 * 8);
    term[0] = pattern[0] = ESI_HEADER(ESI_TUPLE, 2);
    term[1] = pattern[1] = tag.w;
    for (size_t i = 0; i < fields; i++) {
        const int length = (int)below(sizeof letters);
        const es_bin body = es_bytes(letters, (size_t)length);
        const float half = 0.5f;
        int *count = variable_for(&length, sizeof length, false);
        if (i == 0 && has_outer_length) {
            term[1] = esi_word_of_small(length);
            pattern[1] = esi_bi(cell(), count).w;
        } else {
            *end++ = (uint8_t)length;
            *next++ = (esi_segment){ESI_SEGMENT_INTEGER, 8, {0}, esi_bi(cell(), count)};
        }
        end += es_must(es_pack(end, 15, body, ES_FLOAT(32, half), ES_UINT(8, leaf_is_wrong())));
        *next++ = (esi_segment){ESI_SEGMENT_BYTES, 0, esi_bi(cell(), count),
                                esi_by(cell(), variable_for(&body, sizeof body, true))};
        *next++ = (esi_segment){ESI_SEGMENT_FLOAT | ESI_SEGMENT_BINDS_FLOAT,
                                32,
                                {0},
                                esi_bf(cell(), variable_for(&half, sizeof half, false))};
        *next++ = ES_UINT(8, 0);
    }
    term[2] = esi_ty(cell(), es_bytes(bytes, (size_t)(end - bytes))).w;
    pattern[2] = esi_binary(take(4 * 8), first, (size_t)(next - first)).w;
    return (struct pair){esi_word_of_box(term), esi_word_of_box(pattern)};
}

static struct pair generate(int depth);

/* A tuple, or a map with the keys 0, 1, ... */
static struct pair box(int depth, bool is_map)
{
    const size_t count = 1 + below(5), keys = is_map ? count : 0;
    uint64_t *term = take((1 + keys + count) * 8), *pattern = take((1 + keys + count) * 8);
    term[0] = pattern[0] = is_map ? ESI_HEADER(ESI_MAP_LITERAL, count) : ESI_HEADER(ESI_TUPLE, count);
    for (size_t i = 0; i < keys; i++)
        term[1 + i] = pattern[1 + i] = esi_word_of_small((int64_t)i);
    for (size_t i = 0; i < count; i++) {
        const struct pair element = generate(depth - 1);
        term[1 + keys + i] = element.term;
        pattern[1 + keys + i] = element.pattern;
    }
    return (struct pair){esi_word_of_box(term), esi_word_of_box(pattern)};
}

static struct pair cons(int depth)
{
    const struct pair head = generate(depth - 1), tail = generate(depth - 1);
    uint64_t *words = take(4 * 8);
    memcpy(words, (uint64_t[]){head.term, tail.term, head.pattern, tail.pattern}, 4 * 8);
    return (struct pair){esi_word_of_cons(words), esi_word_of_cons(words + 2)};
}

static struct pair generate(int depth)
{
    switch (depth == 0 ? 0 : below(6)) {
    case 0:
        return leaf();
    case 1:
        return binary();
    case 2:
        return cons(depth);
    case 3:
        return box(depth, true);
    default:
        return box(depth, false);
    }
}

static bool variables_are_expected(void)
{
    for (size_t i = 0; i < VARIABLES; i++) {
        es_bin got, wanted;
        memcpy(&got, &variables[i], sizeof got);
        memcpy(&wanted, &expected[i], sizeof wanted);
        if (round_state.is_bytes[i] && bytes_are_old(&got, sizeof got))
            return false;
        if (round_state.is_bytes[i] ? !es_match(es_lend(got), wanted)
                                    : memcmp(&variables[i], &expected[i], sizeof expected[i]) != 0)
            return false;
    }
    return true;
}

/* ---- all that takes a pattern ---- */

static es_table table;
static es_pid echo;

static void echoes(void)
{
    es_term from, request;
    for (;;)
        es_receive {
            es_case_call(from, &request)
                es_reply_to(from, request);
        }
}

static void outcome_check(const char *way, bool has_matched, bool must_match, unsigned long seed)
{
    const bool is_right =
        has_matched == must_match && (has_matched ? variables_are_expected() : variables_are_old());
    if (!EXPECT(is_right) && story_notes.failures == 1)
        print_message("%s with ES_TEST_SEED=%lu: matches %d, expected %d\n", way, seed, has_matched,
                      must_match);
    variables_reset();
}

/* The key and the value have a pattern each, and the value's may use the key's variables. */
static void tables_check(struct pair key, struct pair value, bool must_match, unsigned long seed)
{
    const es_literal key_pattern = {key.pattern}, value_pattern = {value.pattern};
    const es_term key_term = {key.term}, value_term = {value.term};
    const es_literal both = ES_TUPLE(key_pattern, value_pattern);
    es_must(es_table_insert(table, key_term, value_term));
    outcome_check("next", es_table_next(table, ES_ANY, key_pattern, value_pattern), must_match, seed);
    bool has_looped = false;
    es_table_each(table, key_pattern, value_pattern) {
        has_looped = true;
        outcome_check("each", true, must_match, seed);
    }
    EXPECT_INT(has_looped, must_match);
    EXPECT_INT(es_table_count(table, key_pattern, value_pattern), must_match);
    outcome_check("count", false, false, seed);
    es_table_clear(table);
    es_must(es_table_insert(table, tag, ES_TUPLE(key_term, value_term)));
    outcome_check("lookup", es_table_lookup(table, tag, both), must_match, seed);
    outcome_check("take", es_table_take(table, tag, both), must_match, seed);
    es_table_clear(table);
}

static void receive_check(es_term term, es_literal pattern, bool must_match, unsigned long seed)
{
    for (int passes = 0; passes < 2; passes++) {
        bool has_guarded = false;
        es_send(es_self(), term);
        es_receive {
            es_case_when(pattern, (has_guarded = variables_are_expected(), passes))
                outcome_check("a true guard", true, must_match, seed);
            es_case(ES_ANY)
                outcome_check("a false guard", false, must_match && passes, seed);
        }
        EXPECT_INT(has_guarded, must_match);
    }
    es_send(es_self(), term);
    es_receive {
        es_case(pattern)
            outcome_check("a clause", true, must_match, seed);
        es_case(ES_ANY)
            outcome_check("the next clause", false, must_match, seed);
    }
}

static bool round_binds_bytes(void)
{
    return memchr(round_state.is_bytes, true, sizeof round_state.is_bytes) != NULL;
}

static void round_play(unsigned long seed)
{
    esi_random_seed(&random_state, seed);
    variables_reset();
    memcpy(expected, variables, sizeof expected);
    memset(round_state.is_bytes, 0, sizeof round_state.is_bytes);
    round_state.used = 0;
    round_state.leaves = 0;
    round_state.wrong_leaf = below(2) ? -1 : (int)below(1 + below(40));
    const struct pair key = generate((int)below(DEPTH)), value = generate((int)below(DEPTH + 1));
    const bool must_match = round_state.wrong_leaf < 0 || round_state.wrong_leaf >= round_state.leaves;
    const es_term term = es_keep(ES_TUPLE((es_term){key.term}, (es_term){value.term}));
    const es_literal pattern = ES_TUPLE((es_literal){key.pattern}, (es_literal){value.pattern});
    outcome_check("es_match", es_match(term, pattern), must_match, seed);
    receive_check(term, pattern, must_match, seed);
    tables_check(key, value, must_match, seed);
    if (!round_binds_bytes()) {
        const es_err error = es_try_ask(echo, term, STORY_PATIENCE_MS, pattern);
        outcome_check("es_try_ask", error == ES_OK, must_match && error != ES_EINVAL, seed); /* an es_term */
    }
    es_drop(term);
}

REAL_STORY(after_any_failed_match_every_variable_is_unchanged, rounds(300000), "SIG-15")
{
    const es_table_kind kinds[] = {ES_TABLE_SET, ES_TABLE_ORDERED_SET, ES_TABLE_BAG};
    es_table tables[3];
    echo = es_spawn_link(echoes);
    for (size_t i = 0; i < 3; i++)
        es_must(es_table_new(&(es_table_options){.kind = kinds[i]}, &tables[i]));
    for (unsigned long seed = test_seed_or(1); seed <= test_seed_or((unsigned long)rounds(300000)); seed++) {
        table = tables[seed % 3];
        round_play(seed);
    }
    es_unlink(echo);
    es_send_exit(echo, es_am_kill);
}

/* ---- patterns that are matched inline ---- */

static struct {
    int64_t wide;
    int narrow;
    uint8_t byte;
    es_atom atom;
    es_pid pid;
    es_term term;
    es_bin bin;
    es_ref ref;
} v, by_library;

static es_term random_element(void)
{
    switch (below(9)) {
    case 0:
    case 1:
        return es_from_atom(tag);
    case 2:
    case 3:
        return es_keep((int64_t)below(3) - 1);
    case 4:
        return es_keep(INT64_MAX >> below(32));
    case 5:
        return es_keep(es_self());
    case 6:
        return es_keep(((es_pid){7, (uint32_t)(other.w >> 3), 1}));
    case 7:
        return es_keep(es_make_ref());
    default:
        return es_keep("text");
    }
}

/* The inline code must do what the library does: as es_match(), as a clause, and under a false and a true guard. */
#define INLINE_CHECK(name, ...)                                             \
    static bool name(es_term subject)                                       \
    {                                                                       \
        memset(&v, OLD, sizeof v);                                          \
        const bool matches = esi_match_any(subject.w, ES_T(__VA_ARGS__).w); \
        memcpy(&by_library, &v, sizeof v);                                  \
        EXPECT(matches || bytes_are_old(&v, sizeof v));                     \
        memset(&v, OLD, sizeof v);                                          \
        EXPECT_INT(es_match(subject, __VA_ARGS__), matches);                \
        EXPECT(memcmp(&v, &by_library, sizeof v) == 0);                     \
        memset(&v, OLD, sizeof v);                                          \
        es_send(es_self(), subject);                                        \
        es_receive {                                                        \
            es_case_when(__VA_ARGS__, !EXPECT(numbers_are_new())) {         \
            }                                                               \
            es_case_when(ES_ANY, !EXPECT(bytes_are_old(&v, sizeof v))) {    \
            }                                                               \
            es_case_when(__VA_ARGS__, true)                                 \
                EXPECT(numbers_are_new());                                  \
            es_case(ES_ANY)                                                 \
                EXPECT(!matches);                                           \
        }                                                                   \
        return matches;                                                     \
    }

/* The other variables point into the message. */
static bool numbers_are_new(void)
{
    return memcmp(&v, &by_library, offsetof(__typeof__(v), term)) == 0;
}

INLINE_CHECK(wide_then_value, ES_TUPLE(tag, &v.wide, &v.narrow, 1))
INLINE_CHECK(without_tag, ES_TUPLE(&v.term, &v.pid, &v.atom))
INLINE_CHECK(by_calls, ES_TUPLE(tag, &v.bin, &v.ref, &v.byte))
INLINE_CHECK(boxed_value_last, ES_TUPLE(&v.narrow, &v.pid, "text"))
INLINE_CHECK(twice, ES_TUPLE(&v.wide, &v.wide, tag))
INLINE_CHECK(alone, &v.narrow)

REAL_STORY(an_inline_match_binds_all_or_nothing, 1, "SIG-15")
{
    bool (*const checks[])(es_term) = {wide_then_value,  without_tag, by_calls,
                                       boxed_value_last, twice,       alone};
    int matched[6] = {0};
    esi_random_seed(&random_state, test_seed_or(1));
    for (int round = 0; round < 6000; round++) {
        const es_term a = random_element(), b = random_element(), c = random_element();
        for (size_t i = 0; i < 6; i++) {
            matched[i] += checks[i](es_lend(ES_TUPLE(tag, a, b, c)));
            matched[i] += checks[i](es_lend(ES_TUPLE(a, b, c)));
            matched[i] += checks[i](a);
        }
        es_drop(a);
        es_drop(b);
        es_drop(c);
    }
    for (size_t i = 0; i < 6; i++)
        EXPECT(matched[i] > 0 || test_seed_or(0));
}

/* ---- single cases ---- */

STORY(a_call_that_does_not_match_binds_neither_its_caller_nor_its_request, "SIG-15")
{
    es_term from = es_none();
    int64_t n = 1;
    es_send(es_self(), ES_TUPLE(es_am_gen_call, tag, ES_TUPLE(2, other)));
    es_send(es_self(), ES_TUPLE(es_am_gen_cast, tag, ES_TUPLE(3, tag)));
    es_send(es_self(), ES_TUPLE(es_am_gen_call, tag, ES_TUPLE(4, tag), tag));
    es_receive {
        es_case_call(from, ES_TUPLE(&n, tag)) {
        }
        es_after(0) {
        }
    }
    EXPECT(es_is_none(from));
    EXPECT_INT(n, 1);
}

STORY(a_prefix_that_is_incomplete_or_wrong_binds_nothing, "SIG-15")
{
    int length = 9;
    es_bin body = {0};
    EXPECT_INT(es_unpack(es_bytes("\2a", 2), ES_UINT(8, &length), ES_BYTES(&length, &body)), ES_ETRUNCATED);
    EXPECT_INT(es_unpack(es_bytes("\1ab", 3), ES_UINT(8, &length), ES_BYTES(&length, &body), "c"), ES_EPROTO);
    EXPECT_INT(length, 9);
    EXPECT(body.data == NULL);
    EXPECT_INT(es_unpack(es_bytes("\1ab", 3), ES_UINT(8, &length), ES_BYTES(&length, &body)), 2);
    EXPECT_INT(length, 1);
    EXPECT_INT(es_unpack(es_bytes("xy", 2), ES_BYTES(&length, &body)),
               1); /* no segment binds it: its own value */
}

static void guard_seven_variables(bool passes)
{
    int n[7] = {0};
    es_send(es_self(), ES_LIST(1, 2, 3, 4, 5, 6, 7));
    es_receive {
        es_case_when(ES_LIST(&n[0], &n[1], &n[2], &n[3], &n[4], &n[5], &n[6]), passes) {
        }
        es_case(ES_ANY) {
        }
    }
    EXPECT_INT(n[6], passes ? 7 : 0);
}

SIMULATED_STORY(a_guard_of_many_variables_keeps_no_memory, "")
{
    es_info before, after;
    guard_seven_variables(true);
    EXPECT(es_process_info(es_self(), &before));
    for (int i = 0; i < 100; i++)
        guard_seven_variables(i % 2);
    EXPECT(es_process_info(es_self(), &after));
    EXPECT_INT(after.memory_bytes, before.memory_bytes);
}

static void takes_often(void)
{
    for (int i = 0; i < 2000; i++) {
        int64_t n = -1;
        es_must(es_table_insert(table, tag, i));
        const bool has_taken = es_table_take(table, tag, &n);
        EXPECT_INT(n >= 0, has_taken);
    }
}

STORY(a_process_that_loses_an_entry_to_another_binds_nothing, "SIG-15")
{
    es_ref monitors[3];
    es_must(es_table_new(&(es_table_options){.access = ES_TABLE_PUBLIC}, &table));
    for (size_t i = 0; i < 3; i++)
        es_spawn_monitor(&monitors[i], takes_often);
    for (size_t i = 0; i < 3; i++)
        EXPECT(got_down(monitors[i], ES_ANY, es_am_normal));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
