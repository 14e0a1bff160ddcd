/* rules.c - proves that the contract compiler refuses contracts whose sides could lose each other. */
#include "compiled.h"

TEST(test_a_message_leads_to_one_state)
{
    expect_errors("contract t { in X(); in Y(); state A { X? -> end; X? -> B; } state B { Y? -> end; } }",
                  "1:51: 'X' already leads from state 'A' to 'end', in line 1\n");
}

TEST(test_in_a_state_one_side_sends)
{
    expect_errors(
        "contract t { in X(); out Y(); state A { X? -> end; Y! -> end; } }",
        "1:52: both sides may send in state 'A', so X? and Y! can cross: let one side send, or add the rule: "
        "race X? | Y! : X wins -> drain Y;\n");
}

TEST(test_no_side_sends_without_end_alone)
{
    expect_right(
        "contract t { in X(); out Y(); in Z(); state A { X? -> B; Z? -> end; } state B { Y! -> A; } }");
    expect_errors("contract t { in X(); in Z(); state A { X? -> A; Z? -> end; } }",
                  "1:40: the client can send 'X' again and again while the server sends nothing, so no "
                  "capacity is enough for the messages that wait: let the server reply on the way back to "
                  "'A', or give a bound at which the client waits: X? -> A stream 64;\n");
    expect_errors(
        "contract t { in X(); out Y(); out Z(); state A { X? -> B; } state B { Y! -> C; Z! -> end; } state C "
        "{ Y! -> B; } }",
        "1:103: the server can send 'Y' again and again while the client sends nothing, so no capacity is "
        "enough for the messages that wait: let the client reply on the way back to 'B', or give a bound at "
        "which the server waits: Y! -> B stream 64;\n");
}

TEST(test_each_state_is_reached)
{
    expect_errors("contract t { in X(); state A { X? -> end; } state B { X? -> A; } }",
                  "1:51: no way leads from the first state, 'A', to 'B': add one, or write: start state B\n");
}

TEST(test_a_state_ends_or_is_marked)
{
    expect_errors("contract t { in X(); out Y(); state A { X? -> B; } state B { Y! -> A; } }",
                  "1:37: no way leads from state 'A' to an end: add one, or write: forever state A\n");
    expect_right("contract t { in X(); out Y(); forever state A { X? -> B; } state B { Y! -> A; } }");
    expect_right("forever contract t { in X(); out Y(); state A { X? -> B; } state B { Y! -> A; } }");
    expect_right(
        "contract t { in X(); out Y(); state A { X? -> B; timeout 1s -> end; } state B { Y! -> A; } }");
    expect_errors("contract t { in X(); state A { X? -> B; } state B { } }",
                  "1:49: state 'B' has no message: write 'end' instead of it\n");
}

TEST(test_a_timeout_changes_no_state)
{
    expect_right("contract t { in X(); state A { X? -> end; timeout 1h -> A; } }");
    expect_errors("contract t { in X(); state A { X? -> B; timeout 5min -> B; } state B { X? -> end; timeout "
                  "1s -> end; timeout 2s -> end; } }",
                  "1:102: state 'B' already has a timeout, in line 1\n");
    expect_errors(
        "contract t { in X(); state A { X? -> B; timeout 5min -> B; } state B { X? -> end; } }",
        "1:57: one side alone sees a timeout, and the other one would not know of 'B': a timeout leads to "
        "'end', or back to 'A'\n");
}

TEST(test_an_optional_message_can_be_dropped)
{
    expect_right(
        "contract t { in X(); optional in H(); state A { X? -> end; H? -> B; } state B { X? -> end; } }");
    expect_errors("contract t { in X(); optional in H(); state A { X? -> end; H? -> end; } }",
                  "1:66: a peer that does not know the optional message 'H' would not see this end\n");
    expect_errors(
        "contract t { in X(); in Y(); optional in H(); state A { X? -> end; H? -> B; } state B { Y? -> end; "
        "} }",
        "1:74: a peer that does not know the optional message 'H' stays in 'A', where 'Y' does not lead to "
        "'end'\n");
}

TEST(test_what_follows_an_optional_message_leads_to_the_same_state_without_it)
{
    expect_errors(
        "contract t { in X(); in Y(); optional in H(); state A { X? -> end; H? -> B; } state B { X? -> C; } "
        "state C { Y? -> end; } }",
        "1:74: a peer that does not know the optional message 'H' stays in 'A', where 'X' does not lead to "
        "'C'\n");
}

TEST(test_no_endpoint_gets_into_its_own_queue)
{
    expect_right("contract t { in X(move t.client@A s); state A { X? -> end; } }");
    expect_errors("contract t { in X(move t.server@A s); state A { X? -> end; } }",
                  "1:33: an endpoint that waits in 'A' could be sent into its own queue by 'X', and no "
                  "process could close it: move it in a state in which its owner sends\n");
    expect_errors("contract t { in X(move u.server@A s); state A { X? -> end; } }\n"
                  "contract u { in Y(move t.server@A s); state A { Y? -> end; } }\n",
                  "1:33: an endpoint that waits in 'A' could be sent into its own queue by 'X', and no "
                  "process could close it: move it in a state in which its owner sends\n"
                  "2:33: an endpoint that waits in 'A' could be sent into its own queue by 'Y', and no "
                  "process could close it: move it in a state in which its owner sends\n");
}

TEST(test_the_capacity_is_the_longest_run_of_messages)
{
    const char *text =
        "contract t { in X(); out Y(); state A { X? -> B; } state B { X? -> C; } state C { X? -> D; } "
        "state D { Y! -> E; } state E { Y! -> end; } }";
    struct esi_compiler compiler = {.report = {.to = stderr}};
    struct esi_file *file = esi_compile_text(&compiler, "t.contract", text, strlen(text));
    assert_non_null(file);
    assert_int_equal(file->contracts[0]->capacity[ESI_SIDE_SERVER], 3);
    assert_int_equal(file->contracts[0]->capacity[ESI_SIDE_CLIENT], 2);
    esi_compiler_fini(&compiler);
}
