/* tests/term/parse.c - each form of Erlang text is read as Erlang reads it, and each mistake has its message. */
#include "term_data.h"
#include "base/fail.h"

struct pair {
    const char *text, *printed;
};

#define assert_all_read(...) assert_read((const struct pair[]){__VA_ARGS__, {NULL, NULL}})

static void assert_read(const struct pair *pairs)
{
    for (; pairs->text; pairs++) {
        struct esi_parse_result term = parsed(pairs->text);
        assert_prints(term.term, pairs->printed);
        esi_parse_free(&term);
    }
}

TEST(test_each_escape_is_its_character)
{
    assert_all_read({"\"\\b\\d\\e\\f\\n\\r\\s\\t\\v\"", "[8,127,27,12,10,13,32,9,11]"},
                    {"\"\\\\\\\"\\'\\q\"", "[92,34,39,113]"},
                    {"\"\\0\\7\\18\\101\\1011\\777\\8\"", "[0,7,1,56,65,65,49,511,56]"},
                    {"\"\\x41\\x4a1\\xfF\"", "[65,74,49,255]"},
                    {"\"\\x{0}\\x{41}\\x{20AC}\\x{10FFFF}\"", "[0,65,8364,1114111]"},
                    {"\"\\^@\\^A\\^a\\^z\\^_\"", "[0,1,1,26,31]"},
                    {"\"\xc3\xa9\xf0\x9f\x98\x80\"", "[233,128512]"}, {"\"\"", "[]"},
                    {"{'long one','b',\"\",''}", "{'long one',b,[],''}"});
}

TEST(test_each_form_of_an_integer_is_read)
{
    assert_all_read({"[+1,-0,007,1_000_000]", "[1,0,7,1000000]"},
                    {"[2#101,-8#17,10#99,16#fF,36#z,36#Z,16#f_f]", "[5,-15,99,255,35,35,255]"},
                    {"[$a,-$a,+$a,$ ,$\\n,$\xe2\x82\xac,$%]", "[97,-97,97,32,10,8364,37]"},
                    {"36#zzzzzzzzzzzzzzzzzzzzzzzzzz", "29098125988731506183153025616435306561535"},
                    {"-16#10000000000000000", "-18446744073709551616"});
}

TEST(test_each_form_of_a_float_is_read)
{
    assert_all_read(
        {"[1.5e1,1.5E1,1.5e+1,1.5e-1,-9.09,+0.9,-0.0]", "[15.0,15.0,15.0,0.15,-9.09,0.9,-0.0]"},
        {"[1.0e09,1.0e90,1.0e-999]", "[1.0e9,1.0e90,0.0]"}, {"1.", "1"}, {"1.5.", "1.5"},
        {"{\"a long string before it\",2.5}",
         "{[97,32,108,111,110,103,32,115,116,114,105,110,103,32,98,101,102,111,114,101,32,105,116],2.5}"});
}

TEST(test_each_form_of_a_segment_is_read)
{
    assert_all_read({"<< >>", "<<>>"}, {"<<257,-1,$\\0,9>>", "<<1,255,0,9>>"}, {"<<1:0>>", "<<>>"},
                    {"<< 258 : 16 / big , 1 >>", "<<1,2,1>>"}, {"<<258:16/little,258:16>>", "<<2,1,1,2>>"},
                    {"<<-2:16/integer-signed-little,1/unsigned>>", "<<254,255,1>>"},
                    {"<<1:4,16#1234:16/little,15:4>>", "<<19,65,47>>"}, {"<<1:1,\"a\">>", "<<176,1:1>>"},
                    {"<<0,\"\xc3\xa9\xc3\xbf\">>", "<<0,233,255>>"},
                    {"<<0,\"\xc3\xa9\"/utf8,233/utf8,233>>", "<<0,195,169,195,169,233>>"},
                    {"<<0/utf8,16#10ffff/utf8>>", "<<0,244,143,191,191>>"});
}

