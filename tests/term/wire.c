/* tests/term/wire.c - the external format beyond plain terms: funs, records, other names of this node, bytes that
 * are lent, compression. */
#include "term_data.h"
#include <engset/match.h>
#include "base/fail.h"
#include "case.h"
#include "term/atom.h"
#include "term/compare.h"
#include "term/compress.h"
#include "term/decode.h"
#include "term/encode.h"
#include "term/external.h"

enum { BYTES = 4096, WORDS = 16384 };

/* The terms of a test. They have no long binaries, and need not be freed. */
static uint64_t words[WORDS];
static size_t words_used;

static uint8_t wire[BYTES];

/* Writes the bytes to `wire` and returns their number. Blanks are skipped. */
static size_t from_hex(const char *hex)
{
    size_t size = 0;
    while (*(hex += strspn(hex, " "))) {
        wire[size++] = (uint8_t)strtoul((char[]){hex[0], hex[1], '\0'}, NULL, 16);
        hex += 2;
    }
    return size;
}

static es_err decode(const struct esi_alias *alias, size_t size, es_term *out)
{
    struct esi_decoder decoder = {.new_atoms = 100, .alias = alias};
    struct esi_offheap *chain = NULL;
    size_t length = 0, count = 0;
    es_err error = esi_decode_measure(&decoder, wire, size, &length, &count);
    if (error != ES_OK)
        return error;
    assert_true(words_used + count < WORDS);
    error = esi_decode(&decoder, wire, words + words_used, &chain, out);
    words_used += count;
    assert_int_equal(words[words_used], 0);
    assert_null(chain);
    return error;
}

static es_term decoded(const struct esi_alias *alias, size_t size)
{
    es_term term = es_none();
    assert_int_equal(decode(alias, size, &term), ES_OK);
    return term;
}

static size_t encode(const struct esi_alias *alias, es_term term)
{
    struct esi_encoder encoder;
    uint64_t measured = 0;
    esi_encode_start(&encoder, term);
    encoder.alias = alias;
    int64_t size = esi_encode_some(&encoder, wire, sizeof wire);
    esi_encode_end(&encoder);
    assert_int_equal(esi_encode_measure(term, alias, &measured), ES_OK);
    assert_int_equal(size, measured);
    return (size_t)size;
}

static es_atom atom_of(const char *text)
{
    es_atom atom;
    assert_int_equal(es_atom_make(text, strlen(text), &atom), ES_OK);
    return atom;
}

/* ---------------------------------------------------------------- funs and records */

/* Without its free variables, which follow. The decoder does not look at the size. */
#define FUN(module, index, uniq, count)                                                              \
    "70 00000000 01 000102030405060708090a0b0c0d0e0f 00000009 000000" count "7701" module "61" index \
    "61" uniq "58 77036e4068 00000001 00000000 00000005"
#define RECORD(module, name, count) "43 000000" count "00 7701" module "7701" name

static void assert_ascending(const char *const *hex)
{
    es_term terms[16];
    for (size_t i = 0; hex[i]; i++) {
        terms[i] = decoded(NULL, from_hex(hex[i]));
        assert_true(es_equal(terms[i], decoded(NULL, encode(NULL, terms[i]))));
        for (size_t j = 0; j < i; j++)
            if (es_compare(terms[j], terms[i]) >= 0 || es_compare(terms[i], terms[j]) <= 0)
                fail_msg("%s and %s", hex[j], hex[i]);
    }
}

TEST(test_funs_are_ordered_by_module_index_checksum_and_free_variables)
{
    assert_ascending((const char *const[]){
        FUN("61", "01", "02", "00"), FUN("61", "01", "02", "01") "6107", FUN("61", "01", "02", "01") "6108",
        FUN("61", "01", "02", "02") "6101 6101", FUN("61", "01", "02", "02") "6101 6102",
        FUN("61", "01", "03", "00"), FUN("61", "02", "01", "00"), FUN("62", "00", "00", "00"),
        "71 770161 770161 6100", NULL});
}

TEST(test_records_are_ordered_by_module_name_and_fields)
{
    assert_ascending((const char *const[]){
        RECORD("61", "62", "00"), RECORD("61", "62", "01") "770178 6101",
        RECORD("61", "62", "01") "770178 6102", RECORD("61", "62", "01") "770179 6100",
        "43 00000000 01 770161 770162", RECORD("61", "63", "00"), RECORD("62", "61", "00"), NULL});
}

