/* tests/backtrace/short_name.c - a report names a C++ function without its return type and parameters. */
#include "case.h"
#include "backtrace/short_name.h"

#define STRING "std::__cxx11::basic_string<char, std::char_traits<char>, std::allocator<char> >"

static void expect_name(const char *full, size_t size, const char *expected)
{
    char name[96];
    memset(name, 'x', sizeof name);
    esi_short_name(full, name, size);
    assert_string_equal(name, expected);
    if (size < sizeof name)
        assert_int_equal(name[size], 'x');
}

TEST(test_only_the_name_of_a_function_remains)
{
    static const char *const rows[][2] = {
        {"_Z3addi", "_Z3addi"},
        {"shop::basket::add(int) const &&", "shop::basket::add"},
        {"decode[abi:cxx11](" STRING " const&, void (*)(int))", "decode"},
        {STRING " join<int, char const*>(int, char const*)", "join<int, char const*>"},
        {"unsigned long const* find<((1)>(2))>(int)", "find<((1)>(2))>"},
        {"decltype ({parm#1}+{parm#1}) constant<int>(int)", "constant<int>"},
        {"(anonymous namespace)::parse(int) [clone .isra.0] [clone .cold]",
         "(anonymous namespace)::parse.isra.0.cold"},
        {"serve(int) const::{lambda(int)#1}::operator()(int) const", "serve::{lambda#1}::operator()"},
        {"shop::{unnamed type#1}::open()", "shop::{unnamed type#1}::open"},
        {"non-virtual thunk to shop::~shop()", "shop::~shop"},
        {"operator new[](unsigned long)", "operator new[]"},
        {"list::operator[](int)", "list::operator[]"},
        {"list::operator char const*() const", "list::operator char const*"},
        {"list::operator->() const", "list::operator->"},
        {"operator<=>(list, list)", "operator<=>"},
        {"operator>>=(list&, int)", "operator>>="},
        {"bool operator< <int>(list<int>, list<int>)", "operator< <int>"},
        {"std::ostream& operator<< <int>(std::ostream&, list<int>)", "operator<< <int>"},
        {"operator_table<int> my_operator<int>(int)", "my_operator<int>"},
        {"void (*choose<int>(int))(char)", "void (*choose<int>(int))(char)"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++)
        expect_name(rows[i][0], 96, rows[i][1]);
}

TEST(test_a_long_name_loses_its_template_arguments_and_then_its_end)
{
    expect_name("std::vector<" STRING ", std::allocator<" STRING " > >::at(unsigned long)", 96,
                "std::vector<...>::at");
    expect_name("void list<unsigned long>::add(int)", 25, "list<unsigned long>::add");
    expect_name("void list<unsigned long>::add(int)", 24, "list<...>::add");
    expect_name("void list<unsigned long>::add(int)", 4, "lis");
}
