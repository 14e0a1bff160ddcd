/* diagnose.c - the rules of `engset doctor`. docs/operations/doctor.md states them for users. */
#include "observe/doctor/diagnose.h"

#include <sys/param.h>

enum {
    LAST = ESI_SAMPLES - 1,
    LONG_MESSAGES = 100,
    GROWTH_MIN_BYTES = 512,
    TABLE_ENTRY_BYTES = 2048,
    /* Less evidence fits a healthy process that waits for a core, too. */
    SPINNING_TURNS = 4,
    SPINNING_CPU_NS = 20000000,
    SPINNING_TURN_MS = 5000,
    LOOP_CRASHES = 3,
    LOOP_PERIOD_MS = 300000,
    LOOP_PAUSE_MS = 5000
};

bool esi_limit_is_near(int64_t used, int64_t limit)
{
    return limit > 0 && used >= limit - limit / 5;
}

static int64_t series_min(const struct esi_series *series)
{
    int64_t min = series->samples[0];
    for (int i = 1; i < ESI_SAMPLES; i++)
        min = MIN(min, series->samples[i]);
    return min;
}

/* Returns the steady part of the growth: the smallest rise from three samples to the next three, for the whole
 * time. That allows for noise, and leaves out one step or a burst. 0: the series does not grow.
 * growth/trend.c has a weaker test, which allows a sample below the highest of the part before. */
static int64_t series_growth(const struct esi_series *series)
{
    int64_t before = series->baseline, rise = INT64_MAX;
    for (const int64_t *three = series->samples; three < series->samples + ESI_SAMPLES; three += 3) {
        const int64_t min = MIN(three[0], MIN(three[1], three[2]));
        const int64_t max = MAX(three[0], MAX(three[1], three[2]));
        if (min < before)
            return 0;
        rise = MIN(rise, max - before);
        before = max;
    }
    return rise * (ESI_SAMPLES / 3);
}

static enum esi_diagnosis diagnose_thread(const struct esi_suspect *suspect)
{
    if (suspect->has_waited || suspect->has_read)
        return ESI_DIAGNOSIS_NONE;
    if (suspect->blocked_samples > ESI_SAMPLES / 2)
        return ESI_DIAGNOSIS_BLOCKED;
    if (suspect->turns >= SPINNING_TURNS || suspect->cpu_ns >= SPINNING_CPU_NS ||
        suspect->turn_ms >= SPINNING_TURN_MS)
        return ESI_DIAGNOSIS_SPINNING;
    return ESI_DIAGNOSIS_NONE;
}

static enum esi_diagnosis diagnose_mailbox(const struct esi_suspect *suspect)
{
    const struct esi_series *messages = &suspect->messages;
    const bool is_back_pressure = suspect->has_read && suspect->has_waiting_senders;
    if (esi_limit_is_near(series_min(messages), messages->limit) && !is_back_pressure)
        return ESI_DIAGNOSIS_MESSAGE_LIMIT;
    if (series_growth(messages) > 0 &&
        messages->samples[LAST] >= (suspect->has_read ? LONG_MESSAGES : ESI_SUSPECT_MESSAGES))
        return ESI_DIAGNOSIS_MAILBOX_GROWS;
    if (!suspect->has_read && series_min(messages) >= LONG_MESSAGES)
        return ESI_DIAGNOSIS_MAILBOX_UNREAD;
    return ESI_DIAGNOSIS_NONE;
}

static enum esi_diagnosis diagnose_memory(const struct esi_suspect *suspect, int64_t processes_gained)
{
    const struct esi_series *memory = &suspect->memory;
    if (esi_limit_is_near(memory->samples[LAST] + suspect->table_bytes, memory->limit))
        return ESI_DIAGNOSIS_MEMORY_LIMIT;
    /* Messages count as memory, and a supervisor needs some for each child. */
    const bool is_explained = series_growth(&suspect->messages) > 0 || suspect->has_more_links;
    /* While the load rises, a table with an entry for each connection or call fills as steadily as a leak. */
    if (!is_explained && memory->samples[LAST] >= ESI_SUSPECT_BYTES &&
        series_growth(memory) >= GROWTH_MIN_BYTES + processes_gained * TABLE_ENTRY_BYTES)
        return ESI_DIAGNOSIS_MEMORY_GROWS;
    return ESI_DIAGNOSIS_NONE;
}

static enum esi_diagnosis diagnose_alone(const struct esi_suspect *suspect, int64_t processes_gained)
{
    const bool is_starved = !suspect->has_run && !suspect->has_waited;
    if (suspect->has_ended || suspect->is_in_cycle || is_starved)
        return ESI_DIAGNOSIS_NONE;
    const enum esi_diagnosis found[] = {diagnose_thread(suspect), diagnose_mailbox(suspect),
                                        diagnose_memory(suspect, processes_gained)};
    for (size_t i = 0; i < sizeof found / sizeof *found; i++)
        if (found[i] && !(suspect->excused & (1u << found[i])))
            return found[i];
    return ESI_DIAGNOSIS_NONE;
}

static bool diagnosis_delays_callers(enum esi_diagnosis diagnosis)
{
    return diagnosis != ESI_DIAGNOSIS_NONE && diagnosis <= ESI_DIAGNOSIS_MAILBOX_UNREAD;
}

static bool suspect_is_victim(const struct esi_suspect *suspect, const struct esi_suspect *all, size_t count)
{
    for (int step = 0; step < ESI_AWAITED_MAX && suspect->awaited[step]; step++)
        for (const struct esi_suspect *other = all; other < all + count; other++)
            if (other->id == suspect->awaited[step] && other != suspect &&
                diagnosis_delays_callers(other->diagnosis))
                return true;
    return suspect->awaits_cycle;
}

void esi_suspects_diagnose(struct esi_suspect *suspects, size_t count, int64_t processes_gained)
{
    for (size_t i = 0; i < count; i++)
        suspects[i].diagnosis = diagnose_alone(&suspects[i], processes_gained);
    for (size_t i = 0; i < count; i++)
        if (diagnosis_delays_callers(suspects[i].diagnosis) &&
            suspect_is_victim(&suspects[i], suspects, count))
            suspects[i].diagnosis = ESI_DIAGNOSIS_NONE;
}

size_t esi_crash_loop_length(const int64_t *ages_ms, size_t count)
{
    while (count > 0 && ages_ms[count - 1] > LOOP_PERIOD_MS)
        count--;
    if (count < LOOP_CRASHES)
        return 0;
    /* With back-off the next pause is twice the last one. */
    return ages_ms[0] <= MAX(LOOP_PAUSE_MS, 3 * (ages_ms[1] - ages_ms[0])) ? count : 0;
}
