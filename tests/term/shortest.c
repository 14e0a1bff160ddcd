/* tests/term/shortest.c - compares the digits of doubles with what libc reads and prints. */
#include "term_data.h"
#include <inttypes.h>
#include <math.h>
#include "rounds.h"
#include "term/decimal.h"
#include "term/shortest.h"

static double double_of_bits(uint64_t bits)
{
    double value;
    memcpy(&value, &bits, sizeof value);
    return value;
}

static double double_of_decimal(uint64_t significand, int exponent)
{
    char text[48];
    snprintf(text, sizeof text, "%" PRIu64 "e%d", significand, exponent);
    return strtod(text, NULL);
}

/* Rounds `value` to `count` digits. libc does that exactly, and a tie goes to the even digit. */
static struct esi_decimal decimal_nearest(double value, int count)
{
    char text[48];
    struct esi_decimal nearest = {0, 0};
    snprintf(text, sizeof text, "%.*e", count - 1, value);
    const char *at = text;
    for (; *at != 'e'; at++)
        if (*at != '.')
            nearest.significand = 10 * nearest.significand + (uint64_t)(*at - '0');
    nearest.exponent = (int)strtol(at + 1, NULL, 10) - (count - 1);
    return nearest;
}

static void assert_is_shortest(double value)
{
    char text[ESI_DOUBLE_TEXT + 1];
    text[esi_double_text(value, text)] = '\0';
    if (strtod(text, NULL) != value)
        fail_msg("%a is not read back from %s", value, text);

    const struct esi_decimal got = esi_shortest_decimal(value);
    if (double_of_decimal(got.significand, got.exponent) != value)
        fail_msg("%a is not read back from its digits %" PRIu64, value, got.significand);

    /* If any shorter number were read back, so would be one of the two next to ours. */
    for (uint64_t shorter = got.significand / 10;
         got.significand >= 10 && shorter <= got.significand / 10 + 1; shorter++)
        if (double_of_decimal(shorter, got.exponent + 1) == value)
            fail_msg("%a has a shorter text than %s", value, text);

    const int count = snprintf(NULL, 0, "%" PRIu64, got.significand);
    const struct esi_decimal nearest = decimal_nearest(value, count);
    const bool is_same = nearest.significand == got.significand && nearest.exponent == got.exponent;
    if (!is_same && double_of_decimal(nearest.significand, nearest.exponent) == value)
        fail_msg("%a has a nearer text than %s", value, text);
}

static void assert_neighbourhood_is_shortest(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    for (uint64_t near = bits - 1; near != bits + 2; near++)
        if (double_of_bits(near) > 0 && isfinite(double_of_bits(near)))
            assert_is_shortest(double_of_bits(near));
}

/* This uses each row of the table, and each asymmetric interval. */
TEST(test_the_powers_of_two_and_their_neighbours_have_the_shortest_text)
{
    for (uint64_t exponent = 1; exponent <= 0x7ff; exponent++)
        assert_neighbourhood_is_shortest(double_of_bits(exponent << 52));
}

TEST(test_the_smallest_doubles_have_the_shortest_text)
{
    for (uint64_t bits = 1; bits < 2000; bits++)
        assert_is_shortest(double_of_bits(bits));
}

/* Some of them, such as 1e23, lie exactly on the end of an interval. */
TEST(test_numbers_of_one_digit_and_their_neighbours_have_the_shortest_text)
{
    for (int exponent = -323; exponent <= 308; exponent++)
        for (uint64_t digit = 1; digit <= 9; digit++)
            assert_neighbourhood_is_shortest(double_of_decimal(digit, exponent));
}

TEST(test_of_two_equally_near_texts_the_even_one_is_chosen)
{
    assert_int_equal(esi_shortest_decimal(0x1p-25).significand, 29802322387695312);
    assert_int_equal(esi_shortest_decimal(0x1p50 + 0.25).significand, 11258999068426242);
    assert_int_equal(esi_shortest_decimal(0x1p50 + 0.75).significand, 11258999068426248);
}

static uint64_t random_bits(struct random_text *r)
{
    const uint64_t high = random_next(r);
    return high << 32 ^ random_next(r);
}

TEST(test_seeded_doubles_have_the_shortest_text)
{
    static struct random_text r;
    r.seed = test_seed_or(1);
    for (long n = rounds(2000000); n > 0; n--) {
        const double any = double_of_bits(random_bits(&r) >> 1);
        if (any > 0 && isfinite(any))
            assert_is_shortest(any);

        /* Random bits seldom give a short text, a tie or a whole number. */
        const uint64_t digits = random_bits(&r) >> 7;
        const uint64_t significand = 1 + (digits >> random_next(&r) % 57);
        const int exponent = (int)(random_next(&r) % 60) - 30;
        assert_is_shortest(double_of_decimal(significand, exponent));
        assert_is_shortest((double)significand / (double)(UINT64_C(1) << random_next(&r) % 32));
    }
}
