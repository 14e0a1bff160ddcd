/* limits.c - proves each limit of the contract compiler at its value and one past it, and how files import
 * others. */
#include <sys/stat.h>
#include <unistd.h>
#include "compiled.h"

#define ONE             "contract t { in X(); state A { X? -> end; } }"
#define WITH(arguments) "contract t { in X(" arguments "); state A { X? -> end; } }"

static char folder[] = "/tmp/engset-limits-XXXXXX";
static char paths[64][64];
static int path_count;

/* Writes a file in the folder, and returns its path. */
static const char *put(const char *name, const char *text)
{
    char *path = paths[path_count++];
    snprintf(path, sizeof paths[0], "%s/%s", folder, name);
    FILE *file = fopen(path, "w");
    assert_non_null(file);
    assert_true(fputs(text, file) >= 0);
    assert_int_equal(fclose(file), 0);
    return path;
}

static int set_up(void **state)
{
    (void)state;
    return !mkdtemp(folder) || mkdir(text_of("%s/sub", folder), 0700) != 0;
}

static int tear_down(void **state)
{
    (void)state;
    while (path_count)
        unlink(paths[--path_count]);
    return rmdir(text_of("%s/sub", folder)) != 0 || rmdir(folder) != 0;
}

/* `error` NULL: there is none. */
static void expect_of_file(const char *path, const char *error)
{
    char *printed = NULL;
    size_t length;
    struct esi_compiler compiler = {.report = {.to = open_memstream(&printed, &length)}};
    const bool is_right = esi_compile_file(&compiler, path) != NULL;
    assert_int_equal(fclose(compiler.report.to), 0);
    if (error ? is_right || !compiler.report.errors || !strstr(printed, error) : !is_right)
        fail_msg("expected: %s\nprinted: %s", error ? error : "", printed);
    free(printed);
    esi_compiler_fini(&compiler);
}

/* ------------------------ limits */

TEST(test_a_number_is_in_its_range)
{
    expect_right("contract t version 4294967295 { in X(u8[1] a); state A { X? -> end; timeout 1000000000h -> "
                 "end; } }");
    expect_first_error("contract t version ^4294967296 {",
                       "expected the version, a number from 1 to 4294967295");
    expect_first_error("contract t version ^0 {", "expected the version, a number");
    expect_first_error("contract t { in ^X(u8[65536] a); state A { X? -> end; } }",
                       "message 'X' has 65536 bytes");
    expect_first_error(WITH("u8[^65537] a"), "expected the length of the array");
    expect_first_error("contract t { state A { timeout ^0s -> end; } }", "this is not a time");
    expect_first_error("contract t { state A { timeout ^1000000001ms -> end; } }", "this is not a time");
    expect_first_error("contract t { state A { timeout ^1m -> end; } }", "this is not a time");
}

TEST(test_a_message_and_a_struct_have_32_values)
{
    expect_right(text_of(WITH("%s u8 z"), repeated("u8 a#,", 31)));
    expect_first_error(text_of(WITH("%s u8 ^z"), repeated("u8 a#,", 32)), "33 values: 32 are allowed");
    expect_right(text_of("struct p { %s } " WITH("p a"), repeated("u8 a#;", 32)));
    expect_first_error(text_of("struct p { %s u8 ^z; } " WITH("p a"), repeated("u8 a#;", 32)), "33 values");
}

TEST(test_a_request_has_31_arguments_and_31_results_of_31_fields)
{
    expect_right(text_of("interface t { call a(%s u8 y) -> (%s u8 z); }", repeated("u8 a#,", 30),
                         repeated("u8 r#,", 30)));
    expect_first_error(text_of("interface t { call ^a(%s u8 y); }", repeated("u8 a#,", 31)),
                       "a request may have at most 31");
    expect_first_error(text_of("interface t { call ^a() -> (%s u8 y); }", repeated("u8 a#,", 31)),
                       "a request may have at most 31");
    expect_right(text_of("struct p { %s } interface t { cast a(p x); }", repeated("u8 a#;", 31)));
    expect_first_error(text_of("struct p { %s } interface t { cast a(^p x); }", repeated("u8 a#;", 32)),
                       "a struct in an interface may have at most 31");
}

TEST(test_a_request_has_256_values_in_lists_of_32)
{
    expect_right("struct p { u16[32] x; } interface t { call a(p[8] x) -> (p[8] y); }");
    expect_right("struct p { u8[99] x; string[99] y; bytes[99] z; } interface t { cast a(p[32] x); }");
    expect_first_error("struct p { u16[32] x; } interface t { call ^a(p[8] x, u8 y); }",
                       "a request may have at most 256");
    expect_first_error("struct p { u16[32] x; } interface t { call ^a() -> (u8 y, p[8] x); }",
                       "a request may have at most 256");
    expect_first_error("struct p { ^i8[33] x; } interface t { cast a(p x); }", "an array in an interface");
    expect_first_error("struct p { u8 x; } interface t { call a() -> (^p[33] x); }",
                       "an array in an interface");
}

