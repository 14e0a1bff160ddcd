/* races.c - proves which rules for messages that cross are possible. agreement.c proves that they are
 * enough. */
#include "compiled.h"

/* A command runs, and is done or cancelled. */
#define RACE(rule, cancelling, ready)                                               \
    "contract t { in Run(); in Cancel(); in Quit(); out Done(); out Cancelled();\n" \
    "state Ready { Run? -> Running; Quit? -> end; }\n"                              \
    "state Running { Cancel? -> " cancelling "; Done! -> " ready "; " rule " }\n"   \
    "state Cancelling { Cancelled! -> Ready; } }"
#define CANCEL_WINS "race Cancel? | Done! : Cancel wins -> drain Done;"

TEST(test_the_winner_goes_on_and_the_loser_is_dropped)
{
    const char *text = RACE(CANCEL_WINS, "Cancelling", "Ready");
    struct esi_compiler compiler = {.report = {.to = stderr}};
    struct esi_file *file = esi_compile_text(&compiler, "t.contract", text, strlen(text));
    assert_non_null(file);
    const struct esi_contract *contract = file->contracts[0];
    enum { READY, RUNNING, CANCELLING };
    enum { CANCEL = 1, DONE = 3 };
    /* The server is in Ready, since it has sent Done, when Cancel comes. */
    const struct esi_side_step *late = esi_side_step_of(&contract->sides[ESI_SIDE_SERVER][READY], CANCEL);
    assert_non_null(late);
    assert_true(late->is_late && late->next == CANCELLING);
    assert_null(esi_side_step_of(&contract->sides[ESI_SIDE_CLIENT][READY], CANCEL));
    /* The client is in Cancelling, since it has sent Cancel, when Done comes. */
    const struct esi_side_step *ignored =
        esi_side_step_of(&contract->sides[ESI_SIDE_CLIENT][CANCELLING], DONE);
    assert_non_null(ignored);
    assert_true(ignored->is_ignored && ignored->next == CANCELLING);
    esi_compiler_fini(&compiler);
}

TEST(test_a_race_names_two_messages_that_can_cross)
{
    expect_errors(RACE("race Cancel? | Run? : Cancel wins -> drain Run;", "Cancelling", "Ready"),
                  "3:40: both sides may send in state 'Running', so Cancel? and Done! can cross: let one "
                  "side send, or add "
                  "the rule: race Cancel? | Done! : Cancel wins -> drain Done;\n"
                  "3:71: the client sends both 'Cancel' and 'Run', so they cannot cross\n");
    expect_errors(RACE(CANCEL_WINS " race Run? | Done! : Run wins -> drain Done;", "Cancelling", "Ready"),
                  "3:111: 'Run' and 'Done' are not both possible in state 'Running'\n");
    expect_errors(
        RACE(CANCEL_WINS " race Cancel? | Done! : Cancel wins -> drain Cancel;", "Cancelling", "Ready"),
        "3:129: of 'Cancel' and 'Done' one wins, and the other one is drained\n");
}

TEST(test_the_loser_waits_until_it_knows)
{
    expect_errors(RACE(CANCEL_WINS, "Cancelling", "Cancelling"),
                  "3:105: 'Done' leads to 'Cancelling', where the server sends again before it can know that "
                  "'Cancel' has "
                  "won: let it wait there\n");
    expect_errors(RACE(CANCEL_WINS, "Cancelling", "end"),
                  "3:98: 'Done' ends the conversation, so the server could not continue to 'Cancelling' when "
                  "'Cancel' wins\n");
    expect_right("contract t { in A(); out B(); state S { A? -> end; B! -> end; race A? | B! : A wins -> "
                 "drain B; } }");
}

TEST(test_a_late_message_is_told_from_a_new_one)
{
    expect_errors(
        "contract t { in A(); out B(); state S { A? -> T; B! -> U; race A? | B! : A wins -> drain B; }\n"
        "state T { B! -> end; } state U { A? -> S; } }",
        "1:74: a late 'A' comes in 'U', where it means something else: there it does not lead to 'T'\n");
    expect_errors(
        "contract t { in A(); in C(); out B(); state S { A? -> T; B! -> U; race A? | B! : A wins -> drain B; "
        "}\n"
        "state T { B! -> end; } state U { C? -> end; } }",
        "1:98: a late 'B' can come in 'T', where it cannot be told from a new one: use another message\n");
}

TEST(test_a_race_in_a_stream_is_refused_with_the_way_out)
{
    static const char *const rules[] = {"", "race X? | Y! : X wins -> drain Y;",
                                        "race X? | Y! : Y wins -> drain X;"};
    for (unsigned i = 0; i < COUNT(rules); i++) {
        expect_errors(
            text_of("contract t { in X(); out Y(); state A { X? -> end; Y! -> A stream 8; %s } }", rules[i]),
            "1:41: state 'A' is in the cycle of a stream, where only the server may send and no race is "
            "allowed: let the client close its end to stop the stream, or send 'X' in a second "
            "conversation\n");
        expect_first_error(
            text_of("contract t { in X(); out Y(); state A { X? -> X? -> A stream 8; ^Y! -> end; %s } }",
                    rules[i]),
            "state 'A' is in the cycle of a stream, where only the client may send");
    }
    /* A race may lead to a stream. */
    expect_right("contract t { in X(); out Y(); out Z(); state A { X? -> B; Y! -> C; race X? | Y! : X wins "
                 "-> drain Y; } forever state B { Z! -> B stream 8; } state C { X? -> B; } }");
}