TEST(test_a_fun_and_an_empty_record_have_a_text)
{
    assert_prints(decoded(NULL, from_hex(FUN("6d", "03", "04", "00"))), "#Fun<m.3.4>");
    assert_prints(decoded(NULL, from_hex(RECORD("6d", "72", "00"))), "#m:r{}");
}

TEST(test_each_of_many_funs_in_one_another_has_its_size)
{
    enum { FUNS = 40 };
    size_t one = from_hex(FUN("6d", "03", "04", "01")), size = FUNS * one + 1;
    for (size_t i = 1; i < FUNS; i++)
        memcpy(wire + i * one, wire, one);
    wire[size - 1] = ESI_EXT_NIL;
    es_term fun = decoded(NULL, size);
    assert_int_equal(encode(NULL, fun), size);
    for (size_t at = 0; at < size - 1; at += one)
        assert_int_equal(wire[at + 3] << 8 | wire[at + 4], size - at - 1);

    bool is_short = true;
    for (uint64_t n = 1; is_short; n++) {
        struct esi_encoder encoder;
        esi_encode_start(&encoder, fun);
        esi_fail_after(n);
        int64_t written = esi_encode_some(&encoder, wire, sizeof wire);
        is_short = esi_fail_stop();
        esi_encode_end(&encoder);
        assert_int_equal(written, is_short ? ES_ENOMEM : (int64_t)size);
    }
}

/* ---------------------------------------------------------------- bytes that are no term */

TEST(test_a_term_of_each_kind_without_its_end_is_refused)
{
    static const char *const terms[] = {"62 00000001",
                                        "46 3ff0000000000000",
                                        "76 0001 61",
                                        "73 01 61",
                                        "64 0001 61",
                                        "6b 0002 0102",
                                        "6c 00000001 6101 6a",
                                        "69 00000001 6a",
                                        "74 00000001 6101 6102",
                                        "6d 00000009 010203040506070809",
                                        "4d 00000001 01 80",
                                        "6e 01 00 01",
                                        "6f 00000001 00 01",
                                        "67 770161 00000001 00000002 03",
                                        "58 770161 00000001 00000002 00000003",
                                        "65 770161 00000001 02",
                                        "72 0001 770161 01 00000002",
                                        "5a 0001 770161 00000001 00000002",
                                        "66 770161 00000001 02",
                                        "59 770161 00000001 00000002",
                                        "78 770161 0000000000000001 00000002",
                                        "71 770161 770162 6200000001",
                                        "68 03 6101 6200000001 7709616161616161616161",
                                        FUN("61", "01", "02", "01") "6107",
                                        RECORD("61", "62", "01") "770178 6101"};
    es_term term;
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++) {
        size_t size = from_hex(terms[i]);
        for (size_t cut = 0; cut < size; cut++)
            assert_int_equal(decode(NULL, cut, &term), ES_EINVAL);
        term = decoded(NULL, size);
        assert_true(es_equal(decoded(NULL, sizeof wire), term));
    }
}

TEST(test_a_wrong_part_is_refused_also_if_more_bytes_follow)
{
    static const char *const terms[] = {
        "46 7ff0000000000000",
        "46 fff8000000000000",
        "52 00",
        "4d 00000001 00 80",
        "4d 00000001 09 80",
        "4d 00000000 01",
        "5a 0000 770161 00000001",
        "5a 0006 770161 00000001 00000001 00000002 00000003 00000004 00000005 00000006",
        "58 6101 00000001 00000002 00000003",
        "71 770161 770162 6a",
        "77 01 ff",
        "74 00000002 6101 6a 6101 6a",
        "74 00000002 6101 6800 6101 6800",
        "74 00000002 6800 6a 6800 6a",
        RECORD("61", "62", "01") "6101 6101"};
    es_term term;
    for (size_t i = 0; i < sizeof terms / sizeof *terms; i++) {
        size_t size = from_hex(terms[i]);
        assert_int_equal(decode(NULL, size, &term), ES_EINVAL);
        assert_int_equal(decode(NULL, sizeof wire, &term), ES_EINVAL);
    }
}

