/* tests/term/external.c - terms become the bytes that Erlang gives them, and the other way round. */
#include "term_data.h"

#include "base/fail.h"
#include "term/atom.h"
#include "term/builder.h"
#include "term/compare.h"
#include "term/decode.h"
#include "term/encode.h"
#include "term/external.h"
#include <engset/match.h>

enum { LINE_MAX_BYTES = 32768, ANY_NUMBER = 1000000 };

/* ---- terms from text, with pids ---- */

static int64_t number_at(es_term tuple, size_t index)
{
    int64_t value = 0;
    assert_true(es_get_int64(es_tuple_get(tuple, index), &value));
    return value;
}

static uint32_t node_at(es_term tuple, size_t index)
{
    return esi_atom_index((es_atom){es_tuple_get(tuple, index).w});
}

static void push_literal(struct esi_builder *b, es_term term)
{
    assert_int_equal(esi_builder_copy(b, term), ES_OK);
}

static void push_ref(struct esi_builder *b, es_term t)
{
    uint32_t words[5] = {0}, count = 0;
    int64_t word = 0;
    es_term head, rest = es_tuple_get(t, 3);
    while (es_get_cons(rest, &head, &rest)) {
        assert_true(es_get_int64(head, &word));
        words[count++] = (uint32_t)word;
    }
    es_ref ref = {words[1] | (uint64_t)words[2] << 32,
                  words[3] | (uint64_t)words[4] << 32,
                  node_at(t, 1),
                  (uint32_t)number_at(t, 2),
                  words[0],
                  count};
    push_literal(b, es_lend(ref));
}

/* Adds the pid, port or reference for which `term` stands. False: it is another term. */
static bool push_identifier(struct esi_builder *b, es_term term)
{
    es_atom name = {0};
    uint64_t id = 0;
    if (!es_get_atom(es_tuple_get(term, 0), &name))
        return false;
    if (strcmp(es_atom_text(name), "$ref") == 0) {
        push_ref(b, term);
        return true;
    }
    es_get_uint64(es_tuple_get(term, 2), &id);
    if (strcmp(es_atom_text(name), "$port") == 0) {
        push_literal(b, es_lend(((es_port){id, node_at(term, 1), (uint32_t)number_at(term, 3)})));
        return true;
    }
    if (strcmp(es_atom_text(name), "$pid") != 0)
        return false;
    id |= (uint64_t)number_at(term, 3) << 32;
    push_literal(b, es_lend(((es_pid){id, node_at(term, 1), (uint32_t)number_at(term, 4)})));
    return true;
}

/* Adds `term` to the builder, with pids, ports and references in the places where the text has {'$pid',...}.
 */
static void push_resolved(struct esi_builder *b, es_term term)
{
    es_term key, value, head;
    if (push_identifier(b, term))
        return;
    if (!es_is_tuple(term) && !es_is_map(term) && es_is_nil(term) == es_is_list(term)) {
        push_literal(b, term);
        return;
    }
    esi_builder_open(b, es_is_tuple(term) ? ESI_IN_TUPLE : es_is_map(term) ? ESI_IN_MAP : ESI_IN_LIST);
    for (size_t i = 0; i < es_tuple_size(term); i++)
        push_resolved(b, es_tuple_get(term, i));
    for (size_t i = 0; es_map_at(term, i, &key, &value); i++) {
        push_resolved(b, key);
        push_resolved(b, value);
    }
    while (es_get_cons(term, &head, &term))
        push_resolved(b, head);
    if (esi_builder_bracket(b)->kind == ESI_IN_LIST && !es_is_nil(term)) {
        push_resolved(b, term);
        esi_builder_bracket(b)->has_tail = true;
    }
    assert_true(esi_builder_close(b, NULL));
}

/* ---- both directions ---- */

struct bytes {
    uint8_t *at;
    size_t size;
};

static struct bytes from_hex(const char *hex, size_t length)
{
    struct bytes bytes = {malloc(length / 2 + 1), length / 2};
    for (size_t i = 0; i < bytes.size; i++) {
        char digits[3] = {hex[2 * i], hex[2 * i + 1], '\0'};
        bytes.at[i] = (uint8_t)strtoul(digits, NULL, 16);
    }
    return bytes;
}

