/* tests/swarm/random.c - random choices and recognizable data.
 *
 * The counters are relaxed: if they synchronized their callers, they would hide races from
 * ThreadSanitizer. */
#include "random.h"
#include "swarm.h"

static _Atomic uint64_t position;

uint64_t random_mix(uint64_t value)
{
    value *= 0x9e3779b97f4a7c15;
    value = (value ^ value >> 30) * 0xbf58476d1ce4e5b9;
    value = (value ^ value >> 27) * 0x94d049bb133111eb;
    return value ^ value >> 31;
}

void random_seed(uint64_t seed)
{
    position = random_mix(seed);
}

int swarm_below(int bound)
{
    return (int)(random_mix(atomic_fetch_add_explicit(&position, 1, memory_order_relaxed)) % (unsigned)bound);
}

bool swarm_one_in(int count)
{
    return count > 0 && swarm_below(count) == 0;
}

int swarm_unique(void)
{
    static atomic_int next = 1;
    return atomic_fetch_add_explicit(&next, 1, memory_order_relaxed);
}

/* A prime, so that a block that is shifted by a buffer's size does not match. */
enum { PATTERN_BYTES = 251 };

static uint8_t pattern_byte(int key, size_t offset)
{
    return (uint8_t)random_mix((uint64_t)key * PATTERN_BYTES + offset);
}

void swarm_fill(void *bytes, size_t size, int key)
{
    uint8_t *out = bytes;
    for (size_t i = 0; i < size && i < PATTERN_BYTES; i++)
        out[i] = pattern_byte(key, i);
    for (size_t filled = PATTERN_BYTES; filled < size; filled *= 2)
        memcpy(out + filled, out, size - filled < filled ? size - filled : filled);
}

bool swarm_is_filled(const void *bytes, size_t size, int key)
{
    const uint8_t *in = bytes;
    for (size_t i = 0; i < size && i < PATTERN_BYTES; i++)
        if (in[i] != pattern_byte(key, i))
            return false;
    return size <= PATTERN_BYTES || memcmp(in, in + PATTERN_BYTES, size - PATTERN_BYTES) == 0;
}

void swarm_compute(void)
{
    const int scale = 1 << swarm_below(16);
    for (volatile int left = swarm_below(scale); left > 0; left--) {
    }
}
