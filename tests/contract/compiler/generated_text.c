/* generated_text.c - proves what the written files declare for C, Erlang, Elixir and Graphviz. written.c runs such
 * files. */
#include "compiled.h"
#include "contract/compiler/emit/c_text.h"
#include "contract/compiler/emit/emit.h"
#include "substring.h"

enum { HEADER, SOURCE, DOT, ERLANG, ELIXIR };

static char *output;

/* Replaces each row of blanks, ends of lines and their backslashes by one blank. */
static void squeeze(char *text)
{
    char *end = text;
    for (const char *c = text; *c; c++)
        if (*c != ' ' && *c != '\n' && strncmp(c, "\\\n", 2) != 0)
            *end++ = *c;
        else if (end > text && end[-1] != ' ')
            *end++ = ' ';
    *end = '\0';
}

/* Writes a file for `text` to `output`. A module is that of the last contract. */
static void write_as(int what, const char *text)
{
    size_t length;
    struct esi_compiler compiler = {.report = {.to = stderr}};
    const struct esi_file *file = esi_compile_text(&compiler, EXAMPLES "/f.contract", text, strlen(text));
    assert_non_null(file);
    free(output);
    FILE *to = open_memstream(&output, &length);
    if (what == DOT)
        esi_emit_dot(to, file);
    else if (what == HEADER || what == SOURCE)
        (what == HEADER ? esi_emit_header : esi_emit_source)(to, file, "f");
    else
        (what == ERLANG ? esi_emit_erlang : esi_emit_elixir)(to, file->contracts[file->contract_count - 1],
                                                             "f");
    assert_int_equal(fclose(to), 0);
    esi_compiler_fini(&compiler);
    squeeze(output);
}

static void expect_times(int times, const char *part)
{
    const int found = text_count(output, part);
    if (found != times)
        fail_msg("%d times instead of %d: %s", found, times, part);
}
#define has(part)   expect_times(1, part)
#define lacks(part) expect_times(0, part)

static int tear_down(void **state)
{
    (void)state;
    free(output);
    return 0;
}

#define DECLARED "struct p { u8 x; string[4] s; } object o from \"o.h\"; "
#define CONTRACT                                                  \
    "contract t version 7 { in Ask(u8 n); out Tell(); in Bye(); " \
    "state A { Ask? -> B; Bye? -> end; timeout 2s -> end; } state B { Tell! -> A; timeout 3s -> B; } } "
#define RELEASES                                                                    \
    CONTRACT "contract u extends t version 9 { in More(u8 n); optional in Hint(); " \
             "state A { More? -> B; Hint? -> C; } state C { Bye? -> end; } }"
#define RACE                                                                                            \
    "contract t { in Run(); in Cancel(); out Done(); out Stopped(); state Ready { Run? -> Running; } "  \
    "state Running { Cancel? -> Stopping; Done! -> Ready; race Cancel? | Done! : Cancel wins -> drain " \
    "Done; } "                                                                                          \
    "state Stopping { Stopped! -> end; } }"

