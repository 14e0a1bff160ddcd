/* error_locations.c - proves that each mistake in a contract is reported at its word. In the texts a ^ marks that
 * word. */
#include "compiled.h"
#include "contract/compiler/spelling.h"

#define ONE             "contract t { in X(); state A { X? -> end; } }"
#define WITH(arguments) "contract t { in X(" arguments "); state A { X? -> end; } }"
#define STEP(step)      "contract t { in X(); out Y(); state A { " step " } }"
#define OBJECT          "object o from \"o.h\"; "

struct mistake {
    const char *text, *error;
};

static void expect_all(const struct mistake *mistakes, size_t count)
{
    for (size_t i = 0; i < count; i++)
        expect_first_error(mistakes[i].text, mistakes[i].error);
}
#define EXPECT_ALL(...) expect_all((struct mistake[]){__VA_ARGS__}, COUNT(((struct mistake[]){__VA_ARGS__})))

/* ------------------------ syntax */

TEST(test_a_declaration_that_lacks_a_part_says_which)
{
    EXPECT_ALL({"import ^x;", "expected the file in quotes, but found 'x'"},
               {"import \"x\" ^" ONE, "expected ';' after the file"}, {"import \"^x;", "unterminated string"},
               {"object ^;", "expected the name of the object's type"},
               {"object o \"^o.h\";", "expected 'from'"},
               {"object o from ^o;", "expected the header in quotes"},
               {"object o from \"o.h\" tag ^;", "expected the field that tells which cast it is"},
               {"object o from \"o.h\" ^" ONE, "expected ';' after the header"},
               {"struct ^{", "expected the name of the struct"},
               {"struct p ^;", "expected '{' after the name of the struct"},
               {"struct p { u8 x ^}", "expected ';' after the field"},
               {"struct p { u8 ^; }", "expected a name after the type"},
               {"struct p { u8 x;^", "the file ends here, but '}' at the end of the struct is expected"},
               {"contract ^{", "expected the name of the contract"},
               {"contract t extends ^{", "expected the contract that this one extends"},
               {"contract t version ^{", "expected the version, but found '{'"},
               {"contract t ^;", "expected '{', 'extends' or 'version'"},
               {"forever ^interface t { cast a(); }", "expected 'contract' after 'forever'"},
               {"interface ^{", "expected the name of the interface"},
               {"interface t extends ^{", "expected the interface that this one extends"},
               {"interface t ^version 2 {", "expected '{' or 'extends'"},
               {"interface t { cast a();^", "the file ends here, but '}' at the end of the interface"});
}

TEST(test_a_message_that_lacks_a_part_says_which)
{
    EXPECT_ALL({"contract t { optional ^X(); }", "expected 'in' or 'out'"},
               {"contract t { in ^(); }", "expected the name of the message"},
               {"contract t { in X^; }", "expected '(' after the name of the message"},
               {"contract t { forever ^in X(); }", "expected 'state' after 'forever'"},
               {WITH("u8[^] a"), "expected the length of the array, but found ']'"},
               {WITH("u8[^4k] a"), "expected the length of the array, a number"},
               {WITH("u8[4 ^a"), "expected ']' after the length"},
               {WITH("move ^"), "expected 'bytes', 'object NAME' or CONTRACT.SIDE@STATE"},
               {WITH("move object ^"), "expected the name of an object"},
               {WITH("move t.client ^a"), "expected '@' and the state"},
               {WITH("move t.client@^"), "expected the state of the endpoint"},
               {"interface t { call ^(); }", "expected the name of the request"},
               {"interface t { call a^; }", "expected '(' after the name of the request"},
               {"interface t { call a() -> ^u8; }", "expected '(' and the results"},
               {"interface t { call a() ^}", "expected ';' after the request"});
}

