/* syntax.c - proves what the contract compiler reports about a text that is not a contract. */
#include "compiled.h"

#define STATES "state A { X? -> end; } }"

TEST(test_a_contract_needs_one_message_and_one_state)
{
    expect_right("contract t { in X(); " STATES);
    expect_errors("", "1:1: the file has no contract\n");
    expect_errors("contract t { }", "1:10: contract 't' has no state\n");
}

TEST(test_comments_are_blanks)
{
    expect_right("// a line\rcontract t { in X(); " STATES);
    expect_right("// a line\ncontract /* { */ t { in X(); /* two\nlines */ " STATES);
    expect_errors("contract t { in X(); " STATES " /* ", "1:47: unterminated comment: */ is missing\n");
}

TEST(test_an_error_shows_its_line_and_marks_the_word)
{
    struct esi_compiler compiler = {0};
    char *printed = NULL;
    size_t length;
    const char *text = "contract t {\n\tinn X();\n}\n";
    compiler.report.to = open_memstream(&printed, &length);
    assert_null(esi_compile_text(&compiler, "some/t.contract", text, strlen(text)));
    assert_int_equal(fclose(compiler.report.to), 0);
    assert_string_equal(
        printed, "some/t.contract:2:2: error: expected a message ('in', 'out' or 'optional') or 'state', "
                 "but found 'inn': did you mean 'in'?\n"
                 "  \tinn X();\n"
                 "  \t^~~\n");
    free(printed);
    esi_compiler_fini(&compiler);
}

TEST(test_one_run_reports_several_errors)
{
    expect_errors(
        "contract t {\n"
        "  in X(u8 a u8 b);\n"
        "  in Y()\n"
        "  out Z();\n"
        "  state A { X -> end; timeot 3s -> end; timeout 3 -> end; Z! => A; }\n"
        "}\n",
        "2:13: expected ',' or ')' after an argument, but found 'u8'\n"
        "4:3: expected ';' after the message, but found 'out'\n"
        "5:15: expected '?' (the server receives it) or '!' (the server sends it), but found '->'\n"
        "5:23: expected a message, 'timeout' or 'race', but found 'timeot': did you mean 'timeout'?\n"
        "5:49: this is not a time: use a whole number with ms, s, min or h after it, such as 30s\n"
        "5:62: unexpected character\n");
}

TEST(test_a_file_that_ends_early_says_what_is_missing)
{
    expect_errors("contract t { in X(",
                  "1:19: the file ends here, but a type is expected\n"
                  "1:19: the file ends here, but '}' at the end of the contract is expected\n");
    expect_errors("contract t { in X(); state A { X? -> end;",
                  "1:42: the file ends here, but '}' at the end of the state is expected\n"
                  "1:42: the file ends here, but '}' at the end of the contract is expected\n");
}

TEST(test_types_have_their_length_where_they_need_one)
{
    expect_right("contract t { in X(string[8] a, bytes[8] b, u8[8] c, term d, move bytes e, pid f); " STATES);
    expect_errors("contract t { in X(string a); " STATES,
                  "1:19: 'string' needs its length in bytes: string[64]\n");
    expect_errors(
        "contract t { in X(bytes a); " STATES,
        "1:19: 'bytes' needs its length in bytes: bytes[64], or 'move bytes' for a binary of any length\n");
    expect_errors("contract t { in X(term[3] a); " STATES,
                  "1:19: there is no array of terms: a term can be a list\n");
    expect_errors("contract t { in X(u8[0] a); " STATES,
                  "1:22: expected the length of the array, a number from 1 to 65536\n");
    expect_errors(
        "contract t { in X(move u32 a); " STATES,
        "1:28: expected '.' and 'client' or 'server': only bytes, objects and endpoints move, but found "
        "'a'\n");
}

TEST(test_names_have_63_letters_at_most)
{
    char name[65], text[512], expected[512];
    for (size_t length = 63; length <= 64; length++) {
        memset(name, 'n', length);
        name[length] = '\0';
        snprintf(text, sizeof text, "contract %s { in X(); " STATES, name);
        snprintf(expected, sizeof expected, "%s",
                 length > 63 ? "1:10: this word has 64 letters: 63 are allowed\n" : "");
        expect_errors(text, expected);
    }
}

TEST(test_after_twenty_errors_no_more_are_shown)
{
    char text[4096] = "contract t {";
    for (int i = 0; i < 30; i++)
        strcat(text, "\nfoo;");
    char *printed = errors_of(text);
    int lines = 0;
    for (const char *c = printed; *c; c++)
        lines += *c == '\n';
    assert_int_equal(lines, 21);
    assert_non_null(strstr(printed, "\nThere are more errors.\n"));
    free(printed);
}

TEST(test_numbers_in_an_enum_are_one_error_with_the_way_out)
{
    expect_errors("enum e { Ok = 200, Bad = 400 } contract t { in X(e x); " STATES,
                  "1:13: the values of an enum cannot be given numbers, since they travel as atoms: write "
                  "only the names, or send the number as an integer such as u16\n");
}

TEST(test_a_nested_declaration_is_one_error_with_the_way_out)
{
    expect_errors("contract t { enum e { P, Q } in X(e x); " STATES,
                  "1:14: 'enum' is allowed only at the top level of the file: move it before 'contract t'\n");
    expect_errors(
        "interface t { struct s { u8 n; }; cast x(s y); }",
        "1:15: 'struct' is allowed only at the top level of the file: move it before 'interface t'\n");
}