/* Encodes into pieces of `piece` bytes. */
static struct bytes encoded_in_pieces(es_term term, size_t piece)
{
    struct esi_encoder encoder;
    uint64_t size = 0;
    assert_int_equal(esi_encode_measure(term, NULL, &size), ES_OK);
    struct bytes bytes = {malloc(size + piece), 0};
    esi_encode_start(&encoder, term);
    for (int64_t n = (int64_t)piece; n == (int64_t)piece; bytes.size += (size_t)n) {
        n = esi_encode_some(&encoder, bytes.at + bytes.size, piece);
        assert_true(n >= 0);
    }
    esi_encode_end(&encoder);
    assert_int_equal(bytes.size, size);
    return bytes;
}

/* Encodes at once, and in pieces of several sizes: the bytes are the same. The caller frees them. */
static struct bytes encoded(es_term term)
{
    static const size_t pieces[] = {1, 7, 4096};
    struct bytes whole = encoded_in_pieces(term, 1 << 20);
    for (size_t i = 0; i < sizeof pieces / sizeof *pieces; i++) {
        struct bytes again = encoded_in_pieces(term, pieces[i]);
        assert_int_equal(again.size, whole.size);
        assert_memory_equal(again.at, whole.at, whole.size);
        free(again.at);
    }
    return whole;
}

struct decoded {
    es_term term;
    uint64_t *words;
    struct esi_offheap *offheap;
    size_t length;
};

static es_err decode_with(struct esi_decoder decoder, const uint8_t *bytes, size_t size, struct decoded *out)
{
    size_t words = 0;
    *out = (struct decoded){0};
    es_err error = esi_decode_measure(&decoder, bytes, size, &out->length, &words);
    if (error != ES_OK)
        return error;
    out->words = malloc((words + 1) * sizeof *out->words);
    out->words[words] = 0x600d;
    error = esi_decode(&decoder, bytes, out->words, &out->offheap, &out->term);
    assert_int_equal(out->words[words], 0x600d);
    return error;
}

static es_err decode(const uint8_t *bytes, size_t size, struct decoded *out)
{
    return decode_with((struct esi_decoder){.new_atoms = ANY_NUMBER}, bytes, size, out);
}

static void decoded_free(struct decoded *decoded)
{
    esi_offheap_release(decoded->offheap);
    free(decoded->words);
}

static void assert_same(es_term term, es_term wanted, const char *text)
{
    if (!es_equal(term, wanted)) {
        char printed[4096];
        es_print(printed, sizeof printed, term);
        fail_msg("%s was read as %s", text, printed);
    }
}

static bool is_compressed(struct bytes bytes)
{
    return bytes.size > 1 && bytes.at[1] == ESI_EXT_COMPRESSED;
}

static void check_line(const char *kind, struct bytes bytes, const char *text)
{
    struct decoded decoded = {0};
    bool has_version = bytes.size > 0 && bytes.at[0] == ESI_EXTERNAL_VERSION;
    es_err error = has_version ? decode(bytes.at + 1, bytes.size - 1, &decoded) : ES_EINVAL;
    if (strcmp(kind, "reject") == 0) {
        if (error == ES_OK)
            fail_msg("this was accepted: %s", text);
    } else if (!is_compressed(bytes)) {
        struct esi_parse_result wanted = parsed(text);
        struct esi_builder builder = {0};
        push_resolved(&builder, wanted.term);
        if (error != ES_OK)
            fail_msg("this was refused: %s", text);
        assert_same(decoded.term, builder.values[0], text);
        struct bytes again = encoded(builder.values[0]);
        if (strcmp(kind, "both") == 0) {
            assert_int_equal(again.size, bytes.size - 1);
            assert_memory_equal(again.at, bytes.at + 1, again.size);
        }
        free(again.at);
        esi_builder_fini(&builder);
        esi_parse_free(&wanted);
    }
    decoded_free(&decoded);
}

TEST(test_terms_and_bytes_belong_together_as_in_a_real_erlang)
{
    static char line[LINE_MAX_BYTES];
    FILE *file = data_open("external.tsv");
    size_t count = 0;
    for (; data_line(file, line, sizeof line); count++) {
        char *hex = strchr(line, '\t') + 1, *text = strchr(hex, '\t') + 1;
        hex[-1] = '\0';
        struct bytes bytes = from_hex(hex, (size_t)(text - 1 - hex));
        check_line(line, bytes, text);
        free(bytes.at);
    }
    assert_true(count > 360);
    fclose(file);
}

TEST(test_random_terms_survive_both_directions)
{
    static struct random_text random;
    random.seed = 1234567;
    for (int i = 0; i < 3000; i++) {
        struct esi_parse_result term = parsed(random_text(&random));
        struct bytes bytes = encoded(term.term);
        struct decoded again;
        assert_int_equal(decode(bytes.at, bytes.size, &again), ES_OK);
        assert_int_equal(again.length, bytes.size);
        assert_same(again.term, term.term, random.text);
        decoded_free(&again);
        free(bytes.at);
        esi_parse_free(&term);
    }
}