TEST(test_a_step_that_lacks_a_part_says_which)
{
    EXPECT_ALL({"contract t { state ^{ } }", "expected the name of the state"},
               {"contract t { state A ^; }", "expected '{' after the name of the state"},
               {STEP("X? ^end;"), "expected '->' and the next state"},
               {STEP("X? ^- end;"), "unexpected character"},
               {STEP("X? -> ^;"), "expected the next state, or 'end'"},
               {STEP("X? -> end^, Y! -> end;"), "expected ';' after the next state"},
               {STEP("timeout ^soon -> end;"), "expected a time, such as"},
               {STEP("race X? ^Y! : X wins -> drain Y;"), "expected '|'"},
               {STEP("race X? | Y! ^X wins -> drain Y;"), "expected ':'"},
               {STEP("race X? | Y! : ^;"), "expected the message that wins"},
               {STEP("race X? | Y! : X ^-> drain Y;"), "expected 'wins -> drain'"},
               {STEP("race X? | Y! : X wins ^drain Y;"), "expected '-> drain'"},
               {STEP("race X? | Y! : X wins -> ^Y;"), "expected 'drain'"},
               {STEP("race X? | Y! : X wins -> drain ^;"), "expected the message that is dropped"},
               {STEP("race X? | Y! : X wins -> drain Y^,"), "expected ';' after the race"});
}

static void expect_suggestion(const char *text, const char *meant)
{
    char *printed = errors_of(text);
    if (!strstr(printed, text_of(": did you mean '%s'?\n", meant)))
        fail_msg("%s\nexpected: %s\nprinted: %s", text, meant, printed);
    free(printed);
}

TEST(test_each_misspelt_keyword_brings_a_suggestion)
{
    static const char *const words[][2] = {{"contarct t {}", "contract"},
                                           {"interfase t {}", "interface"},
                                           {"strukt p {}", "struct"},
                                           {"objekt o;", "object"},
                                           {"imprt x;", "import"},
                                           {"forver contract", "forever"},
                                           {"forever contrat", "contract"},
                                           {"contract t extend u {}", "extends"},
                                           {"contract t verson 2 {}", "version"},
                                           {"contract t { uot X(); }", "out"},
                                           {"contract t { optinal in X(); }", "optional"},
                                           {"contract t { stat A {} }", "state"},
                                           {"contract t { forever stat A {} }", "state"},
                                           {"contract t { optional ou X(); }", "out"},
                                           {"contract t { optional inn X(); }", "in"},
                                           {"interface t { cal a(); }", "call"},
                                           {"interface t { cst a(); }", "cast"},
                                           {"object o form", "from"},
                                           {WITH("move t.clint@A a"), "client"},
                                           {WITH("move t.sever@A a"), "server"},
                                           {STEP("rase X?;"), "race"},
                                           {STEP("race X? | Y! : X win"), "wins"},
                                           {STEP("race X? | Y! : X wins -> drian Y;"), "drain"}};
    for (size_t i = 0; i < COUNT(words); i++)
        expect_suggestion(words[i][0], words[i][1]);
}

TEST(test_a_word_is_near_with_one_mistake_and_from_four_letters_with_two)
{
    static const struct {
        const char *written, *known;
        int distance;
        bool is_near;
    } pairs[] = {{"abc", "abc", 0, true},     {"abd", "abc", 1, true},    {"bac", "abc", 1, true},
                 {"ab", "abc", 1, true},      {"abc", "bc", 1, true},     {"axy", "abc", 2, false},
                 {"abxy", "abcd", 2, true},   {"badc", "abcd", 2, true},  {"abcd", "abcdef", 2, true},
                 {"xyabcd", "abcd", 2, true}, {"axyz", "abcd", 3, false}, {"abcd", "abcdefg", 3, false},
                 {"READY", "ready", 5, true}, {"", "ab", 2, false}};
    for (size_t i = 0; i < COUNT(pairs); i++) {
        assert_int_equal(esi_spelling_distance(pairs[i].written, pairs[i].known), pairs[i].distance);
        assert_int_equal(esi_spelling_is_near(pairs[i].written, pairs[i].known), pairs[i].is_near);
    }
    assert_true(esi_spelling_is_near(repeated("n", 63), repeated("n", 62)));
    assert_true(esi_spelling_is_near(repeated("n", 62), repeated("n", 63)));
    assert_true(esi_spelling_distance("n", repeated("n", 64)) > 2 &&
                esi_spelling_distance(repeated("n", 64), "n") > 2);
}

