/* preempted_work.c - work() once more, in the only file that is compiled with engset-preempt. */
#include "../bench.h"

static _Atomic(uint32_t) result;

void preempted_work(int64_t iterations)
{
    uint32_t x = (uint32_t)iterations;
    for (; iterations > 0; iterations--)
        x = x * 69069 + 1;
    result = x; /* so that it must be computed */
}
