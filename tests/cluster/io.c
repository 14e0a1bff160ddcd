/* io.c - proves that the output of Erlang's io:format() is the same here, and what es_io_write() returns when
 * it goes to another node. The expected texts are those that io_lib:format/2 of OTP 25 returns. */
#include <engset.h>
#include <engset/cluster.h>
#include "cluster/io/format.h"
#include "cluster/io/group_leader.h"
#include "story.h"
#include "term/atom.h"

ES_ATOMS(abcdef, ab);

/* ---- io:format() ---- */

/* Returns whether the text is `expected`; NULL: the arguments do not fit the format. */
static bool writes(const char *format, es_literal arguments, const char *expected)
{
    char *text = NULL;
    size_t size;
    FILE *to = open_memstream(&text, &size);
    bool is_right = esi_write_format(to, es_lend(ES_T(format)), es_lend(arguments));
    fclose(to);
    bool is_expected = is_right == (expected != NULL) && (!expected || strcmp(text, expected) == 0);
    if (!is_expected)
        print_message("%s: %s \"%s\"\n", format, is_right ? "writes" : "refuses after", text);
    free(text);
    return is_expected;
}

REAL_STORY(texts_are_written_as_by_erlang, 1, "")
{
    EXPECT(writes("~s ~ts|", ES_LIST("text", abcdef), "text abcdef|"));
    EXPECT(writes("~10..xs|~-10..xs|", ES_LIST("ab", "ab"), "xxxxxxxxab|abxxxxxxxx|"));
    EXPECT(
        writes("~5ts|~5.1ts|~.2ts|", ES_LIST("h\u00e9", "h\u00e9", "h\u00e9x"), "   h\u00e9|    h|h\u00e9|"));
    EXPECT(writes("~3s|~.5s|~0s|", ES_LIST(abcdef, ab, ab), "abc|ab   ||"));
    EXPECT(writes("~s", ES_LIST(ES_LIST(ES_LIST('a'), ES_CONS("b", "c"))), "abc"));
    EXPECT(writes("~s", ES_LIST(1.5), NULL));
    EXPECT(writes("~c~3c|~5.3c|~*c", ES_LIST('a', 'b', 'c', 2, 'd'), "abbb|  ccc|dd"));
    EXPECT(writes("~c", ES_LIST(ab), NULL));
}

REAL_STORY(numbers_are_written_as_by_erlang, 1, "")
{
    EXPECT(writes("~b ~3..0B ~2B", ES_LIST(-7, 7, 12345), "-7 007 **"));
    EXPECT(writes("~.16b ~2.16.0B ~.16B", ES_LIST(255, 10, -255), "ff 0A -FF"));
    EXPECT(writes("~.2b ~.36B ~.16b", ES_LIST(0, -1295, UINT64_MAX), "0 -ZZ ffffffffffffffff"));
    EXPECT(writes("~.1b", ES_LIST(1), NULL));
    EXPECT(writes("~.37b", ES_LIST(1), NULL));
    EXPECT(writes("~b", ES_LIST(ab), NULL));
    EXPECT(writes("~f ~.2f ~8.3f|~3.2f", ES_LIST(1.5, 1.5, 2.0, 10.25), "1.500000 1.50    2.000|***"));
    EXPECT(writes("~e ~.3e ~10.3e|", ES_LIST(1.5, 1.5e-120, -123.456), "1.50000e+0 1.50e-120   -1.23e+2|"));
    EXPECT(writes("~g ~g ~g ~.2g", ES_LIST(0.05, 12345.678, 123.456, 123.456),
                  "5.00000e-2 1.23457e+4 123.456 1.2e+2"));
    EXPECT(writes("~.1g ~.1g ~g", ES_LIST(0.5, 5.0, 0.0), "0.5 5.0e+0 0.00000e+0"));
    EXPECT(writes("~f", ES_LIST(3), NULL));
}

/* Returns whether 10^`zeros` is written in base 16. */
static bool writes_in_hex(size_t zeros)
{
    char *decimal = es_alloc(zeros + 2), *text = NULL;
    size_t size;
    es_term number = es_none();
    memset(decimal, '0', zeros + 1);
    decimal[0] = '1';
    decimal[zeros + 1] = '\0';
    EXPECT(es_parse_term(decimal, &number) == ES_OK);
    FILE *to = open_memstream(&text, &size);
    const bool is_written = esi_write_format(to, es_lend(ES_T("~.16b")), es_lend(ES_LIST(number)));
    EXPECT(fclose(to) == 0);
    free(text);
    return is_written;
}