TEST(test_what_editors_and_c_programmers_add_is_no_error)
{
    expect_right(
        "struct p { u8 x; };\r\n\tcontract t { in X(p azAZ_09); /***/ /*/ */ state A { X?->end; } }//");
    expect_right("contract t { in rice(); in timeouts(); state A { rice? -> end; timeouts? -> end; } }");
}

TEST(test_one_mistake_is_one_error)
{
    expect_errors(
        "contract t verson 2 { in X(); state A { X? -> end; } }",
        "1:12: expected '{', 'extends' or 'version', but found 'verson': did you mean 'version'?\n");
    expect_errors("contract t { in X(); stage A { X? -> end; } state B { X? -> end; } }",
                  "1:22: expected a message ('in', 'out' or 'optional') or 'state', but found 'stage': did "
                  "you mean 'state'?\n");
    expect_errors(
        "} " ONE,
        "1:1: expected 'contract', 'interface', 'struct', 'enum', 'object' or 'import', but found '}'\n");
    expect_errors("$%&; " ONE, "1:1: unexpected character\n");
    expect_errors("contract t { in X(); state end { X? -> end; } }",
                  "1:28: 'end' is the end of each conversation, not a state\n");
    expect_errors("contract u extends absent { state A { X? -> end; } }",
                  "1:20: unknown contract 'absent': if it is in another file, write import \"FILE\";\n");
}

static void expect_shown(const char *text, const char *shown)
{
    char *printed = NULL;
    size_t length;
    struct esi_compiler compiler = {.report = {.to = open_memstream(&printed, &length)}};
    assert_null(esi_compile_text(&compiler, "t.contract", text, strlen(text)));
    assert_int_equal(fclose(compiler.report.to), 0);
    assert_string_equal(strchr(printed, '\n') + 1, shown);
    free(printed);
    esi_compiler_fini(&compiler);
}

TEST(test_the_mark_stands_under_the_word_and_no_byte_steers_the_terminal)
{
    expect_shown("/*\xc3\xa4*/ word", "  /*\xc3\xa4*/ word\n        ^~~~\n");
    expect_shown("/*\x1b\x7f\x1f*/ word\n", "  /*?"
                                            "?"
                                            "?*/ word\n          ^~~~\n");
}

TEST(test_of_a_long_line_the_part_around_the_word_is_shown)
{
    const char *text = text_of("/*%s*/%100sword%56s/**/", repeated("x", 300), "", "");
    expect_shown(text, text_of("  %100sword%56s\n  %100s^~~~\n", "", "", ""));
}

/* ------------------------ names */

TEST(test_a_type_of_c_brings_that_of_a_contract)
{
    static const char *const types[][2] = {
        {"int", "i32"},      {"long", "i64"},     {"char", "i8"},      {"short", "i16"},
        {"unsigned", "u32"}, {"float", "f32"},    {"double", "f64"},   {"size_t", "u64"},
        {"int8_t", "i8"},    {"int16_t", "i16"},  {"int32_t", "i32"},  {"int64_t", "i64"},
        {"uint8_t", "u8"},   {"uint16_t", "u16"}, {"uint32_t", "u32"}, {"uint64_t", "u64"},
        {"es_pid", "pid"},   {"es_atom", "atom"}, {"es_term", "term"}, {"boll", "bool"},
        {"Atom", "atom"},    {"pit", "pid"},      {"strng", "string"}, {"byte", "bytes"},
        {"terms", "term"}};
    for (size_t i = 0; i < COUNT(types); i++)
        expect_suggestion(text_of(WITH("%s a"), types[i][0]), types[i][1]);
}

