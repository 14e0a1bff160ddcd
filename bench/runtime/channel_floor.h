/* channel_floor.h - the benchmarks `rendezvous` and `choice8` with bare coroutines, as cases of floor.c. */
#ifndef BENCH_CHANNEL_FLOOR_H
#define BENCH_CHANNEL_FLOOR_H

#include <stdint.h>

/* Each gives the nanoseconds of `count` operations, and ends the OS process if a result is wrong. */
int64_t rendezvous_floor(int64_t count);
int64_t choice8_floor(int64_t count);

#endif