static es_err decode_old_float(const char *text, es_term *out)
{
    memset(wire, 0, 32);
    wire[0] = ESI_EXT_FLOAT;
    memcpy(wire + 1, text, strlen(text) + 1);
    return decode(NULL, 32, out);
}

TEST(test_a_float_in_the_old_form_must_be_a_number)
{
    static const char *const wrong[] = {"", "inf", "1.0e999", "1.0e", ".5", "0x10", "1 1"};
    es_term term = es_none();
    assert_int_equal(decode_old_float("-1.50000000000000000000e+01", &term), ES_OK);
    assert_prints(term, "-15.0");
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++)
        assert_int_equal(decode_old_float(wrong[i], &term), ES_EINVAL);
}

TEST(test_an_atom_has_255_characters_in_each_form)
{
    static const uint8_t tags[] = {ESI_EXT_ATOM, ESI_EXT_ATOM_UTF8};
    es_term term = es_none();
    for (size_t i = 0; i < sizeof tags; i++) {
        memset(wire, tags[i] == ESI_EXT_ATOM ? 0xe9 : 'e', 300);
        memcpy(wire, (uint8_t[]){tags[i], 1, 0}, 3);
        assert_int_equal(decode(NULL, 300, &term), ES_EINVAL);
        memcpy(wire, (uint8_t[]){tags[i], 0, 255}, 3);
        term = decoded(NULL, 300);
        assert_int_equal(encode(NULL, term), tags[i] == ESI_EXT_ATOM ? 3 + 510 : 2 + 255);
    }
}

/* ---------------------------------------------------------------- short binaries and atoms */

TEST(test_short_binaries_and_atoms_of_each_length_come_back)
{
    char text[ESI_BIN_INLINE_MAX];
    for (size_t i = 0; i < sizeof text; i++)
        text[i] = (char)('0' + i);
    for (size_t length = 0; length <= sizeof text; length++) {
        es_atom atom;
        assert_int_equal(es_atom_make(text, length, &atom), ES_OK);
        es_term term = es_lend(ES_TUPLE(es_bytes(text, length), atom, atom));
        es_term once = decoded(NULL, encode(NULL, term));
        assert_true(es_equal(decoded(NULL, encode(NULL, once)), term));
    }
}

/* The bytes of these atoms fill a word alike. */
TEST(test_atoms_of_one_letter_and_several_lengths_stay_apart)
{
    es_term term =
        es_lend(ES_TUPLE(atom_of("a"), atom_of("aa"), atom_of("aaa"), atom_of("aaaa"), atom_of("aaaaa"),
                         atom_of("aaaaaaaa"), atom_of("aaaaaaaaa"), atom_of("aaaabaaaa")));
    assert_true(es_equal(decoded(NULL, encode(NULL, term)), term));
}

TEST(test_a_full_table_of_atoms_is_an_error_of_its_own)
{
    es_term term;
    esi_atom_set_limit(esi_atom_count());
    es_err error = decode(NULL, from_hex("77 03 3f3f3f"), &term);
    esi_atom_set_limit(ESI_ATOM_LIMIT_DEFAULT);
    assert_int_equal(error, ES_ELIMIT);
}

TEST(test_a_frame_lists_255_atoms_and_one_of_those_that_share_a_slot)
{
    static struct esi_atom_cache cache;
    esi_atom_cache_next(&cache);
    for (uint32_t i = 0; i < ESI_ATOM_REFS; i++) {
        assert_int_equal(esi_atom_cache_place(&cache, i), i);
        assert_int_equal(esi_atom_cache_place(&cache, i + ESI_ATOM_SLOTS), -1);
    }
    assert_int_equal(esi_atom_cache_place(&cache, ESI_ATOM_REFS), -1);
    assert_int_equal(esi_atom_cache_place(&cache, 7), 7);
    assert_int_equal(cache.new_count, ESI_ATOM_REFS);
}

/* Otherwise the other node reads the atom that now has the old place. */
TEST(test_a_frame_lists_an_atom_that_was_last_sent_four_billion_frames_ago)
{
    static struct esi_atom_cache cache;
    esi_atom_cache_next(&cache);
    assert_int_equal(esi_atom_cache_place(&cache, 1), 0);
    cache.frame += UINT32_MAX - 10;
    for (int i = 0; i < 10; i++) {
        esi_atom_cache_next(&cache);
        assert_int_equal(esi_atom_cache_place(&cache, 2), 0);
    }
    esi_atom_cache_next(&cache);
    assert_int_equal(esi_atom_cache_place(&cache, 2), 0);
    assert_int_equal(esi_atom_cache_place(&cache, 1), 1);
}