TEST(test_an_unknown_name_says_how_to_declare_it)
{
    EXPECT_ALL({WITH("^picture a"), "unknown type 'picture': declare it with struct"},
               {WITH("move object ^frame a"), "unknown object 'frame': declare it with object"},
               {"object frame from \"f.h\"; " WITH("move object ^fame a"),
                "unknown object 'fame': did you mean 'frame'?"},
               {WITH("move ^other.client@A a"), "unknown contract 'other'"},
               {WITH("move t.client@^Odd a"), "unknown state 'Odd'\n"},
               {WITH("move t.client@^a a"), "unknown state 'a': did you mean 'A'?"},
               {STEP("^Odd? -> end;"), "unknown message 'Odd': declare it with in or out"},
               {STEP("X? -> end; timeout 1s -> ^Odd;"), "unknown state 'Odd'"},
               {STEP("race ^Odd? | Y! : X wins -> drain Y;"), "unknown message 'Odd'"},
               {STEP("race X? | ^Y? : X wins -> drain Y;"), "'Y' is an 'out' message"},
               {STEP("race X? | Y! : ^Odd wins -> drain Y;"), "unknown message 'Odd'"},
               {STEP("race X? | Y! : X wins -> drain ^Odd;"), "unknown message 'Odd'"},
               {"interface t { call a() -> (^picture p); }", "unknown type 'picture'"},
               {"contract t extends ^t { in X(); state A { X? -> end; } }",
                "'t' is extended before it is declared"});
}

TEST(test_no_word_of_c_is_a_name)
{
    char words[] =
        "auto break case char const continue default do double else enum extern float for goto if inline "
        "int long register restrict return short signed sizeof static struct switch typedef union unsigned "
        "void "
        "volatile while asm typeof bool true false NULL errno stdin stdout stderr assert offsetof linux unix "
        "i386 "
        "alignas EOF BUFSIZ alignof static_assert thread_local nullptr constexpr typeof_unqual complex "
        "signals I";
    for (char *rest = words, *word; (word = strtok_r(rest, " ", &rest));)
        expect_first_error(text_of(WITH("u8 ^%s"), word), text_of("'%s' is reserved in C", word));
    expect_right(WITH("u8 sign, u8 aut, u8 ile, u8 es, u8 esi, u8 essay"));
}

TEST(test_no_handler_of_a_receive_is_a_message)
{
    static const char *const words[] = {"PEER_GONE",     "TIMEOUT", "NOTHING", "SENT",
                                        "NOT_SUPPORTED", "UNKNOWN", "timeout", "race"};
    for (size_t i = 0; i < COUNT(words); i++)
        expect_first_error(text_of("interface t { cast ^%s(); }", words[i]),
                           text_of("'%s' is reserved: choose", words[i]));
}

TEST(test_no_request_is_a_function_of_the_system)
{
    static const char *const functions[][2] = {
        {"clock", "getres gettime settime nanosleep"},
        {"sched", "yield"},
        {"timer", "create delete gettime settime getoverrun"},
        {"pthread", "create exit join detach cancel self equal once kill yield"}};
    for (size_t i = 0; i < COUNT(functions); i++) {
        char words[80];
        snprintf(words, sizeof words, "%s", functions[i][1]);
        for (char *rest = words, *word; (word = strtok_r(rest, " ", &rest));)
            expect_first_error(
                text_of("interface %s { cast ^%s(); }", functions[i][0], word),
                text_of("'%s' would be '%s_%s' in C, a function of the system", word, functions[i][0], word));
    }
}

