/* hash_and_capacity.c - proves what the contract compiler makes of a correct text: its hash, its timeouts, and its
 * capacities. */
#include "compiled.h"

static struct esi_compiler compiler;

/* Returns the last contract of `text`. It lasts until the next call. */
static const struct esi_contract *compiled(const char *text)
{
    esi_compiler_fini(&compiler);
    compiler.report = (struct esi_diagnostics){.to = stderr};
    const struct esi_file *file = esi_compile_text(&compiler, "t.contract", text, strlen(text));
    assert_non_null(file);
    return file->contracts[file->contract_count - 1];
}

static int tear_down(void **state)
{
    (void)state;
    esi_compiler_fini(&compiler);
    return 0;
}

/* ------------------------ the hash */

/* Puts each of the `words`, separated by |, for each $ in `text`: no two have the same hash. */
static void expect_other_hashes(const char *text, const char *words)
{
    uint64_t hashes[16];
    size_t count = 0;
    for (const char *word = words; word; word = strchr(word, '|') ? strchr(word, '|') + 1 : NULL) {
        char whole[512], *end = whole;
        for (const char *c = text; *c; c++)
            end += sprintf(end, "%.*s", *c == '$' ? (int)strcspn(word, "|") : 1, *c == '$' ? word : c);
        hashes[count] = compiled(whole)->hash;
        for (size_t i = 0; i < count; i++)
            if (hashes[i] == hashes[count])
                fail_msg("number %zu has the same hash as: %s", i, whole);
        count++;
    }
}

TEST(test_the_hash_tells_names_and_versions_apart)
{
    expect_other_hashes("contract $ { in X(); state A { X? -> end; } }", "t|u|t version 2|t version 65538");
    expect_other_hashes("contract t { in $(); state A { $? -> end; } }", "X|Y");
    expect_other_hashes("contract t { in X(); state $ { X? -> end; } }", "A|B");
}

TEST(test_the_hash_tells_arguments_apart)
{
    expect_other_hashes("contract t { in X($); state A { X? -> end; } }",
                        "|u8 a|i8 a|u8[1] a|u8[2] a|u8 a, u8 b|u8 a, i8 b|i8 a, u8 b|bytes[2] a|string[2] "
                        "a|term a|move bytes a");
    expect_other_hashes("contract t { in X(); in Y($ a); state A { X? -> end; Y? -> end; } }", "u8|u16");
}

TEST(test_the_hash_tells_the_fields_of_structs_apart)
{
    expect_other_hashes(
        "struct p { $ } contract t { in X(p a); state A { X? -> end; } }",
        "u8 x;|i8 x;|u8[2] x;|u8[3] x;|u8 x; u8 y;|u8 x; u16 y;|u8 x; u16[2] y;|string[2] x;|string[3] x;");
    expect_other_hashes("struct p { u8 x; } contract t { in X($ a); state A { X? -> end; } }", "p|p[2]|p[3]");
}

TEST(test_the_hash_tells_endpoints_apart)
{
    expect_other_hashes("contract u { in X(); state A { X? -> B; } state B { X? -> end; } } "
                        "contract t { in X(move u.$ a); state A { X? -> end; } }",
                        "client@A|server@A|client@B");
}

TEST(test_the_hash_tells_directions_steps_and_races_apart)
{
    expect_other_hashes("contract t { $ -> end; } }", "in X(); state A { X?|out X(); state A { X!");
    expect_other_hashes(
        "contract t { in X(); $ in H(); state A { X? -> end; H? -> B; } state B { X? -> end; } }",
        "|optional");
    expect_other_hashes(
        "contract t { in X(); in Y(); out Z(); state A { X? -> end; Y? -> B; } state B { Z! -> $; } }",
        "end|A");
    expect_other_hashes(
        "contract t { in X(); in Y(); state A { X? -> B; Y? -> end; } state B { $? -> end; } }", "X|Y");
    expect_other_hashes("contract t { in X(); out Y(); state A { X? -> end; Y! -> end; race X? | Y! : $; } }",
                        "X wins -> drain Y|Y wins -> drain X");
}

TEST(test_the_hash_of_an_extension_depends_on_its_base)
{
    expect_other_hashes(
        "contract old version $ { in X(); state A { X? -> end; } } contract t extends old { }", "1|2");
}

/* Nodes of different releases compare the hash, so it must never change. */
TEST(test_the_hash_does_not_depend_on_layout_names_of_arguments_or_the_release)
{
    const uint64_t hash = compiled("contract t { in X(u8 a); state A { X? -> end; } }")->hash;
    assert_int_equal(compiled("// again\ncontract t version 1{in X(u8 b);state A{X?->end;}}")->hash, hash);
    assert_int_equal(hash, UINT64_C(0x549f84409896e2f9));
}

/* ------------------------ states */

TEST(test_a_time_has_its_unit)
{
    static const struct {
        const char *text;
        int64_t ms;
    } times[] = {{"1ms", 1},       {"010ms", 10},    {"2s", 2000},
                 {"3min", 180000}, {"4h", 14400000}, {"2000h", 7200000000}};
    for (size_t i = 0; i < COUNT(times); i++) {
        const char *text =
            text_of("contract t { in X(); state A { X? -> end; timeout %s -> end; } }", times[i].text);
        assert_int_equal(compiled(text)->states[0]->timeout_ms, times[i].ms);
    }
}

