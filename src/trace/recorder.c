/* recorder.c - the tap of a running node.
 *
 * `recorders` and what they point to are changed only on the side stack, whose lock guards them. So a thread
 * that calls the tap after a stop finds no recorder. */
#include "trace/recorder.h"

#include "platform/clock.h"
#include "trace/side_stack.h"

static struct esi_recorder *recorders[ESI_RECORDERS_MAX];

/* These keep most events that no recorder wants away from the lock. relaxed: hints, checked again under it. */
static _Atomic(uint64_t) wanted_processes;
static _Atomic(unsigned) wanted_kinds;

static uint64_t recorder_bit_of(uint64_t id)
{
    return UINT64_C(1) << id % 64;
}

static bool recorder_wants(const struct esi_recorder *recorder, const struct esi_trace_event *event)
{
    if (!(recorder->kinds & 1U << event->kind))
        return false;
    for (size_t i = 0; i < recorder->process_count; i++)
        if (recorder->processes[i] == event->from.id || recorder->processes[i] == event->to.id)
            return true;
    return recorder->process_count == 0 && !esi_trace_is_internal(event);
}

static void recorders_add_event(void *event)
{
    for (int i = 0; i < ESI_RECORDERS_MAX; i++) {
        struct esi_recorder *recorder = recorders[i];
        if (!recorder || !recorder_wants(recorder, event))
            continue;
        const uint64_t time_ns = esi_clock_now_ns() - recorder->start_ns;
        if (time_ns > recorder->duration_ns)
            continue;
        if (recorder->count == recorder->capacity) {
            recorder->dropped++;
            continue;
        }
        esi_trace_describe(event, &recorder->records[recorder->count]);
        recorder->records[recorder->count].time_ns = time_ns;
        recorder->count++; /* seq_cst: a reader that sees the count sees the record */
    }
}

static void recorders_tap(enum esi_probe_kind kind, uint64_t a, uint64_t b, uint64_t c)
{
    struct esi_trace_event event;
    if (esi_trace_decode(&(struct esi_trace_probe){kind, a, b, c}, &event) &&
        (atomic_load_explicit(&wanted_kinds, memory_order_relaxed) & 1U << event.kind) &&
        (atomic_load_explicit(&wanted_processes, memory_order_relaxed) &
         (recorder_bit_of(event.from.id) | recorder_bit_of(event.to.id))))
        esi_side_stack_run(recorders_add_event, &event);
}

struct replacement {
    struct esi_recorder *before, *after;
    bool is_done;
};

static void recorders_replace(void *argument)
{
    struct replacement *replacement = argument;
    uint64_t processes = 0;
    unsigned kinds = 0;
    for (int i = 0; i < ESI_RECORDERS_MAX; i++) {
        if (!replacement->is_done && recorders[i] == replacement->before) {
            recorders[i] = replacement->after;
            replacement->is_done = true;
        }
        if (!recorders[i])
            continue;
        kinds |= recorders[i]->kinds;
        if (recorders[i]->process_count == 0)
            processes = UINT64_MAX;
        for (size_t j = 0; j < recorders[i]->process_count; j++)
            processes |= recorder_bit_of(recorders[i]->processes[j]);
    }
    wanted_processes = processes;
    wanted_kinds = kinds;
    atomic_store_explicit(&esi_tap, kinds ? recorders_tap : NULL, memory_order_release);
}

bool esi_recorder_start(struct esi_recorder *recorder)
{
    struct replacement replacement = {.after = recorder};
    recorder->start_ns = esi_clock_now_ns();
    esi_side_stack_run(recorders_replace, &replacement);
    return replacement.is_done;
}

void esi_recorder_stop(struct esi_recorder *recorder)
{
    struct replacement replacement = {.before = recorder};
    esi_side_stack_run(recorders_replace, &replacement);
    esi_assert(replacement.is_done);
}
