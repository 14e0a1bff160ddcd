/* tests/swarm/random.h - seeds the random choices of swarm.h. */
#ifndef TESTS_SWARM_RANDOM_H
#define TESTS_SWARM_RANDOM_H

#include <stdint.h>

void random_seed(uint64_t seed);

/* Hashes a number, as the generator SplitMix64 does. */
uint64_t random_mix(uint64_t value);

#endif