TEST(test_each_type_counts_with_its_size)
{
    static const struct {
        const char *type;
        int size;
    } types[] = {{"u8", 1},  {"u16", 2},  {"u32", 4},        {"u64", 8},       {"i8", 1},    {"i16", 2},
                 {"i32", 4}, {"i64", 8},  {"f32", 4},        {"f64", 8},       {"bool", 1},  {"atom", 8},
                 {"pid", 8}, {"term", 8}, {"move bytes", 8}, {"string[3]", 3}, {"u16[3]", 6}};
    for (size_t i = 0; i < COUNT(types); i++)
        expect_first_error(
            text_of("contract t { in ^X(bytes[16384] a, %s b); state A { X? -> end; } }", types[i].type),
            text_of("message 'X' has %d bytes", 16384 + types[i].size));
    expect_right("interface t { call a(bytes[16384] x) -> (bytes[16384] y); }");
}

/* Returns a contract whose states follow each other. */
static const char *chain_of(int states)
{
    return text_of("t { in X(); %s state S%d { X? -> end; } }", repeated("state S#{X?->S+;}", states - 1),
                   states - 1);
}

TEST(test_a_contract_has_1000_states_with_those_of_its_base)
{
    expect_right(text_of("contract %s", chain_of(1000)));
    expect_first_error(text_of("contract ^%s", chain_of(1001)),
                       "1001 states and 1 messages: 1000 of each are allowed");
    expect_first_error(
        text_of("contract %s contract ^u extends t { state B { X? -> end; } }", chain_of(1000)),
        "1001 states");
}

TEST(test_a_contract_has_1000_messages_with_those_of_its_base)
{
    expect_right(text_of("interface t { %s }", repeated("cast a#();", 1000)));
    expect_first_error(text_of("interface ^t { %s }", repeated("cast a#();", 1001)),
                       "0 states and 1001 messages");
    expect_first_error(
        text_of("interface t { %s } interface ^u extends t { cast b(); }", repeated("cast a#();", 1000)),
        "0 states and 1001 messages");
}

TEST(test_a_file_has_1000_declarations_of_a_kind)
{
    static const char *const kinds[] = {"struct p#{u8 x;}", "object o# from \"o.h\";",
                                        "interface t#{cast a();}"};
    for (size_t i = 0; i < COUNT(kinds); i++) {
        char *printed = errors_of(repeated(kinds[i], 1000));
        assert_null(strstr(printed, "too many"));
        free(printed);
        expect_first_error(text_of("^%s", repeated(kinds[i], 1001)), "the file has too many declarations");
    }
}

TEST(test_twenty_errors_are_all_shown)
{
    for (int count = 20; count <= 21; count++) {
        char *printed = errors_of(repeated("word;\n", count));
        assert_non_null(strstr(printed, "t.contract:20:1:"));
        assert_int_equal(strstr(printed, "There are more errors.") != NULL, count == 21);
        free(printed);
    }
}

TEST(test_a_file_has_one_megabyte)
{
    static char text[(1 << 20) + 2] = ONE;
    memset(text + strlen(ONE), ' ', (1 << 20) - strlen(ONE));
    expect_of_file(put("large", text), NULL);
    text[1 << 20] = ' ';
    expect_of_file(put("large", text), "it is larger than 1 MB");
}

/* ------------------------ imports */

TEST(test_a_file_that_cannot_be_read_is_an_error_with_its_cause)
{
    expect_of_file(text_of("%s/absent", folder), "absent': No such file or directory");
    expect_of_file(folder, "Is a directory");
    expect_of_file(put("marked", "\xef\xbb\xbf"), "marked:1:1: error: the file has no contract");
}

TEST(test_an_import_is_beside_the_file_that_names_it_or_absolute)
{
    const char *oldest = put("sub/oldest", ONE);
    put("sub/older", "import \"oldest\"; contract u extends t { }");
    expect_of_file(put("young", "import \"sub/older\"; contract v extends u { }"), NULL);
    expect_of_file(put("young", text_of("import \"%s\"; contract v extends t { }", oldest)), NULL);
}

TEST(test_what_is_wrong_with_an_import_is_told)
{
    put("base", "contract base { in X(); state A { X? -> end; } }");
    expect_of_file(put("f", "import \"base\"; " ONE),
                   "f:1:9: error: nothing here names a contract of this file");
    expect_of_file(put("f", "import \"base\"; contract u extends bsae { }"), "did you mean 'base'?");
    expect_of_file(put("f", "import \"base\"; contract u extends base { in X(); }"),
                   text_of("'X' is already declared in %s/base", folder));
    expect_of_file(
        put("f", "import \"base\"; interface base_client { cast A(); } contract u extends base { }"),
        "would both be 'base_client_A' in C");
    put("g", "import \"f\"; " ONE);
    expect_of_file(put("f", "import \"g\"; " ONE), "g:1:9: error: files import each other in a cycle");
    put("g", "contract");
    expect_of_file(put("f", "import \"g\"; import \"g\"; " ONE), "/g' has errors");
}

TEST(test_two_files_may_import_the_same_one)
{
    put("base", ONE);
    put("g", "import \"base\"; contract u extends t { }");
    expect_of_file(put("f", "import \"base\"; import \"g\"; contract v extends u { in Y(u8 n, move "
                            "t.client@A s); state A { Y? -> end; } }"),
                   NULL);
}

TEST(test_imports_are_16_deep)
{
    put("0", "interface t0 { cast a(); }");
    for (int i = 1; i <= 17; i++) {
        const char *path =
            put(text_of("%d", i), text_of("import \"%d\"; interface t%d extends t%d { }", i - 1, i, i - 1));
        if (i >= 16)
            expect_of_file(path, i == 16 ? NULL : "16 files import each other: no more are allowed");
    }
}

int main(void)
{
    return run_all_tests(set_up, tear_down);
}