/* ---- what has no text ---- */

static const char fun_hex[] = /* fun m:f of two free variables: 7 and a fun without free variables */
    "7000000072"
    "01"
    "000102030405060708090a0b0c0d0e0f"
    "00000003"
    "00000002"
    "77016d"
    "6103"
    "6207654321"
    "5877036e406800000001000000000000000"
    "5"
    "6107"
    "7000000036"
    "00"
    "ffffffffffffffffffffffffffffffff"
    "00000004"
    "00000000"
    "77016d"
    "6104"
    "6105"
    "5877036e4068000000020000000000000005";

TEST(test_a_fun_comes_back_with_its_size_and_the_funs_in_it)
{
    struct bytes bytes = from_hex(fun_hex, sizeof fun_hex - 1);
    struct decoded fun;
    assert_int_equal(decode(bytes.at, bytes.size, &fun), ES_OK);
    assert_int_equal(fun.length, bytes.size);
    assert_true(es_is_fun(fun.term));
    es_term pair = es_lend(ES_TUPLE(fun.term, fun.term));
    struct bytes again = encoded(pair);
    assert_int_equal(again.size, 2 + 2 * bytes.size);
    assert_memory_equal(again.at + 2, bytes.at, bytes.size);
    assert_memory_equal(again.at + 2 + bytes.size, bytes.at, bytes.size);
    free(again.at);
    decoded_free(&fun);
    free(bytes.at);
}

TEST(test_a_native_record_is_kept_whole_and_printed_as_otp_29_does)
{
    static const char hex[] = "430000000200"
                              "77016d"
                              "770172"
                              "770161"
                              "770162"
                              "6101"
                              "6102";
    struct bytes bytes = from_hex(hex, sizeof hex - 1);
    struct decoded record;
    assert_int_equal(decode(bytes.at, bytes.size, &record), ES_OK);
    assert_prints(record.term, "#m:r{a = 1,b = 2}");
    struct bytes again = encoded(record.term);
    assert_int_equal(again.size, bytes.size);
    assert_memory_equal(again.at, bytes.at, bytes.size);
    /* Its place in the order of terms is between tuples and maps. */
    assert_true(es_compare(record.term, es_lend(ES_TUPLE(1, 2, 3, 4, 5, 6, 7, 8))) > 0);
    assert_true(es_compare(record.term, es_lend(ES_MAP(1, 2))) < 0);
    free(again.at);
    decoded_free(&record);
    free(bytes.at);
}

TEST(test_pids_and_references_of_this_node_come_back_as_its_own)
{
    const es_pid pid = {(UINT64_C(1) << 60) + (UINT64_C(77) << 28) + 5, 0, 0};
    const es_ref plain = {.id = UINT64_MAX - 3}, with_pid = {.id = 9, .pid = pid.id};
    es_term term = es_lend(ES_TUPLE(pid, plain, with_pid));
    es_atom name;
    struct decoded again;
    struct bytes bytes = encoded(term);
    assert_int_equal(decode(bytes.at, bytes.size, &again), ES_OK);
    assert_same(again.term, term, "own pids");
    assert_int_equal(es_tuple_get(again.term, 0).w, es_tuple_get(term, 0).w);
    decoded_free(&again);

    /* After a restart of the node they are those of another life. */
    assert_int_equal(es_atom_make("a@b", 3, &name), ES_OK);
    esi_node_set(name, 7);
    assert_int_equal(decode(bytes.at, bytes.size, &again), ES_OK);
    assert_int_not_equal(es_tuple_get(again.term, 0).w, es_tuple_get(term, 0).w);
    decoded_free(&again);
    free(bytes.at);
    esi_node_set(es_am_nonode_nohost, 0);
}

TEST(test_another_node_puts_the_pids_of_this_one_in_the_same_order)
{
    const es_pid young = {(UINT64_C(77) << 28) + 5, 0, 0}, old = {(UINT64_C(1) << 60) + (3 << 28) + 6, 0, 0};
    const int order = es_compare(es_lend(young), es_lend(old));
    struct bytes bytes = encoded(es_lend(ES_TUPLE(young, old)));
    struct decoded there;
    es_atom name;
    assert_int_equal(es_atom_make("a@b", 3, &name), ES_OK);
    esi_node_set(name, 7);
    assert_int_equal(decode(bytes.at, bytes.size, &there), ES_OK);
    assert_int_equal(es_compare(es_tuple_get(there.term, 0), es_tuple_get(there.term, 1)), order);
    decoded_free(&there);
    free(bytes.at);
    esi_node_set(es_am_nonode_nohost, 0);
}

