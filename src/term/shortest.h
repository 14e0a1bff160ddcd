/* term/shortest.h - finds the shortest decimal number that is read back as a given double.
 *
 * Pure; any thread. Async-signal-safe. */
#ifndef TERM_SHORTEST_H
#define TERM_SHORTEST_H

#include <stdint.h>

/* The number significand * 10^exponent. The significand has at most 17 digits, and the last one is not 0. */
struct esi_decimal {
    uint64_t significand;
    int exponent;
};

/* Of several equally short numbers it returns the nearest, and of two equally near ones the even one.
 * `value` must be finite and positive. */
struct esi_decimal esi_shortest_decimal(double value);

#endif