TEST(test_the_text_of_an_atom_is_sent_again_only_if_its_frame_was_not_sent)
{
    static struct esi_atom_cache cache;
    esi_atom_cache_next(&cache);
    assert_int_equal(esi_atom_cache_place(&cache, 1), 0);
    for (int is_sent = 0; is_sent <= 1; is_sent++) {
        esi_atom_cache_next(&cache);
        assert_int_equal(esi_atom_cache_place(&cache, 2), 0);
        assert_int_equal(esi_atom_cache_place(&cache, 1), 1);
        assert_true(cache.used[0].is_new && !cache.used[1].is_new && cache.new_count == 1);
        if (!is_sent)
            esi_atom_cache_undo(&cache);
    }
}

/* ---------------------------------------------------------------- identifiers */

TEST(test_a_port_has_the_short_form_up_to_28_bits)
{
    for (uint64_t id = (1 << 28) - 1; id <= 1 << 28; id++) {
        es_term port = es_lend(((es_port){id, esi_atom_index(atom_of("a@h")), 7}));
        size_t size = encode(NULL, port);
        assert_int_equal(wire[0], id < 1 << 28 ? ESI_EXT_NEW_PORT : ESI_EXT_V4_PORT);
        assert_true(es_equal(decoded(NULL, size), port));
    }
}

TEST(test_identifiers_of_an_earlier_life_of_this_node_are_not_its_own)
{
    es_pid pid = ES_NO_PID;
    es_ref ref = {0};
    esi_node_set(atom_of("here@h"), 7);
    size_t size = encode(NULL, es_lend(ES_TUPLE(((es_pid){5, 0, 0}), ((es_ref){.id = 6}))));
    assert_true(es_match(decoded(NULL, size), ES_TUPLE(&pid, &ref)));
    assert_true(pid.node == 0 && es_ref_equal(ref, (es_ref){.id = 6}));
    esi_node_set(atom_of("here@h"), 8);
    assert_true(es_match(decoded(NULL, size), ES_TUPLE(&pid, &ref)));
    assert_true(pid.node != 0 && pid.creation == 7 && ref.node == pid.node && ref.creation == 7);
    esi_node_set(es_am_nonode_nohost, 0);
}

TEST(test_under_an_alias_own_pids_have_its_name_and_one_stands_for_another)
{
    const struct esi_alias alias = {
        .node = atom_of("alias@h"), .here = 9, .there = {4, esi_atom_index(atom_of("there@h")), 3}};
    const es_pid far = {9, alias.there.node, 3};
    esi_node_set(atom_of("here@h"), 7);
    es_term term = es_lend(ES_TUPLE(((es_pid){5, 0, 0}), ((es_pid){9, 0, 0}), far, ((es_ref){.id = 6})));
    size_t size = encode(&alias, term);
    assert_true(es_match(decoded(NULL, size),
                         ES_TUPLE(((es_pid){5, esi_atom_index(alias.node), 0}), alias.there, far, ES_ANY)));
    assert_true(es_equal(decoded(&alias, size), term));
    esi_node_set(es_am_nonode_nohost, 0);
}

TEST(test_only_references_that_the_peer_did_not_make_are_covered)
{
    const struct esi_alias alias = {.node = atom_of("alias@h"), .maker = esi_atom_index(atom_of("there@h"))};
    const es_ref refs[] = {{1, 0, alias.maker, 3, 4, 3},
                           {1, 0, esi_atom_index(atom_of("third@h")), 3, 4, 3},
                           {.id = 1, .pid = 2}};
    for (size_t i = 0; i < sizeof refs / sizeof *refs; i++) {
        es_ref seen = {0}, back = {0};
        size_t size = encode(&alias, es_lend(refs[i]));
        assert_true(es_get_ref(decoded(NULL, size), &seen) && es_get_ref(decoded(&alias, size), &back));
        assert_int_equal(seen.id == 1, refs[i].node == alias.maker);
        assert_true(es_ref_equal(back, refs[i]));
    }
}

