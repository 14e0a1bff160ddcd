/* trend.c - the rules about growth. docs/operations/doctor.md states them for users. */
#include "observe/doctor/growth/trend.h"

#include <sys/param.h>

enum { PARTS = 3, PART_SAMPLES = ESI_TREND_LAST / PARTS, LASTING_MS = 3000, DEVIATIONS = 5, KIB = 1024 };

static const struct {
    int64_t held, gain;  /* the least of a leak */
    int64_t unit;        /* a note needs a rise of so much in each part of the time */
    int64_t per_process; /* what each new process may need, of its own or in another process */
} bounds[ESI_LEAKS] = {
    [ESI_LEAK_PROCESSES] = {.held = 50, .gain = 10, .unit = 1},
    [ESI_LEAK_TIMERS] = {.held = 100, .gain = 20, .unit = 1, .per_process = 4},
    [ESI_LEAK_MONITORS] = {.held = 100, .gain = 20, .unit = 1, .per_process = 4},
    [ESI_LEAK_ENTRIES] = {.held = 500, .gain = 50, .unit = 1, .per_process = 4},
    [ESI_LEAK_TABLES] = {.held = 50, .gain = 10, .unit = 1, .per_process = 4},
    [ESI_LEAK_DESCRIPTORS] = {.held = 40, .gain = 6, .unit = 1, .per_process = 4},
    [ESI_LEAK_ATOMS] = {.held = 100, .gain = 20, .unit = 1},
    [ESI_LEAK_THREADS] = {.held = 20, .gain = 4, .unit = 1},
    [ESI_LEAK_MALLOC] = {.held = 4L * KIB * KIB,
                         .gain = 256L * KIB,
                         .unit = 16L * KIB,
                         .per_process = 64L * KIB},
};

/* Returns by how much the highest sample of a part lies above that of the part before; 0 if one of its samples
 * lies below all of that part. */
static int64_t trend_rise(const int64_t *samples, int part)
{
    const int first = 1 + part * PART_SAMPLES;
    int64_t low_before = INT64_MAX, high_before = INT64_MIN, high = INT64_MIN;
    for (int i = MAX(first - PART_SAMPLES, 0); i < first; i++) {
        low_before = MIN(low_before, samples[i]);
        high_before = MAX(high_before, samples[i]);
    }
    for (int i = first; i < first + PART_SAMPLES; i++) {
        if (samples[i] < low_before)
            return 0;
        high = MAX(high, samples[i]);
    }
    return high - high_before;
}

static double trend_rate(const struct esi_trend *trend, int part)
{
    const int first = part * PART_SAMPLES;
    const int64_t time_ms = trend->times_ms[first + PART_SAMPLES] - trend->times_ms[first];
    return (double)trend_rise(trend->samples, part) / (double)MAX(time_ms, 1);
}

/* A count of N things that come and go independently varies by about the square root of N. */
static bool trend_varies(const struct esi_trend *trend)
{
    int64_t fall = 0;
    for (int i = 1; i < ESI_TREND_SAMPLES; i++)
        fall += MAX(trend->samples[i - 1] - trend->samples[i], 0);
    const int64_t gain = esi_trend_gain(trend->samples);
    const double deviation = (double)gain / DEVIATIONS;
    const bool is_chance = deviation * deviation < (double)trend->samples[ESI_TREND_LAST];
    return fall > 0 && (is_chance || fall > gain / DEVIATIONS);
}

enum esi_growth esi_trend_decide(const struct esi_trend *trend)
{
    const int64_t held = trend->samples[ESI_TREND_LAST], gain = esi_trend_gain(trend->samples);
    for (int part = 0; part < PARTS; part++)
        if (trend_rise(trend->samples, part) < bounds[trend->leak].unit)
            return ESI_GROWTH_NONE;
    if (gain <= trend->explained + trend->processes_gained * bounds[trend->leak].per_process)
        return ESI_GROWTH_NONE;
    if (held < bounds[trend->leak].held || gain < bounds[trend->leak].gain)
        return ESI_GROWTH_SMALL;
    if (gain <= trend->explained + trend->replaced)
        return ESI_GROWTH_REPLACED;
    const int64_t span_ms = trend->times_ms[ESI_TREND_LAST];
    if (2 * trend->in_use > gain || (2 * trend->ending > gain && span_ms < ESI_TREND_LONG_MS))
        return ESI_GROWTH_IN_USE;
    /* At this rate, all that is held has come in held / gain spans. */
    if ((double)held * (double)span_ms < (double)gain * LASTING_MS)
        return ESI_GROWTH_RECENT;
    if (2 * trend_rate(trend, PARTS - 1) < trend_rate(trend, 0))
        return ESI_GROWTH_SLOWS;
    return trend_varies(trend) ? ESI_GROWTH_VARIES : ESI_GROWTH_LEAK;
}

int64_t esi_trend_heap_bytes(const struct esi_memory_gain *gain)
{
    enum { RECORD_BYTES = 512 };
    const int64_t chunk_bytes = MAX(gain->chunk_bytes - gain->records * RECORD_BYTES, 0);
    /* The small blocks of processes lie outside the heap, and the sum has them twice. */
    const int64_t outside_bytes = gain->is_resident ? 0 : MIN(gain->process_bytes, chunk_bytes);
    const int64_t inside_bytes = MAX(gain->known_bytes - 2 * outside_bytes, 0);
    /* The pool rounds a size up by at most a quarter. So much of `outside_bytes` may be long binaries. */
    return 2 * inside_bytes + outside_bytes / 4;
}

bool esi_trend_accompanies(const int64_t cause[static ESI_TREND_SAMPLES],
                           const int64_t effect[static ESI_TREND_SAMPLES])
{
    for (int i = 1; i < ESI_TREND_LAST; i++)
        if (effect[i] > effect[i - 1] && cause[i] == cause[i - 1] && cause[i + 1] == cause[i])
            return false;
    return true;
}
