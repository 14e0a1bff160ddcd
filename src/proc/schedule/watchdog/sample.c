/* proc/schedule/watchdog/sample.c - reads a worker, its process, its scheduler, and what the kernel knows of its
 * thread.
 *
 * All loads are relaxed. An old value delays a decision until the next check, or leads to an action that finds
 * nothing to do. */
#include "proc/schedule/watchdog/sample.h"

#include <sys/param.h>
#include "platform/thread_clock.h"
#include "proc/affinity/affinity.h"
#include "proc/fault/place.h"
#include "proc/node/node.h"
#include "proc/process/end_state.h"
#include "proc/schedule/deferred_kill.h"
#include "proc/schedule/hibernate.h"
#include "proc/schedule/scheduler.h"
#include "proc/schedule/watchdog/states.h"

#define PEEK(field) atomic_load_explicit(&(field), memory_order_relaxed)

static void sample_take(struct esi_watch_subject *subject, uint32_t slice)
{
    struct esi_worker *w = subject->worker;
    struct esi_scheduler *scheduler = PEEK(w->holds);
    /* The flags matter only for a turn that is seen twice, and their cache line is busy. */
    const bool was_seen = subject->process && subject->state->slice == slice;
    const uint32_t flags = was_seen ? PEEK(subject->process->flags) : 0;
    subject->has_acted = false;
    subject->scheduler = scheduler;
    subject->sample = (struct esi_watch_sample){
        .slice = slice,
        .is_running = subject->process != NULL,
        .is_in_runtime = PEEK(w->in_runtime) != 0,
        .has_residents_waiting = PEEK(w->pinned_count) != 0,
        .has_told_place = PEEK(w->interrupted_at) != 0,
        .is_asked_if_alive = (flags & ESI_FLAG_ASKED) != 0,
        .has_exit_signal = was_seen && esi_process_has_exit_signal(subject->process),
        .is_finishing = esi_kill_has_failed_call_in(w, slice),
        .is_kill_deferred = esi_kill_is_deferred_in(w, slice),
        .is_kill_overdue = esi_kill_is_overdue_in(w, slice),
        .has_scheduler = scheduler != NULL,
    };
    if (!scheduler || !subject->process)
        return;
    const uint64_t timer_ns = PEEK(scheduler->wheel_next_ns);
    const uint64_t when_idle_ns = PEEK(scheduler->when_idle.next_ns);
    subject->sample.has_waiting = esi_scheduler_waiting(scheduler) > 0;
    subject->sample.has_backlog = subject->sample.has_waiting && esi_scheduler_has_backlog(scheduler);
    subject->sample.turn_ticks = PEEK(scheduler->turn_ticks);
    subject->sample.next_timer_ns = MIN(timer_ns, when_idle_ns);
}

void esi_watch_sample_begin(struct esi_watch_subject *subject, struct esi_worker *worker)
{
    const uint32_t slice = PEEK(worker->slice);
    subject->worker = worker;
    subject->process = PEEK(worker->current);
    subject->state = esi_watch_state_of(worker);
    sample_take(subject, slice);
}

void esi_watch_sample_renew(struct esi_watch_subject *subject)
{
    sample_take(subject, subject->sample.slice);
}

/* ---- the process ---- */

static void runner_see(struct esi_worker *w, void *seen)
{
    struct esi_runner *runner = seen;
    struct esi_process *p = PEEK(w->current);
    if (!p)
        return;
    runner->id = p->id;
    runner->name = PEEK(p->name);
    runner->function = p->function;
    runner->is_in_section = esi_is_in_blocking(p) || w->use.awaited >= ESI_AWAITED_CONDITION;
    esi_hibernate_hold_off(p->fiber.stack);
    if (p->fiber.stack)
        runner->span =
            (struct esi_stack_span){(uintptr_t)p->fiber.stack->low, (uintptr_t)p->fiber.stack->high};
}

bool esi_watch_find_runner(struct esi_worker *worker, struct esi_runner *out)
{
    *out = (struct esi_runner){.id = 0};
    return esi_worker_look_at(worker, runner_see, out) && out->id != 0;
}

bool esi_watch_describe(struct esi_watch_subject *subject, const struct esi_watch_round *round)
{
    struct esi_worker *w = subject->worker;
    struct esi_runner runner;
    if (!esi_watch_find_runner(w, &runner))
        return false;
    struct esi_text place;
    esi_text_init(&place, subject->place, sizeof subject->place);
    esi_label_get(runner.id, subject->label);
    const bool is_blocked = esi_place_of(w->tid, runner.span, runner.function, &place);
    esi_hibernate_hold_off(NULL);
    subject->run = (struct esi_long_run){
        .id = runner.id,
        .name = runner.name,
        .label = subject->label,
        .ran_ms = (int64_t)(esi_watch_ran_ns(subject->state, &subject->sample, round) / ESI_NS_PER_MS),
        .pc = PEEK(w->interrupted_at),
        .place = is_blocked ? place.bytes : NULL,
        .is_in_section = runner.is_in_section,
        .delays_others = PEEK(w->pinned_count) > 0,
        .spare_count = PEEK(esi_node.worker_count) - esi_node.scheduler_count,
    };
    return true;
}

/* ---- readings ---- */

/* Where the kernel does not tell the processor time, all time counts. */
static uint64_t reading_used_ns(pid_t tid, const struct esi_watch_round *round)
{
    const int64_t used_ns = esi_thread_cpu_ns(tid);
    return used_ns < 0 ? round->now_ns : (uint64_t)used_ns;
}

static bool reading_clock_runs(pid_t tid)
{
    const int64_t before_ns = esi_thread_cpu_ns(tid);
    return esi_thread_cpu_ns(tid) > before_ns;
}

static enum esi_watch_place reading_place(struct esi_watch_subject *subject,
                                          const struct esi_watch_round *round)
{
    if (!esi_watch_describe(subject, round))
        return ESI_PLACE_RETURNED;
    return subject->run.place ? ESI_PLACE_KNOWN : ESI_PLACE_UNKNOWN;
}

void esi_watch_sample_add(struct esi_watch_subject *subject, enum esi_watch_reading reading,
                          const struct esi_watch_round *round)
{
    struct esi_watch_sample *sample = &subject->sample;
    const pid_t tid = PEEK(subject->worker->tid);
    switch (reading) {
    case ESI_READING_USED:
        sample->used_ns = reading_used_ns(tid, round);
        break;
    case ESI_READING_THREAD_STATE:
        sample->thread_state = esi_thread_state_of(tid);
        break;
    case ESI_READING_CLOCK_RUNS:
        sample->clock_runs = reading_clock_runs(tid);
        break;
    case ESI_READING_MUST_END:
        sample->must_end = esi_worker_must_end(subject->worker, sample->slice);
        break;
    case ESI_READING_PLACE:
        sample->place = reading_place(subject, round);
        break;
    }
    sample->readings |= reading;
}
