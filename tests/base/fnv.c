/* tests/base/fnv.c - FNV-1a gives the values that earlier releases have stored and sent. */
#include "case.h"
#include "base/fnv.h"

TEST(the_hash_has_the_published_values)
{
    assert_int_equal(esi_fnv("", 0), 0xcbf29ce484222325);
    assert_int_equal(esi_fnv("a", 1), 0xaf63dc4c8601ec8c);
    assert_int_equal(esi_fnv("foobar", 6), 0x85944171f73967e8);
}

TEST(a_byte_has_no_sign)
{
    assert_int_equal(esi_fnv("\xff\x00\x00\x01", 4), 0x6961196491cc682d);
}

TEST(a_hash_of_pieces_is_that_of_the_whole)
{
    assert_int_equal(esi_fnv_add(esi_fnv("foo", 3), "bar", 3), 0x85944171f73967e8);
}
