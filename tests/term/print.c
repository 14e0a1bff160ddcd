/* tests/term/print.c - the text of a term at the limits: quotes, escapes, long integers, short buffers. */
#include "term_data.h"
#include <engset/match.h>
#include "base/fail.h"
#include "base/utf8.h"
#include "term/print.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

static es_term atom_of(const char *text, size_t length)
{
    es_atom atom;
    assert_int_equal(es_atom_make(text, length, &atom), ES_OK);
    return es_from_atom(atom);
}

/* Valid until the next call. */
static const char *bounded(const char *source, struct esi_print_limits limits)
{
    static char bytes[1024];
    struct esi_text text;
    struct esi_parse_result term = parsed(source);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_print_bounded(&text, term.term, limits);
    esi_parse_free(&term);
    return bytes;
}

/* `depth` lists in one another, at most 30. Valid until the next call. */
static const char *nested(size_t depth)
{
    static char text[64];
    memset(text, '[', depth);
    text[depth] = '1';
    memset(text + depth + 1, ']', depth);
    text[2 * depth + 1] = '\0';
    return text;
}

/* ---------------------------------------------------------------- atoms */

TEST(test_each_reserved_word_has_quotes_and_a_longer_word_has_none)
{
    static const char *const words[] = {"after",  "and",     "andalso", "band", "begin", "bnot", "bor",
                                        "bsl",    "bsr",     "bxor",    "case", "catch", "cond", "div",
                                        "end",    "fun",     "if",      "let",  "not",   "of",   "or",
                                        "orelse", "receive", "rem",     "try",  "when",  "xor"};
    char text[16];
    for (size_t i = 0; i < COUNT_OF(words); i++) {
        snprintf(text, sizeof text, "'%s'", words[i]);
        assert_prints(atom_of(words[i], strlen(words[i])), text);
        snprintf(text, sizeof text, "%ss", words[i]);
        assert_prints(atom_of(text, strlen(text)), text);
    }
    assert_prints(atom_of("rec", 3), "rec");
}

static bool is_small_letter(uint32_t c)
{
    return (c >= 'a' && c <= 'z') || (c >= 0xdf && c <= 0xff && c != 0xf7);
}

static bool has_quotes(const char *text, size_t length)
{
    char printed[32];
    es_print(printed, sizeof printed, atom_of(text, length));
    return printed[0] == '\'';
}

TEST(test_an_atom_has_no_quotes_if_it_is_a_name_of_latin_1)
{
    for (uint32_t c = 0; c <= 0x101; c++) {
        char text[8] = "x";
        size_t length = esi_utf8_encode(c, text + 1);
        bool is_capital = (c >= 'A' && c <= 'Z') || (c >= 0xc0 && c <= 0xde && c != 0xd7);
        bool may_follow = is_small_letter(c) || is_capital || (c >= '0' && c <= '9') || c == '_' || c == '@';
        assert_int_equal(has_quotes(text + 1, length), !is_small_letter(c));
        assert_int_equal(has_quotes(text, length + 1), !may_follow);
    }
}

TEST(test_a_character_that_cannot_be_seen_is_escaped_in_an_atom)
{
    static const struct {
        uint32_t c;
        const char *text;
    } characters[] = {{0, "'\\000'"},         {7, "'\\007'"},   {8, "'\\b'"},     {9, "'\\t'"},
                      {10, "'\\n'"},          {11, "'\\v'"},    {12, "'\\f'"},    {13, "'\\r'"},
                      {14, "'\\016'"},        {27, "'\\e'"},    {31, "'\\037'"},  {' ', "' '"},
                      {'"', "'\"'"},          {'\'', "'\\''"},  {'\\', "'\\\\'"}, {'~', "'~'"},
                      {127, "'\\d'"},         {128, "'\\200'"}, {159, "'\\237'"}, {160, "'\xc2\xa0'"},
                      {0xfffe, "'\\x{FFFE}'"}};
    for (size_t i = 0; i < COUNT_OF(characters); i++) {
        char text[4];
        assert_prints(atom_of(text, esi_utf8_encode(characters[i].c, text)), characters[i].text);
    }
}