TEST(test_a_segment_has_the_twos_complement_of_any_integer)
{
    assert_all_read({"<<-2:72>>", "<<255,255,255,255,255,255,255,255,254>>"},
                    {"<<2:72>>", "<<0,0,0,0,0,0,0,0,2>>"},
                    {"<<16#10000000000000002:80>>", "<<0,1,0,0,0,0,0,0,0,2>>"},
                    {"<<-16#10000000000000002:80>>", "<<255,254,255,255,255,255,255,255,255,254>>"},
                    {"<<-16#20000000000000000:80>>", "<<255,254,0,0,0,0,0,0,0,0>>"},
                    {"<<-16#8000000000000000:72>>", "<<255,128,0,0,0,0,0,0,0>>"},
                    {"<<16#10000000000000001:65>>", "<<128,0,0,0,0,0,0,0,1:1>>"});
}

TEST(test_blanks_comments_and_funs_are_read)
{
    assert_all_read({"\t{\r\n1 ,\xc2\x80\xc2\xa0[ ] , #{ } }\f", "{1,[],#{}}"}, {"%\n1%", "1"},
                    {"[1 | [2 | []]]", "[1,2]"}, {"#{b => 1 , a => 2}", "#{a => 2,b => 1}"},
                    {"fun\n'M' : f / 10", "fun 'M':f/10"}, {"[funny,fun_,a@b]", "[funny,fun_,a@b]"},
                    {"\xc3\xa9t\xc3\xa9", "\xc3\xa9t\xc3\xa9"});
}

/* ---------------------------------------------------------------- mistakes */

struct mistake {
    const char *text;
    size_t column;
    const char *expected;
};

#define assert_all_refused(...) assert_refused((const struct mistake[]){__VA_ARGS__, {NULL, 0, NULL}})

static void assert_refused(const struct mistake *it)
{
    for (; it->text; it++) {
        struct esi_parse_result result;
        es_err error = esi_parse(it->text, strlen(it->text), &result);
        if (error != ES_ESYNTAX || result.column != it->column || strcmp(result.expected, it->expected) != 0)
            fail_msg("%s: %s, column %zu: %s", it->text, es_err_name(error), result.column, result.expected);
        assert_string_equal(result.code, "E0701");
    }
}

TEST(test_a_mistake_between_terms_names_what_came_before_it)
{
    assert_all_refused(
        {"", 1, "expected a term"}, {"[1,]", 4, "expected a term after ','"},
        {"a b", 3, "expected the end after atom"}, {"1.5e", 4, "expected the end after number"},
        {"1_", 2, "expected the end after number"}, {"2#12", 4, "expected the end after number"},
        {"$a 1", 4, "expected the end after character"}, {"\"a\" 1", 5, "expected the end after string"},
        {"<<1>> 1", 7, "expected the end after binary"}, {"fun a:b/1 1", 11, "expected the end after fun"},
        {"{} 1", 4, "expected the end after tuple"}, {"[] 1", 4, "expected the end after list"},
        {"#{} 1", 5, "expected the end after map"}, {"a..", 3, "expected the end after atom"},
        {"{a]", 3, "expected ',' or '}' after atom"}, {"{a|b}", 3, "expected ',' or '}' after atom"},
        {"[a}", 3, "expected ',', '|' or ']' after atom"}, {"[a|b,c]", 5, "expected ']' after atom"},
        {"#{a,b}", 4, "expected => after atom"}, {"[A]", 2, "expected a term, but this is a variable"},
        {"[Z]", 2, "expected a term, but this is a variable"},
        {"[_]", 2, "expected a term, but this is a variable"});
}

TEST(test_a_mistake_in_a_token_says_what_was_expected)
{
    assert_all_refused(
        {"'ab", 4, "expected ' at the end of an atom"}, {"\"ab", 4, "expected \" at the end of a string"},
        {"\"a\xff\"", 3, "expected UTF-8"}, {"$", 2, "expected a character before the end"},
        {"$\\x4", 5, "expected hexadecimal digits of a character"},
        {"$\\x{}", 5, "expected hexadecimal digits of a character"},
        {"$\\x{41", 7, "expected hexadecimal digits of a character"},
        {"$\\x{110000}", 12, "expected hexadecimal digits of a character"},
        {"$\\^1", 4, "expected a control character"}, {"$\\^`", 4, "expected a control character"},
        {"$\\^{", 4, "expected a control character"},
        {"\"\\x{dfff}\"", 1, "expected a character that exists"}, {"1#0", 1, "expected a base from 2 to 36"},
        {"100#0", 1, "expected a base from 2 to 36"}, {"8#8", 3, "expected a digit"},
        {"16#_1", 4, "expected a digit"}, {"-+1", 2, "expected a digit"},
        {"1.0e309", 1, "expected a float that fits 64 bits"},
        {"fun A:b/1", 5, "expected fun Module:Function/Arity"},
        {"fun a:1/1", 7, "expected fun Module:Function/Arity"},
        {"fun a/1", 6, "expected ':' in fun Module:Function/Arity"},
        {"fun a:b", 8, "expected '/' in fun Module:Function/Arity"});
}

