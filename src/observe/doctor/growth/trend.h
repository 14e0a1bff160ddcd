/* observe/doctor/growth/trend.h - decides whether a series of samples shows a leak. It reads nothing else. */
#ifndef OBSERVE_DOCTOR_GROWTH_TREND_H
#define OBSERVE_DOCTOR_GROWTH_TREND_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_TREND_SAMPLES = 10, ESI_TREND_LAST = ESI_TREND_SAMPLES - 1 };

/* A growth that lasts so long is not explained by timeouts. */
enum { ESI_TREND_LONG_MS = 55000 };

enum esi_leak {
    ESI_LEAK_PROCESSES,
    ESI_LEAK_TIMERS,
    ESI_LEAK_MONITORS,
    ESI_LEAK_ENTRIES,
    ESI_LEAK_TABLES,
    ESI_LEAK_DESCRIPTORS,
    ESI_LEAK_ATOMS,
    ESI_LEAK_THREADS,
    ESI_LEAK_MALLOC,
    ESI_LEAKS
};

struct esi_trend {
    enum esi_leak leak;
    const int64_t *samples, *times_ms; /* ESI_TREND_SAMPLES of each; the first time is 0 */
    int64_t processes_gained;
    int64_t explained; /* a gain that other figures account for */
    int64_t replaced;  /* a gain that may be only the pages of replaced entries of tables */
    int64_t in_use;    /* the part of the gain that waits for a peer or a server */
    int64_t ending;    /* the part that works or has a timeout, and so may end by itself */
};

/* All between NONE and LEAK are only suspect. */
enum esi_growth {
    ESI_GROWTH_NONE,
    ESI_GROWTH_IN_USE,
    ESI_GROWTH_SMALL,
    ESI_GROWTH_REPLACED,
    ESI_GROWTH_RECENT,
    ESI_GROWTH_SLOWS,
    ESI_GROWTH_VARIES,
    ESI_GROWTH_LEAK
};

static inline int64_t esi_trend_gain(const int64_t samples[static ESI_TREND_SAMPLES])
{
    return samples[ESI_TREND_LAST] - samples[0];
}

enum esi_growth esi_trend_decide(const struct esi_trend *trend);

/* What the runtime has gained while it was watched. No field is negative. */
struct esi_memory_gain {
    int64_t known_bytes;   /* the sum of what processes, the pool and tables count */
    int64_t process_bytes; /* in blocks of any size, and in long binaries */
    int64_t chunk_bytes;   /* in the pool's small blocks, which do not come from malloc() */
    int64_t records;       /* timers and monitors: they take small blocks that no process counts */
    bool is_resident;      /* the heap's figure includes the small blocks */
};

/* Returns how much heap that may have taken. */
int64_t esi_trend_heap_bytes(const struct esi_memory_gain *gain);

/* Has `cause` changed, give or take one sample, whenever `effect` has risen? */
bool esi_trend_accompanies(const int64_t cause[static ESI_TREND_SAMPLES],
                           const int64_t effect[static ESI_TREND_SAMPLES]);

#endif
