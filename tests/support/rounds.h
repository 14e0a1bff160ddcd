/* tests/support/rounds.h - how often a test repeats itself.
 *
 * A case that names a number of rounds makes all of them in the long test run, and 1/100 of them in the
 * short one. Meson passes the divisor (option `rounds`) in the environment. */
#ifndef TESTS_SUPPORT_ROUNDS_H
#define TESTS_SUPPORT_ROUNDS_H

#include <stdlib.h>

/* How many of `full` rounds this run makes: full / ES_ROUNDS_DIVISOR (100 when that is not set), at least 1. */
static inline long rounds(long full)
{
    const char *text = getenv("ES_ROUNDS_DIVISOR");
    long divisor = text ? strtol(text, NULL, 10) : 100;
    if (divisor < 1)
        divisor = 1;
    return full / divisor > 1 ? full / divisor : 1;
}

/* Returns the one seed that ES_TEST_SEED asks for, or `otherwise`. */
static inline unsigned long test_seed_or(unsigned long otherwise)
{
    const char *seed = getenv("ES_TEST_SEED");
    return seed && *seed ? strtoul(seed, NULL, 10) : otherwise;
}

#endif