/* ---------------------------------------------------------------- long binaries */

TEST(test_the_encoder_lends_a_long_binary_and_goes_on_behind_it)
{
    static const uint8_t bytes[20000];
    struct esi_encoder encoder;
    size_t count = 0;
    esi_encode_start(&encoder, es_lend(ES_TUPLE(es_bytes(bytes, sizeof bytes), 7)));
    assert_int_equal(esi_encode_some(&encoder, wire, 4), 4);
    assert_null(esi_encode_lend(&encoder, 8000, &count)); /* the length is not written yet */
    assert_int_equal(esi_encode_some(&encoder, wire, 3), 3);
    assert_ptr_equal(esi_encode_lend(&encoder, 8000, &count), bytes);
    assert_int_equal(count, 8000);
    assert_ptr_equal(esi_encode_lend(&encoder, 50000, &count), bytes + 8000);
    assert_int_equal(count, 12000);
    assert_int_equal(esi_encode_some(&encoder, wire, 10), 2);
    assert_int_equal(wire[1], 7);
    esi_encode_end(&encoder);
}

/* Does a binary of `size` bytes refer to the memory of `home_size` bytes that it came in? */
static bool refers_to_its_home(uint32_t size, size_t home_size)
{
    struct esi_decoder decoder = {.home = esi_shared_new(home_size)};
    struct esi_offheap *chain = NULL;
    uint64_t box[ESI_SHARED_WORDS];
    uint8_t *bytes = esi_shared_bytes(decoder.home);
    int64_t live = esi_shared_live();
    es_term term = es_none();
    es_bin bin = {0};
    memset(bytes, 'x', home_size);
    memcpy(bytes, (uint8_t[]){ESI_EXT_BINARY, 0, (uint8_t)(size >> 16), (uint8_t)(size >> 8), (uint8_t)size},
           5);
    assert_int_equal(esi_decode(&decoder, bytes, box, &chain, &term), ES_OK);
    assert_true(es_get_bin(term, &bin) && bin.size == size);
    bool refers = bin.data == bytes + 5;
    esi_shared_unref(decoder.home);
    assert_int_equal(esi_shared_live(), live);
    esi_offheap_release(chain);
    assert_int_equal(esi_shared_live(), live - 1);
    return refers;
}

TEST(test_only_a_long_binary_that_is_most_of_its_buffer_keeps_the_buffer)
{
    assert_true(refers_to_its_home(70000, 100000));
    assert_false(refers_to_its_home(70000, 150000));
    assert_false(refers_to_its_home(1000, 1005));
}

TEST(test_a_binary_that_is_longer_than_the_format_allows_has_no_bytes)
{
    uint64_t size = 0;
    /* Measuring reads none of the bytes. */
    assert_int_equal(esi_encode_measure(es_lend(es_bytes(wire, UINT32_MAX)), NULL, &size), ES_OK);
    assert_int_equal(size, UINT64_C(5) + UINT32_MAX);
    assert_int_equal(esi_encode_measure(es_lend(es_bytes(wire, UINT64_C(1) << 32)), NULL, &size), ES_ELIMIT);
}

/* ---------------------------------------------------------------- compression */

TEST(test_a_stream_is_uncompressed_to_its_size_and_to_no_other)
{
    enum { SIZE = 100000 };
    static uint8_t plain[SIZE + 1];
    size_t size = sizeof wire, taken = sizeof wire;
    memset(plain, 'x', sizeof plain);
    assert_false(esi_compress(plain, SIZE, wire, &(size_t){10}));
    if (!esi_compress(plain, SIZE, wire, &size))
        skip_since("there is no zlib");
    assert_true(size < sizeof wire && esi_uncompressed_max(size) >= SIZE);
    assert_true(esi_uncompressed_max(1000) >= 1032000);
    assert_int_equal(esi_uncompress(wire, &taken, plain, SIZE), ES_OK);
    assert_int_equal(taken, size);
    assert_int_equal(esi_uncompress(wire, &(size_t){size}, plain, SIZE + 1), ES_EINVAL);
    assert_int_equal(esi_uncompress(wire, &(size_t){size}, plain, SIZE - 1), ES_EINVAL);
    assert_int_equal(esi_uncompress(wire, &(size_t){size - 1}, plain, SIZE), ES_EINVAL);
}