static const struct {
    const char *type, *field, *kind, *spec, *guard;
} types[] = {
    {"u8", "uint8_t a;", "U8, NULL", "0..255", "is_integer(A0), A0 >= 0, A0 =< 16#ff"},
    {"u16", "uint16_t a;", "U16, NULL", "0..65535", "is_integer(A0), A0 >= 0, A0 =< 16#ffff"},
    {"u32", "uint32_t a;", "U32, NULL", "0..4294967295", "is_integer(A0), A0 >= 0, A0 =< 16#ffffffff"},
    {"u64", "uint64_t a;", "U64, NULL", "non_neg_integer()",
     "is_integer(A0), A0 >= 0, A0 =< 16#ffffffffffffffff"},
    {"i8", "int8_t a;", "I8, NULL", "-128..127", "is_integer(A0), A0 >= -16#80, A0 =< 16#7f"},
    {"i16", "int16_t a;", "I16, NULL", "-32768..32767", "is_integer(A0), A0 >= -16#8000, A0 =< 16#7fff"},
    {"i32", "int32_t a;", "I32, NULL", "-2147483648..2147483647",
     "is_integer(A0), A0 >= -16#80000000, A0 =< 16#7fffffff"},
    {"i64", "int64_t a;", "I64, NULL", "integer()",
     "is_integer(A0), A0 >= -16#8000000000000000, A0 =< 16#7fffffffffffffff"},
    {"f32", "float a;", "FLOAT, NULL", "float() | infinity | neg_infinity | nan",
     "(is_number(A0) orelse A0 =:= infinity orelse A0 =:= neg_infinity orelse A0 =:= nan)"},
    {"f64", "double a;", "DOUBLE, NULL", "float() | infinity | neg_infinity | nan",
     "(is_number(A0) orelse A0 =:= infinity orelse A0 =:= neg_infinity orelse A0 =:= nan)"},
    {"bool", "bool a;", "BOOL, NULL", "boolean()", "is_boolean(A0)"},
    {"atom", "es_atom a;", "ATOM, NULL", "atom()", "is_atom(A0)"},
    {"pid", "es_pid a;", "PID, NULL", "pid() | none", "(is_pid(A0) orelse A0 =:= none)"},
    {"u8[3]", "uint8_t a[3];", "U8 + ESI_FIELD_ARRAY, NULL", "binary()", "byte_size(A0) =< 3"},
    {"i8[3]", "int8_t a[3];", "I8 + ESI_FIELD_ARRAY, NULL", "[-128..127]", "length(A0) =:= 3"},
    {"string[3]", "char a[3];", "CHAR + ESI_FIELD_ARRAY, NULL", "binary()", "byte_size(A0) < 3"},
    {"bytes[3]", "uint8_t a[3];", "U8 + ESI_FIELD_ARRAY, NULL", "binary()", "byte_size(A0) =< 3"},
    {"p", "t_p a;", "STRUCT, &t_p_struct_", "{p, 0..255, binary()}",
     "element(1, A0) =:= p, tuple_size(A0) =:= 3"},
    {"p[2]", "t_p a[2];", "STRUCT, &t_p_struct_", "[{p, 0..255, binary()}]", "length(A0) =:= 2"},
    {"term", "es_term a;", "TERM, NULL", "term()", "true, A0 =:= A0"},
    {"move bytes", "es_term a;", "BYTES, NULL", "binary()", "is_binary(A0)"},
    {"move object o", "o *a;", "OBJECT, &o_has_no_ES_STRUCT", "tuple()", "element(1, A0) =:= o"},
    {"move t.server@B", "t_server_B *a;", "ENDPOINT, &t_X_a_place_", "tuple()", NULL}};

/* Returns a contract whose message X has an argument of this type. */
static const char *contract_with(const char *type)
{
    return text_of(
        DECLARED
        "contract t { in X(%s a); out Y(p b, move object o c); state A { X? -> B; } state B { Y! -> end; } }",
        type);
}

/* ------------------------ C */

TEST(test_each_type_has_its_type_in_c)
{
    for (size_t i = 0; i < COUNT(types); i++) {
        write_as(HEADER, contract_with(types[i].type));
        has(text_of("typedef struct { %s } t_X;", types[i].field));
    }
}

TEST(test_the_tables_tell_the_library_each_type_and_whether_it_owns_memory)
{
    for (size_t i = 0; i < COUNT(types); i++) {
        const bool is_moved = strcmp(types[i].type, "term") == 0 || strstr(types[i].type, "move");
        write_as(SOURCE, contract_with(types[i].type));
        has(text_of("{ESI_PLACE(t_X, a), ESI_FIELD_%s}", types[i].kind));
        has(text_of("\"X\", .level = 0, .sender = ESI_CLIENT%s, .fields = t_X_fields_, .field_count = 1, "
                    ".size = sizeof(t_X)}",
                    is_moved ? ", .has_moved = true" : ""));
    }
    has("t_X_a_place_ = {&t_contract_, ESI_SERVER, 1}");
    has("\"Y\", .level = 0, .sender = ESI_SERVER, .has_moved = true, .fields = t_Y_fields_, .field_count = "
        "2,");
    has("\"p\", sizeof(t_p), 2, t_p_fields_,");
}

TEST(test_the_tables_have_times_levels_and_capacities)
{
    write_as(SOURCE, RELEASES);
    has("u_server_A_steps_, .step_count = 4, .timeout_ms = 2000, .timeout_next = ESI_CONTRACT_END}");
    has("u_client_B_steps_, .step_count = 1, .timeout_ms = 3000, .timeout_next = 1}");
    has("u_client_A_steps_, .step_count = 4}");
    has("{.name = \"More\", .level = 1, .sender = ESI_CLIENT, .fields");
    has("{.name = \"Hint\", .level = 1, .sender = ESI_CLIENT, .is_optional = true}");
    has("u_levels_[] = { {\"t\", 7, UINT64_C(");
    has(")}, {\"u\", 9, UINT64_C(");
    has(".message_count = 5, .state_count = {3, 3}, .level_count = 2, .room = {1, 2}, .size = "
        "{sizeof(u_to_client), sizeof(u_to_server)}");
    has("bool u_client_A_knows_Hint(const u_client_A *s) { return esi_talk_knows(s, &u_client_A_place_, 3); "
        "}");
}