/* ---------------------------------------------------------------- binaries and integers */

TEST(test_a_binary_is_text_only_if_each_character_is_printable)
{
    static const uint32_t printable[] = {8, 13, 27, 32, 126, 0xa0, 0xd7ff, 0xe000, 0xfffd, 0x10000, 0x10ffff},
                          others[] = {0, 7, 14, 26, 28, 31, 127, 0x80, 0x9f, 0xfffe, 0xffff};
    char text[8] = "a", printed[64];
    for (size_t i = 0; i < COUNT_OF(printable); i++) {
        size_t size = 1 + esi_utf8_encode(printable[i], text + 1);
        es_print(printed, sizeof printed, es_lend(es_bytes(text, size)));
        assert_memory_equal(printed, "<<\"a", 4);
        assert_int_equal(strstr(printed, "/utf8") != NULL, printable[i] > 127);
    }
    for (size_t i = 0; i < COUNT_OF(others); i++) {
        size_t size = 1 + esi_utf8_encode(others[i], text + 1);
        es_print(printed, sizeof printed, es_lend(es_bytes(text, size)));
        assert_memory_equal(printed, "<<97,", 5);
    }
}

TEST(test_these_texts_are_printed_as_they_are_written)
{
    static const char *const texts[] = {"<<\"\xc3\xa9z\"/utf8>>",
                                        "<<\"'\\\"\\\\\">>",
                                        "<<97,195>>",
                                        "<<97,1:1>>",
                                        "<<127:7>>",
                                        "<<0:1>>",
                                        "''",
                                        "[a,b|c]",
                                        "[[]|<<>>]",
                                        "[a|{b}]",
                                        "fun 'A':'b c'/255",
                                        "-1",
                                        "10000000000000000000",
                                        "9999999999999999999",
                                        "100000000000000000000000000000000000001",
                                        "-18446744073709551616",
                                        "-1152921504606846976"};
    for (size_t i = 0; i < COUNT_OF(texts); i++) {
        struct esi_parse_result term = parsed(texts[i]);
        assert_prints(term.term, texts[i]);
        esi_parse_free(&term);
    }
}

TEST(test_an_integer_of_any_length_is_printed_in_base_10)
{
    char text[402] = "-";
    for (size_t length = 1; length <= 400; length++) {
        text[length] = (char)('9' - length * length % 10);
        struct esi_parse_result term = parsed(text);
        assert_prints(term.term, text);
        esi_parse_free(&term);
    }
}

TEST(test_without_memory_an_integer_of_more_than_1024_bits_is_in_base_16)
{
    const struct esi_print_limits limits = {1, 1, 1};
    char text[300] = "-16#1", printed[sizeof text];
    for (size_t i = 0; i < 256; i++)
        text[5 + i] = "0123456789ABCDEF"[(i + i / 16) % 16];
    assert_string_equal(bounded(text, limits), text);
    struct esi_parse_result term = parsed(text);
    esi_fail_after(1);
    int64_t length = es_print(printed, sizeof printed, term.term);
    assert_true(esi_fail_stop());
    assert_int_equal(length, strlen(text));
    assert_string_equal(printed, text);
    esi_parse_free(&term);

    text[4] = '0'; /* 1024 bits at most */
    assert_null(strchr(bounded(text, limits), '#'));
}

/* ---------------------------------------------------------------- buffers and files */

TEST(test_a_buffer_of_each_size_gets_what_fits_and_a_nul)
{
    static const char whole[] = "{error,[12345,<<\"abc\">>]}";
    struct esi_parse_result term = parsed(whole);
    for (size_t size = 1; size <= sizeof whole + 1; size++) {
        char buffer[sizeof whole + 2];
        size_t kept = (size < sizeof whole ? size : sizeof whole) - 1;
        memset(buffer, '?', sizeof buffer);
        assert_int_equal(es_print(buffer, size, term.term), sizeof whole - 1);
        assert_memory_equal(buffer, whole, kept);
        assert_int_equal(buffer[kept], '\0');
        assert_int_equal(buffer[size], '?');
    }
    esi_parse_free(&term);
}