/* A program can fill an es_ref by hand. */
TEST(test_a_reference_with_an_impossible_number_of_words_has_valid_bytes)
{
    const uint32_t counts[] = {0, 6, 7};
    for (size_t i = 0; i < sizeof counts / sizeof *counts; i++) {
        const es_ref ref = {.id = 1, .node = esi_atom_index(es_am_ok), .word_count = counts[i]};
        struct decoded again;
        struct bytes bytes = encoded(es_lend(ref));
        assert_int_equal(decode(bytes.at, bytes.size, &again), ES_OK);
        decoded_free(&again);
        free(bytes.at);
    }
}

/* ---- large terms ---- */

/* Compares with `before`, then `count` times `item`, then `after`, all in hexadecimal. */
static void assert_repeats(const char *text, const char *before, size_t count, const char *item,
                           const char *after)
{
    struct esi_parse_result term = parsed(text);
    struct bytes bytes = encoded(term.term), head = from_hex(before, strlen(before)),
                 body = from_hex(item, strlen(item)), tail = from_hex(after, strlen(after));
    struct decoded again;
    assert_int_equal(bytes.size, head.size + count * body.size + tail.size);
    assert_memory_equal(bytes.at, head.at, head.size);
    for (size_t i = 0; i < count; i++)
        assert_memory_equal(bytes.at + head.size + i * body.size, body.at, body.size);
    assert_memory_equal(bytes.at + head.size + count * body.size, tail.at, tail.size);
    assert_int_equal(decode(bytes.at, bytes.size, &again), ES_OK);
    assert_same(again.term, term.term, "a long term");
    decoded_free(&again);
    free(bytes.at), free(head.at), free(body.at), free(tail.at);
    esi_parse_free(&term);
}

/* Writes `before`, then `count` times `item`, then `after`. The caller frees the text. */
static char *repeated(const char *before, size_t count, const char *item, const char *after)
{
    size_t length = strlen(item), at = strlen(before);
    char *text = malloc(at + count * length + strlen(after) + 1);
    memcpy(text, before, at);
    for (size_t i = 0; i < count; i++, at += length)
        memcpy(text + at, item, length);
    strcpy(text + at, after);
    return text;
}

TEST(test_the_length_decides_the_form_of_lists_tuples_and_binaries)
{
    char *text = repeated("[7", 65534, ",7", "]");
    assert_repeats(text, "6bffff", 65535, "07", "");
    free(text);
    text = repeated("[7", 65535, ",7", "]");
    assert_repeats(text, "6c00010000", 65536, "6107", "6a");
    free(text);
    text = repeated("[255", 65534, ",255", "|tail]");
    assert_repeats(text, "6c0000ffff", 65535, "61ff", "77047461696c");
    free(text);
    text = repeated("{0", 69999, ",0", "}");
    assert_repeats(text, "6900011170", 70000, "6100", "");
    free(text);
    assert_repeats("<<16#01:560000>>", "6d00011170", 69999, "00", "01");
    text = repeated("16#1", 25000, "0", "");
    assert_repeats(text, "6f000030d500", 12500, "00", "01");
    free(text);
}

/* 6c00000001 x 6a and 6801 x are one level; `levels` of them are in one another. */
static void check_deep(const char *open, size_t open_bytes, size_t levels, const char *close)
{
    char *hex = repeated("", levels, open, "6a");
    size_t size = levels * open_bytes + 1;
    struct bytes bytes = from_hex(hex, 2 * size);
    struct decoded term;
    free(hex);
    bytes.at = realloc(bytes.at, size + levels);
    if (*close != '\0') {
        memset(bytes.at + size, ESI_EXT_NIL, levels);
        size += levels;
    }
    assert_int_equal(decode(bytes.at, size, &term), ES_OK);
    assert_int_equal(term.length, size);
    struct bytes again = encoded_in_pieces(term.term, 65536);
    assert_int_equal(again.size, size);
    assert_memory_equal(again.at, bytes.at, size);
    free(again.at);
    decoded_free(&term);
    free(bytes.at);
}

TEST(test_a_million_levels_need_no_stack)
{
    check_deep("6801", 2, 1000000, "");
    check_deep("6c00000001", 5, 1000000, "6a");
}