REAL_STORY(a_number_in_another_base_has_at_most_ten_thousand_decimal_digits, 1, "")
{
    EXPECT(writes_in_hex(9999) && !writes_in_hex(10000));
}

REAL_STORY(a_float_has_its_digits_in_each_decade, 1, "")
{
    EXPECT(writes("~g ~g ~g ~g", ES_LIST(0.1, 1.0, 10.0, 100.0), "0.100000 1.00000 10.0000 100.000"));
    EXPECT(writes("~g ~g ~g", ES_LIST(1000.0, 10000.0, -99.5), "1000.00 1.00000e+4 -99.5000"));
    EXPECT(writes("~.2e ~.1f", ES_LIST(1.0, 1.0), "1.0e+0 1.0"));
    EXPECT(writes("~.1e", ES_LIST(1.0), NULL) && writes("~.0f", ES_LIST(1.0), NULL));
}

REAL_STORY(a_value_that_just_fits_its_field_is_written, 1, "")
{
    EXPECT(writes("~3b|~-4b|~*.*f|~.10B", ES_LIST(123, 12, 5, 2, 1.5, 19), "123|12  | 1.50|19"));
    EXPECT(writes("~.36b ~.36B", ES_LIST(INT64_C(1047601316295595), INT64_C(1047601316295595)),
                  "abcdefghij ABCDEFGHIJ"));
    EXPECT(writes("~lp ~kp ~Kp ~2P|~3~", ES_LIST(ab, ab, ab, abcdef, 9), "ab ab ab abcdef|~~~"));
    EXPECT(writes("~tc", ES_LIST(0x10ffff), "\xf4\x8f\xbf\xbf") && writes("~tc", ES_LIST(0x110000), NULL));
    EXPECT(writes("~W", ES_LIST(ab), NULL) && writes("~s", ES_LIST(ES_CONS('a', 'b')), NULL));
}

REAL_STORY(terms_are_written_as_by_erlang, 1, "")
{
    EXPECT(writes("~p ~20p|~w", ES_LIST(ES_LIST(1), ab, "b"), "[1] ab|<<\"b\">>"));
    EXPECT(writes("~W ~P", ES_LIST(ab, 9, ab, 9), "ab ab"));
    EXPECT(writes("~9w|~-9w|~4w|~.4w", ES_LIST(abcdef, abcdef, abcdef, 7), "   abcdef|abcdef   |****|   7"));
    EXPECT(writes("~~~n~2n~i~w", ES_LIST(1, 2), "~\n\n\n2"));
}

REAL_STORY(formats_without_their_arguments_are_refused, 1, "")
{
    EXPECT(writes("~w", ES_T(es_nil()), NULL));
    EXPECT(writes("~w", ES_LIST(1, 2), NULL));
    EXPECT(writes("~", ES_T(es_nil()), NULL));
    EXPECT(writes("~q", ES_LIST(1), NULL));
    EXPECT(writes("~*c", ES_LIST(ab, 1), NULL));
    EXPECT(writes("~99999999999c", ES_LIST('a'), NULL));
}

/* Another node may have made it by mistake: the stack of the process is limited. */
REAL_STORY(lists_in_lists_without_end_are_refused, 1, "")
{
    enum { DEPTH = 200000 };
    es_builder *b = es_builder_new();
    for (int i = 0; i < DEPTH; i++)
        es_build_list(b);
    for (int i = 0; i < DEPTH; i++)
        es_build_end(b);
    es_term deep = es_builder_finish(b);
    EXPECT(writes("~s", ES_LIST(deep), NULL));
    es_drop(deep);
}

/* ---- es_io_write() ---- */

REAL_STORY(a_text_for_a_lost_node_is_told_as_an_error, 1, "")
{
    esi_group_leader_set((es_pid){5, esi_atom_index(abcdef), 1});
    EXPECT(es_io_write("text") == ES_ECLOSED);
}