TEST(test_a_file_that_takes_nothing_is_an_error)
{
    FILE *file = fopen("/dev/null", "re");
    assert_non_null(file);
    assert_int_equal(es_fprint(file, es_lend(es_am_ok)), ES_EOS);
    assert_int_equal(fclose(file), 0);
}

TEST(test_a_deep_term_without_memory_is_an_error)
{
    char printed[64];
    struct esi_parse_result term = parsed(nested(30));
    FILE *file = fopen("/dev/null", "we");
    assert_non_null(file);
    esi_fail_after(1);
    assert_int_equal(es_print(printed, sizeof printed, term.term), ES_ENOMEM);
    assert_true(esi_fail_stop());
    assert_int_equal(strspn(printed, "["), strlen(printed));
    esi_fail_after(1);
    assert_int_equal(es_fprint(file, term.term), ES_ENOMEM);
    assert_true(esi_fail_stop());
    assert_int_equal(fclose(file), 0);
    esi_parse_free(&term);
}

/* ---------------------------------------------------------------- limits */

TEST(test_what_is_at_a_limit_is_whole_and_what_is_beyond_it_is_cut)
{
    static const struct {
        const char *source, *printed;
    } texts[] = {{"{1,2}", "{1,2}"},
                 {"{1,2,3}", "{1,2,...}"},
                 {"[1,2]", "[1,2]"},
                 {"[1,2,3]", "[1,2,...]"},
                 {"[1|2]", "[1|2]"},
                 {"#{a=>1,b=>2}", "#{a => 1,b => 2}"},
                 {"#{a=>1,b=>2,c=>3}", "#{a => 1,b => 2,...}"},
                 {"{{1}}", "{{1}}"},
                 {"{{{1}}}", "{{...}}"},
                 {"<<1,2,3,4>>", "<<1,2,3,4>>"},
                 {"<<1,2,3,4,5>>", "<<1,2,3,4,...>>"},
                 {"<<1,2,3,4,1:1>>", "<<1,2,3,4,1:1>>"},
                 {"<<\"abc\xc3\xa9\"/utf8>>", "<<\"abc\",...>>"},
                 {"<<\"a\xf0\x9f\x98\x80\"/utf8>>", "<<\"a\",...>>"},
                 {"<<255,\"abcd\">>", "<<255,97,98,99,...>>"}};
    for (size_t i = 0; i < COUNT_OF(texts); i++)
        assert_string_equal(bounded(texts[i].source, (struct esi_print_limits){2, 2, 4}), texts[i].printed);
    assert_string_equal(bounded("{1}", (struct esi_print_limits){2, 0, 0}), "{...}");
    assert_string_equal(bounded("<<1>>", (struct esi_print_limits){2, 0, 0}), "<<...>>");
}

TEST(test_a_bounded_text_of_any_depth_closes_its_brackets)
{
    const char *text = bounded(nested(30), (struct esi_print_limits){100, 2, 2});
    size_t depth = strspn(text, "[");
    assert_in_range(depth, 8, 16);
    assert_memory_equal(text + depth, "...", 3);
    assert_int_equal(strspn(text + depth + 3, "]"), depth);
}

static bool is_cut_for_the_log(es_term term)
{
    char bytes[512];
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_print_short(&text, term);
    return strstr(bytes, "...") != NULL;
}

TEST(test_the_log_gets_8_levels_32_elements_and_128_bytes)
{
    char letters[129], text[64];
    memset(letters, 'x', sizeof letters);
    for (int more = 0; more <= 1; more++) {
        snprintf(text, sizeof text, "\"%.*s\"", 32 + more, letters);
        struct esi_parse_result deep = parsed(nested(8 + (size_t)more)), wide = parsed(text);
        assert_int_equal(is_cut_for_the_log(deep.term), more);
        assert_int_equal(is_cut_for_the_log(wide.term), more);
        assert_int_equal(is_cut_for_the_log(es_lend(es_bytes(letters, 128 + (size_t)more))), more);
        esi_parse_free(&deep);
        esi_parse_free(&wide);
    }
}
