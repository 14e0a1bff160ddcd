/* base/aged.h - starts counters shortly before their wraps, in the builds of scripts/test.sh (-Daged=true).
 *
 * Every test then crosses values that a node would reach only after days or years, as Linux does with its jiffies.
 * tests/counters.md lists the counters. */
#ifndef BASE_AGED_H
#define BASE_AGED_H

#ifndef ESI_AGED
#define ESI_AGED 0
#endif

/* The first value of a counter that otherwise starts at 0. */
#define ESI_AGED_START(value) (ESI_AGED ? (value) : 0)

#endif