TEST(test_a_timeout_that_stays_gives_its_handler_the_state)
{
    write_as(HEADER, CONTRACT);
    has("typedef void t_client_B_on_TIMEOUT(void *self, t_client_B *next, int64_t timeout_ms);");
    has("typedef void t_server_A_on_TIMEOUT(void *self, int64_t timeout_ms);");
    expect_times(
        2,
        "case ESI_TALK_TIMEOUT: es_next_TIMEOUT = t_client_B_next_(es_next); goto es_on_TIMEOUT_and_next;");
    expect_times(2, "case ESI_TALK_TIMEOUT: goto es_on_TIMEOUT;");
    write_as(SOURCE, CONTRACT);
    has("on_TIMEOUT(self, next, 3000); break;");
    has("on_TIMEOUT(self, 2000); break;");
    has("case 1: on_Bye(self, &m.Bye); break;");
}

TEST(test_the_header_has_the_handlers_of_each_state_ready_to_be_copied)
{
    write_as(HEADER, RELEASES);
    has("contract u, version 9 */");
    has("The server in A, for at most 2000 ms: * * t_server_A_RECV(s, m) * ES_ON(Ask, next) t_server_B *next "
        "* ES_ON(Bye) * ES_ON(TIMEOUT) * ES_ON(PEER_GONE) * ES_ON_END */");
    has("ES_ON(TIMEOUT, next) t_client_B *next");
    has("u_client_A_SEND_More(s, n) * ES_ON(SENT, next) u_client_B *next * ES_ON(NOT_SUPPORTED, next) "
        "u_client_A *next");
    write_as(HEADER, RACE);
    has("Cancel comes here also when it has won a race. */");
    has("Done comes here also when it has lost a race. It is dropped.");
    lacks("t_client_Stopping_on_Done");
    write_as(HEADER, "interface t { call a(); cast b(); }");
    has("t_CALL(request, m) * ES_ON(a) return t_a_reply(...); * ES_ON(UNKNOWN) return es_unknown(request);");
    has("t_CAST(message, m) * ES_ON(b) * ES_ON(UNKNOWN) return es_unknown(message);");
}

TEST(test_an_optional_message_is_sent_as_any_other)
{
    write_as(HEADER, RELEASES);
    has("u_client_C *u_client_A_send_Hint(u_client_A *s) ESI_STEP;");
    has("bool u_client_A_knows_Hint(const u_client_A *s);");
    lacks("SEND_Hint");
    lacks("send_More");
    lacks("u_server_A_knows");
}

TEST(test_the_compiler_is_told_what_each_function_takes)
{
    write_as(HEADER, contract_with("move t.server@B"));
    has("t_client_A_send_X(t_client_A *s, t_server_B *a) ESI_STEP ESI_TAKES(2);");
    has("t_server_B_send_Y(t_server_B *s, t_p b, o *c) ESI_TAKES(1) ESI_TAKES(3);");
    write_as(HEADER, CONTRACT);
    has("t_server_A_on_TIMEOUT *on_TIMEOUT) ESI_TAKES(1) __attribute__((nonnull(3, 4, 5, 6)));");
    has("t_client_A_close(t_client_A *s) ESI_TAKES(1);");
    has("t_client_A_ENDS_ __attribute__((malloc(t_client_A_close, 1), malloc(es_chan_give, 2), "
        "malloc(esi_given, 1), "
        "malloc(t_client_A_send_Ask, 1), malloc(t_client_A_send_Bye, 1)))");
    has("malloc(t_client_B_take_, 1)");
    has("t_client_A_send_Ask t_client_B_ENDS_;");
    has("t_connect t_client_A_ENDS_;");
    has("t_accept t_server_A_ENDS_;");
}

TEST(test_an_argument_may_have_the_name_of_the_state)
{
    write_as(SOURCE, "contract t { in X(u8 a, u8 s); state A { X? -> end; } }");
    has("(t_client_A *es_s, uint8_t a, uint8_t s) { t_to_server es_m = {.X = {.a = a, .s = s}}; "
        "(void)esi_talk_send(es_s,");
}

