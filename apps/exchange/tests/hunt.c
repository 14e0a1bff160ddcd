/* exchange/tests/hunt.c - which telephones a call tries, and what its caller is told. */
#include <stdint.h>
#include <stdio.h>
#include "case.h"

#include "hunt.h"

static const struct sip_address here = {0x7f000001, 5070}, there = {0x7f000001, 5071};

TEST(each_address_is_tried_once)
{
    struct hunt h = {0};
    assert_int_equal(hunt_try(&h, "sip:a@h", here), 0);
    assert_int_equal(hunt_try(&h, "sip:b@h", here), 1);
    assert_int_equal(hunt_try(&h, "sip:a@h", there), 2);
    assert_int_equal(hunt_try(&h, "sip:a@h", here), -1);
}

/* Each telephone forwards the call to a new address. */
TEST(a_search_comes_to_its_end)
{
    struct hunt h = {0};
    char uri[20];
    int tried = 0;
    do
        snprintf(uri, sizeof uri, "sip:%d@h", tried);
    while (hunt_try(&h, uri, here) >= 0 && ++tried);
    assert_int_equal(tried, HUNT_MAX);
    for (int i = 1; i < HUNT_MAX; i++)
        assert_false(hunt_fail(&h, 302));
    assert_true(hunt_fail(&h, 302));
    assert_int_equal(hunt_status(&h), 480);
}

TEST(the_caller_is_told_what_says_most)
{
    static const uint16_t table[][4] = {
        {408, 486, 404, 486}, {486, 408, 603, 603}, {302, 500, 408, 500}, {408, 404, 302, 404}};
    for (size_t i = 0; i < sizeof table / sizeof table[0]; i++) {
        struct hunt h = {.count = 3};
        for (int k = 0; k < 3; k++)
            assert_int_equal(hunt_fail(&h, table[i][k]), k == 2);
        assert_int_equal(hunt_status(&h), table[i][3]);
    }
}

TEST(a_6xx_ends_the_search)
{
    struct hunt h = {.count = 3};
    assert_true(hunt_fail(&h, 603));
    assert_int_equal(hunt_status(&h), 603);
}