static void assert_is_tail(const char *tail, const char *text)
{
    char *hex = repeated("", 100000, "6c00000000", tail), printed[16];
    struct bytes bytes = from_hex(hex, strlen(hex));
    struct decoded term;
    assert_int_equal(decode(bytes.at, bytes.size, &term), ES_OK);
    es_print(printed, sizeof printed, term.term);
    assert_string_equal(printed, text);
    decoded_free(&term);
    free(bytes.at);
    free(hex);
}

TEST(test_a_chain_of_empty_lists_is_its_tail)
{
    assert_is_tail("6105", "5");
    assert_is_tail("68016105", "{5}");
    assert_is_tail("6c0000000161056a", "[5]");
}

/* ---- limits and errors ---- */

TEST(test_a_new_atom_is_made_only_when_that_is_allowed)
{
    static const char hex[] = "6802"
                              "770a"
                              "6272616e645f6e6577"
                              "31"
                              "770a"
                              "6272616e645f6e6577"
                              "32";
    struct bytes bytes = from_hex(hex, sizeof hex - 1);
    struct esi_decoder decoder = {.new_atoms = 1};
    uint64_t words[3];
    struct esi_offheap *chain = NULL;
    struct decoded term;
    es_atom atom;
    es_term out;
    assert_int_equal(decode_with((struct esi_decoder){0}, bytes.at, bytes.size, &term), ES_ENOTFOUND);
    decoded_free(&term);
    assert_int_equal(es_atom_find("brand_new1", 10, &atom), ES_ENOTFOUND);
    assert_int_equal(esi_decode(&decoder, bytes.at, words, &chain, &out), ES_ENOTFOUND);
    assert_int_equal(decoder.new_atoms, 0);
    assert_int_equal(es_atom_find("brand_new1", 10, &atom), ES_OK);
    assert_int_equal(es_atom_find("brand_new2", 10, &atom), ES_ENOTFOUND);
    free(bytes.at);
}

TEST(test_an_atom_of_the_frame_is_found_by_its_number)
{
    static const uint8_t bytes[] = {ESI_EXT_SMALL_TUPLE, 2, ESI_EXT_ATOM_REF, 1, ESI_EXT_ATOM_REF, 0};
    const es_atom atoms[] = {es_am_ok, es_am_error};
    struct decoded term;
    assert_int_equal(
        decode_with((struct esi_decoder){.atoms = atoms, .atom_count = 2}, bytes, sizeof bytes, &term),
        ES_OK);
    assert_prints(term.term, "{error,ok}");
    decoded_free(&term);
    assert_int_equal(
        decode_with((struct esi_decoder){.atoms = atoms, .atom_count = 1}, bytes, sizeof bytes, &term),
        ES_EINVAL);
}

TEST(test_a_pattern_or_an_infinite_number_has_no_bytes)
{
    uint64_t size;
    assert_int_equal(esi_encode_measure(es_lend(ES_TUPLE(1, ES_ANY)), NULL, &size), ES_EINVAL);
    assert_int_equal(esi_encode_measure(es_lend(ES_TUPLE(1, __builtin_inf())), NULL, &size), ES_EINVAL);
    assert_int_equal(esi_encode_measure(es_none(), NULL, &size), ES_EINVAL);
}

TEST(test_each_lack_of_memory_is_reported_and_leaves_nothing_behind)
{
    struct esi_parse_result term =
        parsed("{<<0:800>>,#{a=>[[[[[[[[[[[[[[[[[[[[b,1],1],1],1],1],1],1],1],1],1],"
               "1],1],1],1],1],1],1],1],1],1]},<<1:800>>}");
    struct bytes bytes = encoded(term.term);
    int64_t before = esi_shared_live();
    int failures = 0;
    for (unsigned n = 1;; n++) {
        struct decoded again;
        esi_fail_after(n);
        es_err error = decode(bytes.at, bytes.size, &again);
        bool failed = esi_fail_stop();
        assert_int_equal(error, failed ? ES_ENOMEM : ES_OK);
        decoded_free(&again);
        assert_int_equal(esi_shared_live(), before);
        if (!failed)
            break;
        failures++;
    }
    assert_true(failures >= 3);
    for (unsigned n = 1;; n++) {
        uint64_t size;
        esi_fail_after(n);
        es_err error = esi_encode_measure(term.term, NULL, &size);
        if (!esi_fail_stop())
            break;
        assert_int_equal(error, ES_ENOMEM);
    }
    free(bytes.at);
    esi_parse_free(&term);
}