TEST(test_the_names_of_all_declarations_are_checked)
{
    EXPECT_ALL({"interface ^es { cast a(); }", "'es': names that begin with es_"},
               {"interface ^esi { cast a(); }", "'esi': names that begin with es_"},
               {"interface ^esi_x { cast a(); }", "'esi_x': names that begin with es_"},
               {"interface ^int { cast a(); }", "'int' is reserved in C"},
               {"interface t { call a() -> (u8 ^int); }", "'int' is reserved in C"},
               {"contract t { in X(); state ^_A { X? -> end; } }", "'_A': a name must not"},
               {"struct ^p_ { u8 x; } " WITH("p_ a"), "'p_': a name must not"},
               {"struct p { u8 ^int; } " WITH("p a"), "'int' is reserved in C"},
               {"struct p { u8 x; u8 y; u8 ^x; } " WITH("p a"), "'x' is declared twice"},
               {"struct p { u8 x; } struct ^p { u8 x; } " WITH("p a"), "'p' is declared twice"},
               {"struct ^p { } " WITH("p a"), "struct 'p' is empty"},
               {"struct p { move ^bytes b; } " WITH("p a"), "a struct has numbers"},
               {OBJECT WITH("u8 ^o, move object o x"), "'o' is also the type of a later argument"},
               {ONE " contract u extends t { in Y(); state B { Y? -> end; } state ^B { } }",
                "'B' is declared twice"},
               {ONE " contract u extends t { in ^Y(); }", "no state has the message 'Y'"});
    expect_right(OBJECT WITH("move object o x, u8 o"));
}

TEST(test_no_name_is_one_that_the_c_files_compose)
{
    static const char *const of_contract[] = {"new", "connect", "accept", "to_client", "to_server"};
    static const char *const of_state[] = {"close",        "RECV",   "RECV_WAIT", "dispatch", "on_TIMEOUT",
                                           "on_PEER_GONE", "send_X", "on_X",      "SEND_X",   "knows_H"};
    static const char *const of_interface[] = {"request", "CALL", "CAST", "a_reply", "a_reply_to"};
    for (size_t i = 0; i < COUNT(of_contract); i++)
        expect_first_error(
            text_of("contract t { in ^%s(); state A { %s? -> end; } }", of_contract[i], of_contract[i]),
            text_of("'%s' and 't' would both be", of_contract[i]));
    for (size_t i = 0; i < COUNT(of_state); i++)
        expect_first_error(text_of("contract t { in X(); optional in H(); state S { X? -> end; H? -> S_%s; } "
                                   "state ^S_%s { X? -> end; } }",
                                   of_state[i], of_state[i]),
                           text_of("'S_%s' and 'S' would both be", of_state[i]));
    for (size_t i = 0; i < COUNT(of_interface); i++)
        expect_first_error(text_of("interface t { call a(); cast ^%s(); }", of_interface[i]),
                           text_of("'%s' and '", of_interface[i]));
    EXPECT_ALL({"struct X { u8 x; } contract t { in ^X(X a); state A { X? -> end; } }",
                "'X' and 'X' would both be 't_X' in C"},
               {"contract t { in GoOn(); in ^go_on(); state A { GoOn? -> end; go_on? -> end; } }",
                "'go_on' and 'GoOn' would both be 't:go_on' in Erlang"});
    expect_right("interface t { cast a(); cast a_reply(); }");
}

/* ------------------------ rules */

TEST(test_the_server_alone_cannot_send_for_ever_from_any_state)
{
    EXPECT_ALL(
        {"forever contract t { out Y(); state A { ^Y! -> A; } }", "the server can send 'Y' again and again"},
        {"forever contract t { in X(); out Y(); state A { Y! -> B; } state B { ^X? -> B; } }",
         "the client can send 'X' again and again"});
    expect_right("contract t { in X(); in Y(); state A { X? -> B; Y? -> B; } state B { X? -> end; } }");
}

