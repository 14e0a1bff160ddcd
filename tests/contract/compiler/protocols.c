/* protocols.c - proves the rules for streams, chains, enums, bounded arrays and derived endpoints, and that
 * the cure which an error suggests works. */
#include "compiled.h"

static uint64_t hash_of(const char *text)
{
    struct esi_compiler compiler = {.report = {.to = stderr}};
    struct esi_file *file = strchr(text, '{') ? esi_compile_text(&compiler, "t.contract", text, strlen(text))
                                              : esi_compile_file(&compiler, text);
    assert_non_null(file);
    uint64_t hash = file->contracts[0]->hash;
    esi_compiler_fini(&compiler);
    return hash;
}

TEST(test_released_contracts_keep_their_hashes)
{
    assert_int_equal(hash_of(EXAMPLES "/tpm.contract"), 0x50786c0b926f7b6d);
    assert_int_equal(hash_of(EXAMPLES "/teller.contract"), 0xb3fb6ed3eeb16b15);
    assert_int_equal(hash_of(EXAMPLES "/tcp.contract"), 0x728f8f4afaf1d18c);
    assert_int_equal(hash_of(EXAMPLES "/block_device.contract"), 0x5139e3a147b36bdc);
}

TEST(test_values_and_bounds_are_a_part_of_the_hash)
{
#define HASH(values, items, bound)                      \
    hash_of("enum e {" values "} struct s { e[.." items \
            "] x; } forever contract t { in X(s y); state A { X? -> A stream " bound "; } }")
    assert_int_not_equal(HASH("P, Q", "2", "2"), HASH("Q, P", "2", "2"));
    assert_int_not_equal(HASH("P, Q", "2", "2"), HASH("P, Q", "3", "2"));
    assert_int_not_equal(HASH("P, Q", "2", "2"), HASH("P, Q", "2", "3"));
}

#define XYZ "contract t { in X(); out Y(); out Z(); "

TEST(test_a_chain_is_short_for_its_states)
{
    assert_int_equal(hash_of(XYZ "state A { X? -> Y! -> A; X? -> Z! -> end; } }"),
                     hash_of(XYZ "state A { X? -> A_X; } state A_X { Y! -> A; Z! -> end; } }"));
    expect_right(
        XYZ
        "state A { X? -> Y! -> Z! -> end; } } contract u extends t { out W(); state A { X? -> W! -> A; } }");
    expect_first_error(text_of(XYZ "state %s { ^X? -> Y! -> Z! -> end; } }", repeated("A", 62)),
                       "the state after this message");
}

TEST(test_a_stream_keeps_the_other_rules)
{
    expect_first_error(XYZ "state A { X? -> B; } state B { Y! -> B stream ^0; Z! -> end; } }",
                       "expected the bound");
    expect_first_error(XYZ "state A { X? -> B; } state B { Y! -> B stream 2; ^Z! -> B stream 3; } }",
                       "all streams to the client");
    expect_first_error("forever " XYZ "state A { X? -> B; } state B { Y! -> B stream 2; ^Z! -> B; } }",
                       "the server can send 'Z'");
    expect_first_error(XYZ "state A { X? -> Y! -> Z! -> end; } } contract u extends t { out W(); state A_X { "
                           "^W! -> A_X stream 1; } }",
                       "more messages to the client");
    expect_right(XYZ "in W(); state A { X? -> B; Y! -> W? -> end; race X? | Y! : X wins -> drain Y; } state "
                     "B { X? -> B stream 99; W? -> Z! -> end; } }");
    expect_right("forever contract t { in X(); state A { X? -> A stream 2; } } contract u { in G(move "
                 "t.server@A e); state A { G? -> end; } }");
    expect_first_error("forever contract t { in X(move t.server@^A e); state A { X? -> A stream 2; } }",
                       "an endpoint that waits");
}

#define WITH(type) " contract t { in X(" type " x); state A { X? -> end; } }"

TEST(test_wrong_enums_and_bounded_arrays_are_refused)
{
    expect_first_error("enum e { ^}" WITH("e"), "expected the name of a value");
    expect_first_error("enum e { Up, ^up }" WITH("e"), "'up' and 'Up' would both be");
    expect_first_error("enum ^e { P }" WITH("u8"), "no message has the enum");
    expect_first_error("struct e { u8 a; } enum ^e { P }" WITH("e"), "'e' is declared twice");
    expect_first_error(text_of("enum e { %s ^Q }" WITH("e"), repeated("P#,", 1000)),
                       "an enum may have at most");
    expect_first_error("struct s { ^s[..2] a; }" WITH("s"), "a struct has numbers");
    expect_first_error(WITH("^string[..2]"), "write string[64]");
    expect_first_error("contract t { in ^X(u64[..2048] x); state A { X? -> end; } }",
                       "message 'X' has 16388 bytes");
    expect_first_error("interface t { cast a(^u8[..2] x); }", "only contracts have");
}

TEST(test_an_endpoint_fits_its_base_unless_it_can_get_a_new_message)
{
    const char *text =
        XYZ "state A { X? -> Y! -> Z! -> end; } } contract u extends t { out W(); state A_X { W! -> end; } }";
    struct esi_compiler compiler = {.report = {.to = stderr}};
    struct esi_file *file = esi_compile_text(&compiler, "t.contract", text, strlen(text));
    assert_non_null(file);
    for (int i = 0; i < 3; i++) {
        assert_true(file->contracts[1]->sides[ESI_SIDE_SERVER][i].fits_base);
        assert_int_equal(file->contracts[1]->sides[ESI_SIDE_CLIENT][i].fits_base, i == 2);
    }
    esi_compiler_fini(&compiler);
}

/* Each of three messages of a mixed state leads to each kind of state. */
TEST(test_the_cure_for_a_mixed_state_works)
{
#define MIXED                                                                                               \
    "forever " XYZ                                                                                          \
    "in P(); out Q(); in Poll(); start state In { P? -> end; Poll? -> end; } start state Out { Q! -> end; " \
    "} start state Again { Y! -> end; } start state A { X? -> %s; %sY! -> %s; %sZ! -> %s; %s } }"
    static const char *const next[] = {"end", "In", "Out", "Again"};
    int by_rules = 0;
    for (int i = 0; i < 64; i++) {
        char *printed = errors_of(text_of(MIXED, next[i % 4], "", next[i / 4 % 4], "", next[i / 16], ""));
        const char *rules = strstr(printed, "race X?"), *poll = rules ? "" : "Poll? -> ";
        assert_non_null(strstr(printed, poll));
        expect_right(
            text_of(MIXED, next[i % 4], poll, next[i / 4 % 4], poll, next[i / 16], rules ? rules : ""));
        by_rules += rules != NULL;
        free(printed);
    }
    assert_in_range(by_rules, 16, 63);
}