TEST(test_a_header_includes_each_file_once_and_has_its_own_guard)
{
    write_as(HEADER, "import \"../contracts/tcp.contract\"; object o from \"o.h\"; object q from \"q.h\"; "
                     "object r from \"o.h\"; "
                     "contract my2 extends tcp { } interface a { cast x(move object o v); cast y(move object "
                     "q v); } interface b { cast z(move object r v); }");
    has("#ifndef MY2_CONTRACT_H #define MY2_CONTRACT_H");
    has("#include \"o.h\"");
    has("#include \"q.h\"");
    has("#include \"../contracts/tcp.h\"");
    has("#include <engset/interface.h>");
    lacks("a_CALL");
}

TEST(test_each_written_file_says_so_and_can_be_written_again)
{
    for (int what = HEADER; what <= ELIXIR; what++) {
        write_as(what, "interface t { cast a(); }");
        has("Written by: engset contract");
    }
}

TEST(test_a_request_sends_whole_arrays_and_no_string_that_is_too_long)
{
    write_as(SOURCE, "struct p { string[4] s; u16[2] w; } interface t { call a(u8[3] b, i8[2] c, p d) -> "
                     "(string[5] e, u32[2] f); }");
    has("ES_TUPLE(t_a_name_, es_bytes(b, 3), ES_LIST(c[0], c[1]), ES_TUPLE(t_p_name_, es_bytes(d.s, "
        "strnlen(d.s, 4)), ES_LIST(d.w[0], d.w[1])))");
    has("memcpy(f, es_r.f, sizeof es_r.f);");
    has("es_reply_to(from, ES_TUPLE(es_fits(e, 5, __func__), ES_LIST(f[0], f[1])));");
    has("es_bin es_fits(const char *text, size_t size, const char *function) { size_t length = strlen(text); "
        "if (length >= size) "
        "esi_contract_too_long(function, length, size);");
    has("int64_t timeout_ms, char e[static 5], uint32_t f[static 2])");
}

/* Nodes of different releases compare the tag, so it must never change. */
TEST(test_the_tag_of_a_cast_stays_when_the_interface_grows)
{
    write_as(HEADER, "object o from \"o.h\" tag what; interface t { cast a(move object o v); } interface u "
                     "extends t { cast b(move object o v); } interface w extends u { }");
    expect_times(3, "_a_tag_ = 0x38453867 }");
    expect_times(2, "_b_tag_ = 0x55432777 }");
    has("#define w_GIVEN_o(object)");
}

TEST(test_an_object_with_an_unknown_tag_is_freed)
{
    write_as(SOURCE, "object o from \"o.h\" tag what; interface t { cast a(move object o v); }");
    has("es_o->what == t_a_tag_) { m->a.v = es_o; return 0; } es_free(es_o);");
}

/* ------------------------ Erlang and Elixir */

TEST(test_the_atom_of_a_message_has_small_letters_and_parts_its_words)
{
    static const char *const names[][2] = {
        {"OK", "ok"},          {"moveTo", "move_to"},     {"Move_To", "move_to"}, {"HTTPGet", "http_get"},
        {"getURL", "get_url"}, {"Ipv4Only", "ipv4_only"}, {"aB", "a_b"}};
    for (size_t i = 0; i < COUNT(names); i++)
        assert_string_equal(esi_term_name(names[i][0]).text, names[i][1]);
}

TEST(test_each_type_has_its_spec_and_its_guard_in_erlang)
{
    for (size_t i = 0; i < COUNT(types); i++) {
        write_as(ERLANG, contract_with(types[i].type));
        has(text_of("-spec send_x(conversation(), A :: %s) -> conversation() | over.", types[i].spec));
        if (types[i].guard)
            has(text_of("is_right(x, [A0]) when %s -> true;", types[i].guard));
        else
            lacks("is_right(x,");
    }
    has("is_right(y, [A0, A1]) when element(1, A0) =:= p, tuple_size(A0) =:= 3, element(1, A1) =:= o -> "
        "true;");
}

TEST(test_a_module_of_erlang_has_times_and_releases)
{
    write_as(ERLANG, RELEASES);
    has("limit(client, 'B') -> {3000, 'B'}; limit(server, 'A') -> {2000, over}; limit(_, _) -> none.");
    has("age(more) -> {2, not_supported}; age(hint) -> {2, dropped}; age(_) -> {1, not_supported}.");
    has("levels() -> [{<<\"t\">>, 7, 16#");
    has("}, {<<\"u\">>, 9, 16#");
    has("-spec send_more(conversation(), N :: 0..255) -> conversation() | over | {not_supported, "
        "conversation()}.");
    has("-export_type([conversation/0, talk/0]). -type talk() :: conversation().");
    has("The client sends it. -spec send_hint(conversation()) -> conversation() | over.");
    has("The server sends it. -spec send_tell(");
}