TEST(test_the_side_that_waits_sees_a_timeout_and_the_server_if_both_wait)
{
    const struct esi_contract *t =
        compiled("contract t { in X(); out Y(); state A { X? -> B; timeout 1s -> end; } "
                 "state B { Y! -> C; timeout 1s -> B; } state C { X? -> end; Y! -> end; race X? | Y! : X "
                 "wins -> drain Y; timeout 1s -> end; } }");
    for (int i = 0; i < 3; i++) {
        assert_int_equal(t->sides[ESI_SIDE_SERVER][i].has_timeout, i != 1);
        assert_int_equal(t->sides[ESI_SIDE_CLIENT][i].has_timeout, i == 1);
    }
    assert_int_equal(t->states[1]->timeout_next, 1);
}

TEST(test_an_extension_adds_a_timeout_and_leaves_its_base_as_it_is)
{
    const struct esi_contract *t =
        compiled("contract old { in X(); state A { X? -> end; } } "
                 "contract t extends old { in Y(); state A { Y? -> end; timeout 2s -> A; } }");
    assert_int_equal(t->states[0]->step_count, 2);
    assert_int_equal(t->states[0]->timeout_ms, 2000);
    assert_int_equal(t->states[0]->timeout_next, 0);
    assert_true(t->sides[ESI_SIDE_SERVER][0].has_timeout);
    assert_int_equal(t->base->states[0]->step_count, 1);
    assert_false(t->base->sides[ESI_SIDE_SERVER][0].has_timeout);
}

TEST(test_an_extension_keeps_and_adds_races_and_the_mark_forever)
{
    const struct esi_contract *t = compiled(
        "contract a { in X(); state A { X? -> end; } } "
        "contract b extends a { out Y(); state A { Y! -> end; race X? | Y! : X wins -> drain Y; } } "
        "contract c extends b { out Z(); state A { Z! -> end; race X? | Z! : Z wins -> drain X; } }");
    assert_int_equal(t->states[0]->race_count, 2);
    assert_int_equal(t->base->states[0]->race_count, 1);
    for (unsigned i = 0; i < 3; i++)
        assert_int_equal(t->messages[i]->level, i);
    expect_right("contract a { in X(); out Y(); forever state A { X? -> B; } state B { Y! -> A; } } "
                 "contract b extends a { in Z(); state A { Z? -> B; } }");
    expect_right("forever contract a { in X(); out Y(); state A { X? -> B; } state B { Y! -> A; } } "
                 "contract b extends a { forever state A { } }");
}

TEST(test_the_capacity_is_that_of_the_longest_branch_wherever_it_begins)
{
    const struct esi_contract *t =
        compiled("contract t { in X(); in Y(); in Z(); out R(); state A { R! -> B; } "
                 "state B { X? -> D; Y? -> C; Z? -> end; } state C { X? -> D; } state D { X? -> end; } }");
    assert_int_equal(t->capacity[ESI_SIDE_SERVER], 3);
    assert_int_equal(t->capacity[ESI_SIDE_CLIENT], 1);
}

/* Returns a contract in which the client sends `count` messages in a row, and then one that can cross
 * another. */
static const char *race_after(int count)
{
    return text_of("contract t { in X(); in Z(); out Y(); %s state S%d { Z? -> end; Y! -> end; race Z? | Y! "
                   ": ^Z wins -> drain Y; } }",
                   repeated("state S# { X? -> S+; } ", count), count);
}

TEST(test_with_a_race_30_messages_can_wait)
{
    char *text = text_of("%s", race_after(29));
    *strchr(text, '^') = ' ';
    const struct esi_contract *t = compiled(text);
    assert_int_equal(t->capacity[ESI_SIDE_SERVER], 30);
    assert_int_equal(t->capacity[ESI_SIDE_CLIENT], 1);
    expect_first_error(race_after(30),
                       "the races of this contract make too many orders of messages possible");
}

TEST(test_the_loser_is_ignored_until_the_winner_has_received_something)
{
    enum { CANCEL, MORE, RUN, DONE, STOPPED };
    enum { RUNNING, SAYING, WAITING, READY };
    const struct esi_contract *t =
        compiled("contract t { in Cancel(); in More(); in Run(); out Done(); out Stopped(); "
                 "state Running { Cancel? -> Saying; Done! -> Ready; race Cancel? | Done! : Cancel wins -> "
                 "drain Done; } "
                 "state Saying { More? -> Waiting; } state Waiting { Stopped! -> end; } state Ready { Run? "
                 "-> end; Cancel? -> Saying; } }");
    const struct esi_side_state *client = t->sides[ESI_SIDE_CLIENT], *server = t->sides[ESI_SIDE_SERVER];
    assert_false(client[SAYING].may_receive);
    assert_true(esi_side_step_of(&client[WAITING], DONE)->is_ignored);
    assert_int_equal(esi_side_step_of(&client[WAITING], DONE)->next, WAITING);
    assert_int_equal(server[READY].step_count, 2);
    assert_true(esi_side_step_of(&server[READY], CANCEL)->is_late);
}

int main(void)
{
    return run_all_tests(NULL, tear_down);
}
