/* names.c - proves what the contract compiler reports about names that are unknown, duplicate, unused or
 * taken. */
#include "compiled.h"

TEST(test_a_misspelt_name_brings_a_suggestion)
{
    expect_errors("contract t {\n"
                  "  in Connect(uint32_t ip, pont p);\n"
                  "  state Ready { Conect? -> Redy; }\n"
                  "}\n"
                  "contract u extends tt { state A { B? -> end; } }\n"
                  "struct point { i32 x; }\n",
                  "3:17: unknown message 'Conect': did you mean 'Connect'?\n"
                  "3:28: unknown state 'Redy': did you mean 'Ready'?\n"
                  "5:20: unknown contract 'tt': did you mean 't'?\n"
                  "2:14: unknown type 'uint32_t': did you mean 'u32'?\n"
                  "2:27: unknown type 'pont': did you mean 'point'?\n");
}

TEST(test_an_unknown_name_is_reported_once)
{
    expect_errors("contract t { in X(); state A { X? -> Odd; } state B { X? -> Odd; } }",
                  "1:38: unknown state 'Odd': declare it with state NAME { ... }, or write 'end'\n");
}

TEST(test_a_name_is_declared_once)
{
    expect_errors("contract t {\n"
                  "  in X(u8 a, u8 a);\n"
                  "  out X();\n"
                  "  state A { X? -> end; }\n"
                  "  state A { X? -> end; }\n"
                  "}\n"
                  "contract t { in X(); state A { X? -> end; } }\n",
                  "2:17: 'a' is declared twice, first in line 2\n"
                  "3:7: 'X' is declared twice, first in line 2\n"
                  "5:9: 'A' is declared twice, first in line 4\n"
                  "7:10: 't' is declared twice, first in line 1\n");
}

TEST(test_what_is_declared_is_used)
{
    expect_errors("struct point { i32 x; }\n"
                  "object frame from \"frame.h\";\n"
                  "contract t { in X(); out Y(); state A { X? -> end; } }\n",
                  "1:8: no message has the struct 'point'\n"
                  "2:8: no message moves the object 'frame'\n"
                  "3:26: no state has the message 'Y'\n");
}

TEST(test_a_name_that_means_something_in_c_is_refused)
{
    expect_errors("contract t { in int(u8 while, u8 es_x, u8 x_); in TIMEOUT(); state A { int? -> end; "
                  "TIMEOUT? -> end; } }",
                  "1:17: 'int' is reserved in C: choose another name\n"
                  "1:24: 'while' is reserved in C: choose another name\n"
                  "1:34: 'es_x': names that begin with es_ or esi_ are reserved\n"
                  "1:43: 'x_': a name must not begin or end with '_'\n"
                  "1:51: 'TIMEOUT' is reserved: choose another name\n");
}

TEST(test_two_names_that_are_one_in_c_are_refused)
{
    expect_errors("contract t { in X(); state S { X? -> S_close; } state S_close { X? -> end; } }",
                  "1:55: 'S_close' and 'S' would both be 't_client_S_close' in C: rename one of them\n");
    expect_errors("contract t { in new(); state S { new? -> end; } }",
                  "1:17: 'new' and 't' would both be 't_new' in C: rename one of them\n");
}

TEST(test_a_message_has_one_direction)
{
    expect_errors("contract t { in X(); out Y(); state A { X! -> end; Y? -> end; } }",
                  "1:41: 'X' is an 'in' message, which the server receives: write X?\n"
                  "1:52: 'Y' is an 'out' message, which the server sends: write Y!\n");
}

TEST(test_an_extension_has_the_messages_and_states_of_its_base)
{
    expect_right(
        "contract old { in X(); out Y(); state A { X? -> B; } state B { Y! -> end; } }\n"
        "contract new_one extends old version 2 { in Z(); state A { Z? -> C; } state C { Y! -> A; } }\n");
    expect_errors("contract young extends old { in Z(); state A { Z? -> end; } }\n"
                  "contract old { in X(); state A { X? -> end;  timeout 1s -> end; } }\n",
                  "1:24: 'old' is extended before it is declared: move it up\n");
    expect_errors("contract old { in X(); state A { X? -> end;  timeout 1s -> end; } }\n"
                  "contract young extends old { in X(); state A { timeout 2s -> end; } }\n",
                  "2:33: 'X' is declared twice, first in line 1\n"
                  "2:48: state 'A' already has a timeout, which an extension cannot change\n");
}

TEST(test_a_struct_has_plain_values)
{
    expect_right("struct p { i32 x; string[4] s; u8[2] b; } contract t { in X(p one, p[3] three); state A { "
                 "X? -> end; } }");
    expect_errors(
        "struct p { i32 x; q inner; term t; } struct q { u8 x; }\n"
        "contract t { in X(p one, q two); state A { X? -> end; } }",
        "1:19: a struct has numbers, bool, atom, pid, enums, and arrays of them: use 'q' in a message\n"
        "1:28: a struct has numbers, bool, atom, pid, enums, and arrays of them: use 'term' in a message\n");
}

TEST(test_a_message_fits_on_a_stack)
{
    expect_right("contract t { in X(u64[2000] a, string[384] b); state A { X? -> end; } }");
    expect_errors(
        "struct p { u32 a; bytes[4] b; }\n"
        "contract t { in X(p[2000] a, string[385] b); state A { X? -> end; } }",
        "2:17: message 'X' has 16385 bytes: 16384 are allowed. Use 'move bytes' or 'move object'\n");
}

TEST(test_a_file_that_is_not_there_is_reported_at_its_import)
{
    expect_errors("import \"no such file\"; contract t { in X(); state A { X? -> end; } }",
                  "1:9: cannot read 'no such file': No such file or directory\n");
}
