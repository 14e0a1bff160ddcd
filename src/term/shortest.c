/* shortest.c - finds the shortest decimal number for a double. Source: R. Giulietti, "The Schubfach way to
 * render doubles" (2020).
 *
 * The numbers that are read back as a double form an interval around it. Choose the unit 10^k so that this
 * interval is at least 1 and less than 10 units wide. It then contains at most one multiple of 10 units, and
 * such a multiple is the shortest number in it. If there is none, it contains a whole number of units directly
 * below or above the double. So there are only four candidates. */
#include "term/shortest.h"

#include <stdbool.h>
#include <string.h>
#include "term/powers_of_ten.h"

enum { FRACTION_BITS = 52, EXPONENT_MIN = -1074 };

/* The interval, and the double in it, in quarters of the unit 10^exponent. Both ends belong to it. */
struct interval {
    uint64_t low, value, high;
    int exponent;
};

/* floor(log10(2^e)), floor(log10(3/4 * 2^e)) and floor(log2(10^e)) in fixed point. The paper shows that they
 * are exact far beyond the exponents of a double. */
static int log10_of_power_of_two(int e)
{
    return (int)(e * INT64_C(661971961083) >> 41);
}

static int log10_of_three_quarters_power_of_two(int e)
{
    return (int)((e * INT64_C(661971961083) - INT64_C(274743187321)) >> 41);
}

static int log2_of_power_of_ten(int e)
{
    return (int)(e * INT64_C(913124641741) >> 38);
}

/* Returns number * 2^binary * 10^decimal, rounded to odd: a result that is not whole gets its lowest bit set.
 * A comparison with an even number is therefore exact. The table has 126 bits of each power, rounded up. The
 * paper proves that this error stays in the lowest 64 bits of the product, which are dropped. */
static inline uint64_t number_scale(uint64_t number, int binary, int decimal)
{
    const uint64_t shifted = number << (binary + log2_of_power_of_ten(decimal) + 2);
    const unsigned __int128 high = powers_of_ten[decimal - POWER_OF_TEN_MIN].high;
    const unsigned __int128 low = powers_of_ten[decimal - POWER_OF_TEN_MIN].low;
    const unsigned __int128 product = high * shifted + (low * shifted >> 64); /* 63 bits follow the point */
    const bool has_fraction = (uint64_t)product << 1 != 0;
    return (uint64_t)(product >> 63) | has_fraction;
}

static struct interval interval_around(double value)
{
    uint64_t bits;
    memcpy(&bits, &value, sizeof bits);
    const uint64_t hidden_bit = UINT64_C(1) << FRACTION_BITS;
    const int biased = (int)(bits >> FRACTION_BITS);
    const bool is_subnormal = biased == 0;

    /* The value is significand * 2^binary. */
    const uint64_t significand = is_subnormal ? bits : bits % hidden_bit + hidden_bit;
    const int binary = is_subnormal ? EXPONENT_MIN : EXPONENT_MIN + biased - 1;

    /* The interval ends halfway to each neighbour. Below a power of two the doubles are twice as dense. */
    const bool is_asymmetric = significand == hidden_bit && binary > EXPONENT_MIN;
    const uint64_t quarters = 4 * significand, quarters_below = is_asymmetric ? 1 : 2;
    const int unit =
        is_asymmetric ? log10_of_three_quarters_power_of_two(binary) : log10_of_power_of_two(binary);

    /* A reader rounds a tie to the even significand, so the ends do not belong to an odd one. */
    const uint64_t margin = significand % 2;
    return (struct interval){.low = number_scale(quarters - quarters_below, binary, -unit) + margin,
                             .value = number_scale(quarters, binary, -unit),
                             .high = number_scale(quarters + 2, binary, -unit) - margin,
                             .exponent = unit};
}

/* Returns the best of the four candidates, in units. */
static uint64_t interval_choose(const struct interval *interval)
{
    const uint64_t below = interval->value / 4, above = below + 1;
    const uint64_t ten_below = below / 10 * 10, ten_above = ten_below + 10;
    if (4 * ten_below >= interval->low)
        return ten_below;
    if (4 * ten_above <= interval->high)
        return ten_above;
    if (4 * below < interval->low)
        return above;
    if (4 * above > interval->high)
        return below;
    const uint64_t middle = 4 * below + 2;
    if (interval->value == middle)
        return below % 2 == 0 ? below : above;
    return interval->value < middle ? below : above;
}

/* Drops `count` zeros, if the significand ends in so many. `power` is 10^count. */
static inline void decimal_drop_zeros(struct esi_decimal *decimal, int count, uint64_t power)
{
    if (decimal->significand % power != 0)
        return;
    decimal->significand /= power;
    decimal->exponent += count;
}

struct esi_decimal esi_shortest_decimal(double value)
{
    const struct interval interval = interval_around(value);
    struct esi_decimal decimal = {interval_choose(&interval), interval.exponent};
    if (decimal.significand % 10 != 0)
        return decimal;
    /* There are 1 to 16 zeros. */
    decimal_drop_zeros(&decimal, 1, 10);
    decimal_drop_zeros(&decimal, 8, 100000000);
    decimal_drop_zeros(&decimal, 4, 10000);
    decimal_drop_zeros(&decimal, 2, 100);
    decimal_drop_zeros(&decimal, 1, 10);
    return decimal;
}
