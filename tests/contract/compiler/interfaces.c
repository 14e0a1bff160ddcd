/* interfaces.c - proves what the contract compiler reports about the calls and casts of an interface. */
#include "compiled.h"

TEST(test_an_interface_has_calls_and_casts)
{
    expect_right("interface t { call a(); call b(u8 x, term y) -> (i64 z); cast c(string[4] s); }");
    expect_errors("interface t { }", "1:11: interface 't' has no call and no cast\n");
    expect_errors("interface t { in X(); cast a() -> (u8 x); state S { } call b(); }",
                  "1:15: expected 'call' or 'cast', but found 'in'\n"
                  "1:32: a cast has no reply: write call\n"
                  "1:43: expected 'call' or 'cast', but found 'state'\n");
}

TEST(test_an_interface_extends_an_interface)
{
    expect_right("interface old { call a(); } interface young extends old { cast b(); }");
    expect_errors("interface old { call a(); } interface young extends old { cast a(); }",
                  "1:64: 'a' is declared twice, first in line 1\n");
    expect_errors("contract old { in X(); state S { X? -> end; } } interface young extends old { cast a(); }",
                  "1:73: 'old' is a contract\n");
    expect_errors("interface old { call a(); } contract young extends old { in X(); state S { X? -> end; } }",
                  "1:52: 'old' is an interface\n");
}

TEST(test_each_argument_and_result_has_its_own_name)
{
    expect_errors("interface t { call a(u8 x, pid to) -> (u8 x, u8 y, u8 y); }",
                  "1:55: 'y' is declared twice, first in line 1\n");
    expect_errors("interface t { call a(u8 x, pid to) -> (u8 x); }",
                  "1:32: 'to' is a parameter of each request: choose another name\n"
                  "1:43: 'x' is an argument and a result: choose another name\n");
}

TEST(test_an_object_moves_alone_and_by_a_cast)
{
    expect_right("object o from \"o.h\"; interface t { cast a(move object o x); }");
    expect_errors(
        "object o from \"o.h\"; interface t { cast a(move object o x, u8 y); call b(move object o x); "
        "cast c(move bytes x); }",
        "1:55: a moved object must be the only argument: put the other arguments into its struct\n"
        "1:86: a call copies what is sent: use a cast to move an object\n"
        "1:104: an interface can move only objects: use 'term' for bytes, and a contract for the ends of "
        "conversations\n");
}

TEST(test_two_casts_with_one_object_need_a_tag)
{
    const char *casts = "interface t { cast a(move object o x); cast b(move object o x); }";
    char text[200];
    snprintf(text, sizeof text, "object o from \"o.h\" tag what; %s", casts);
    expect_right(text);
    snprintf(text, sizeof text, "object o from \"o.h\"; %s", casts);
    expect_errors(text,
                  "1:66: 'b' and 'a' move the same object, and the server could not tell which it is: name a "
                  "uint32_t of the struct for that, with object o from \"o.h\" tag FIELD;\n");
}

TEST(test_an_array_is_a_list_of_limited_length)
{
    expect_right("interface t { cast a(u32[32] x, bytes[1000] y, u8[1000] z); }");
    expect_errors("interface t { cast a(u32[33] x); }",
                  "1:22: an array in an interface may have at most 32 values: use 'bytes' or 'term'\n");
}

TEST(test_a_request_has_a_limited_size)
{
    expect_right("struct p { u32[31] x; } interface t { cast a(p[8] x); }");
    expect_errors("struct p { u32[32] x; } interface t { cast a(p[9] x); }",
                  "1:44: a request may have at most 256 values, with those in its arrays and structs: use "
                  "'bytes' or 'term'\n");
    expect_errors("interface t { call a() -> (bytes[16385] x); }",
                  "1:20: message 'a' has 16385 bytes: 16384 are allowed. Use 'term'\n");
}

TEST(test_two_names_that_are_one_in_c_are_refused)
{
    expect_errors("interface t { call a(); cast a_reply(); }",
                  "1:30: 'a_reply' and 'a' would both be 't_a_reply' in C: rename one of them\n");
    expect_errors("interface t { call moveTo(); call move_to(); }",
                  "1:35: 'move_to' and 'moveTo' would both be 't:move_to' in Erlang: rename one of them\n");
    expect_errors("interface timer { call create(); }",
                  "1:24: 'create' would be 'timer_create' in C, a function of the system: rename it\n");
}