TEST(test_each_state_must_have_a_way_to_an_end)
{
    EXPECT_ALL({"contract t { in X(); in Z(); out Y(); state A { Z? -> end; X? -> B; } state ^B { Y! -> C; } "
                "state C { X? -> B; } }",
                "no way leads from state 'B'"},
               {"contract t { in X(); out Y(); state ^A { X? -> B; timeout 1s -> A; } state B { Y! -> A; } }",
                "no way leads from state 'A'"});
    expect_right("contract t { in X(); in Z(); out Y(); state A { Z? -> end; X? -> B; } state B { Y! -> C; } "
                 "state C { X? -> D; } state D { Y! -> A; } }");
}

TEST(test_each_pair_of_messages_that_can_cross_needs_its_rule)
{
    EXPECT_ALL(
        {STEP("Y! -> end; ^X? -> end;"), "both sides may send in state 'A', so X? and Y! can cross"},
        {"contract t { in X(); out Y(); out Z(); state A { X? -> end; Y! -> end; ^Z! -> end; race X? | Y! : "
         "X wins -> drain Y; } }",
         "both sides may send in state 'A', so X? and Z! can cross"},
        {"contract t { in X(); out Y(); out Z(); state A { X? -> end; race X? | Y! : ^X wins -> drain Z; } }",
         "of 'X' and 'Y' one wins"},
        {"contract t { in X(); out Y(); in Z(); state A { X? -> end; race X? | Y! : ^Z wins -> drain Y; } }",
         "of 'X' and 'Y' one wins"},
        {STEP("X? -> end; race X? | ^Y! : X wins -> drain Y;"), "'X' and 'Y' are not both possible"},
        {"contract t { out Y(); out Z(); state A { Y! -> end; race Y! | ^Z! : Y wins -> drain Z; } }",
         "the server sends both"});
    expect_right(STEP("X? -> end; Y! -> end; race Y! | X? : Y wins -> drain X;"));
}

TEST(test_an_optional_message_is_checked_in_each_state_for_all_that_follows)
{
    expect_first_error("contract t { in X(); in Y(); optional in H(); state A { X? -> B; } state B { X? -> "
                       "end; H? -> ^C; } state C { X? -> end; Y? -> end; } }",
                       "a peer that does not know the optional message 'H' stays in 'B', where 'Y'");
}

TEST(test_no_endpoint_gets_into_its_queue_by_a_later_message_or_argument)
{
    EXPECT_ALL(
        {"contract t { in X(); in Y(u8 n, move t.server@^A s); state A { X? -> B; } state B { Y? -> end; } }",
         "an endpoint that waits in 'A'"},
        {"contract t { in X(); out Y(move t.client@^B s); state A { X? -> B; } state B { Y! -> end; } }",
         "an endpoint that waits in 'B'"});
    expect_right(
        "contract t { in X(move t.server@B s); out Y(); state A { X? -> B; } state B { Y! -> end; } }");
    expect_right("contract t { in X(move u.server@A s); state A { X? -> end; } } contract u { in X(); state "
                 "A { X? -> end; } }");
}

TEST(test_the_rules_of_an_interface_hold_for_results_too)
{
    EXPECT_ALL(
        {"interface t { cast a(u8 ^from); }", "'from' is a parameter"},
        {"interface t { call a() -> (u8 ^timeout_ms); }", "'timeout_ms' is a parameter"},
        {"interface t { call a(u8 x, u8 y) -> (u8 ^y); }", "'y' is an argument and a result"},
        {"interface t { call a() -> (move ^bytes b); }", "an interface can move only objects"},
        {ONE " interface u { cast a(move ^t.client@A s); }", "an interface can move only objects"},
        {OBJECT "interface t { call a() -> (move object ^o x); }", "a call copies"},
        {OBJECT
         "interface t { cast a(move object o x); } interface u extends t { cast ^b(move object o x); }",
         "'b' and 'a' move the same object"});
}