TEST(test_a_mistake_in_a_binary_says_what_was_expected)
{
    assert_all_refused({"<<a>>", 3, "expected an integer, a string or >> in a binary"},
                       {"<<1 2>>", 5, "expected ',' or >> in a binary"},
                       {"<<1/float>>", 5, "expected utf8, integer, big, little, signed or unsigned"},
                       {"<<0,1:4/little>>", 5, "expected whole bytes for a little-endian integer"},
                       {"<<0:16777217>>", 5, "expected a size of at most 16777216 bits"},
                       {"<<\"\xc4\x80\">>", 3, "expected /utf8 after a string with this character"},
                       {"<<16#110000/utf8>>", 3, "expected a character before /utf8"},
                       {"<<16#d800/utf8>>", 3, "expected a character that exists"});
}

TEST(test_a_float_in_a_binary_is_a_mistake)
{
    assert_all_refused({"<<1,2.5>>", 5, "expected an integer, a string or >> in a binary"},
                       {"<<-1.0:64>>", 3, "expected an integer, a string or >> in a binary"});
}

TEST(test_a_mistake_shows_its_line_alone_and_no_control_character)
{
    static const char source[] = "{a,\nb,\n\t'\xc3\xa9'\177c,\nd}";
    struct esi_parse_result result;
    struct esi_text text;
    char bytes[256];
    assert_int_equal(esi_parse(source, sizeof source - 1, &result), ES_ESYNTAX);
    assert_int_equal(result.offset, 12);
    esi_text_init(&text, bytes, sizeof bytes);
    esi_parse_explain(&text, &result, source, sizeof source - 1);
    assert_string_equal(bytes, "error[E0701]: term, line 3, column 5: expected ',' or '}' after atom\n"
                               "        '\xc3\xa9' c,\n"
                               "           ^\n");
}

/* ---------------------------------------------------------------- limits */

TEST(test_the_text_ends_at_its_length)
{
    static const char whole[] = "{'a b',\"c\\x{41}\",<<1:8/big>>,#{1.5e3=>16#ff},[$a|fun m:f/1],% c\nz}";
    struct esi_parse_result result;
    for (size_t length = 0; length < sizeof whole - 1; length++) {
        assert_int_equal(esi_parse(whole, length, &result), ES_ESYNTAX);
        assert_true(result.offset <= length);
    }
    assert_int_equal(esi_parse("12.5", 3, &result), ES_OK);
    assert_prints(result.term, "12");
    assert_int_equal(esi_parse("abc", 2, &result), ES_OK);
    assert_prints(result.term, "ab");
}

TEST(test_as_many_brackets_as_the_limit_are_read)
{
    static char text[2 * ESI_PARSE_DEPTH_MAX + 1];
    memset(text, '{', ESI_PARSE_DEPTH_MAX);
    memset(text + ESI_PARSE_DEPTH_MAX, '}', ESI_PARSE_DEPTH_MAX);
    struct esi_parse_result term = parsed(text);
    esi_parse_free(&term);
}

TEST(test_each_token_without_memory_is_an_error)
{
    static const char *const texts[] = {
        "1",
        "1.5",
        "\"a\"",
        "'ok'",
        "<<1:3>>",
        "<<\"a\">>",
        "<<233/utf8>>",
        "fun ok:ok/1",
        "{}",
        "<<0:1600>>",
        "[[[[[[[[[[[[[[[[[[[[1],1],1],1],1],1],1],1],1],1],1],1],1],1],1],1],1],1],1],1]"};
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++) {
        bool is_short = true;
        for (uint64_t n = 1; is_short; n++) {
            struct esi_parse_result result;
            esi_fail_after(n);
            es_err error = esi_parse(texts[i], strlen(texts[i]), &result);
            is_short = esi_fail_stop();
            assert_int_equal(error, is_short ? ES_ENOMEM : ES_OK);
            esi_parse_free(&result);
        }
    }
}