TEST(test_a_module_of_erlang_drops_the_loser_of_a_race)
{
    write_as(ERLANG, RACE);
    has("steps(client, 'Stopping') -> [{stopped, 'Stopped', gets, over}, {done, 'Done', ignores, "
        "'Stopping'}];");
    has("steps(server, 'Ready') -> [{run, 'Run', gets, 'Running'}, {cancel, 'Cancel', gets, 'Stopping'}];");
}

TEST(test_a_call_of_erlang_waits_five_seconds_or_as_long_as_it_is_told)
{
    write_as(ERLANG, "interface t { call a(u8 n) -> (bool x, pid y); call b() -> (atom z); cast c(); }");
    has("-export([a/2, a/3, b/1, b/2, c/1]).");
    has("-> {X :: boolean(), Y :: pid() | none}. a(To, N) -> gen_server:call(To, {a, N}, 5000).");
    has("Timeout_ms :: timeout()) -> Z :: atom(). b(To, Timeout_ms) -> gen_server:call(To, b, Timeout_ms).");
    has("-> ok. c(To) -> gen_server:cast(To, c).");
}

TEST(test_a_word_of_erlang_is_quoted)
{
    char words[] = "After And Andalso Band Begin Bnot Bor Bsl Bsr Bxor Case Catch Cond Div Else End Fun If "
                   "Let Maybe Not Of Or Orelse Receive Rem Try When Xor";
    for (char *rest = words, *word; (word = strtok_r(rest, " ", &rest));) {
        write_as(ERLANG, text_of("interface t { cast %s(); }", word));
        has(text_of("gen_server:cast(To, '%s').", esi_term_name(word).text));
    }
    write_as(ERLANG, "interface Large { cast an(); cast els(); }");
    has("-module('Large'). -export([an/1, els/1]).");
}

TEST(test_no_two_variables_of_erlang_or_elixir_have_one_name)
{
    const char *text = "interface t { cast a(u8 s, u8 To, u8 n, u8 N, u8 end, u8 Timeout_ms); }";
    write_as(ERLANG, text);
    has("a(To, S_1, To_2, N_3, N_4, End, Timeout_ms_6) ->");
    write_as(ELIXIR, text);
    has("def a(to, s, to_2, n_3, n_4, end_5, timeout_ms_6),");
}

TEST(test_a_module_of_elixir_has_a_function_for_each_request)
{
    write_as(ELIXIR, "struct p { u8 x; } interface large_screen { call moveTo(p place) -> (bool x, pid y); "
                     "call b() -> (atom z); cast c(u8 n); }");
    has("defmodule LargeScreen do");
    has("@spec move_to(GenServer.server(), {:p, 0..255}, timeout()) :: {boolean(), pid() | :none} "
        "def move_to(to, place, timeout_ms \\\\ 5000), do: GenServer.call(to, {:move_to, place}, "
        "timeout_ms)");
    has("timeout()) :: atom() def b(to, timeout_ms \\\\ 5000), do: GenServer.call(to, :b, timeout_ms)");
    has("@spec c(GenServer.server(), 0..255) :: :ok def c(to, n), do: GenServer.cast(to, {:c, n}) end");
}

TEST(test_a_word_of_elixir_is_unquoted)
{
    char words[] = "After And Catch Do Else End False Fn In Nil Not Or Rescue True When";
    for (char *rest = words, *word; (word = strtok_r(rest, " ", &rest));) {
        write_as(ELIXIR, text_of("interface t { cast %s(); }", word));
        has(text_of("def unquote(:%s)(to),", esi_term_name(word).text));
    }
}

/* ------------------------ Graphviz */

TEST(test_the_picture_has_each_state_and_step_of_each_contract)
{
    write_as(DOT, "interface i { cast a(); } " RELEASES);
    has("\"t end\" [label=\"end\" shape=doublecircle]; \"t A\" [label=\"A\" style=bold]; \"t B\" "
        "[label=\"B\"]; "
        "\"t A\" -> \"t B\" [label=\"Ask?\"]; \"t A\" -> \"t end\" [label=\"Bye?\"]; \"t A\" -> \"t end\" "
        "[label=\"2000 ms\" style=dashed]; "
        "\"t B\" -> \"t A\" [label=\"Tell!\"]; \"t B\" -> \"t B\" [label=\"3000 ms\" style=dashed]; }");
    has("subgraph cluster_1 { label=\"t\";");
    has("subgraph cluster_2 { label=\"u\";");
    expect_times(2, "subgraph");
    has("\"u C\" -> \"u end\" [label=\"Bye?\"]; } }");
}

int main(void)
{
    return run_all_tests(NULL, tear_down);
}
