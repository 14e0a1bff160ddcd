/* backtrace.c - unwinds a stack from its saved context, from the registers that /proc shows of a blocked
 * thread, or by a sample. */
#include "inspect/backtrace.h"

#include <engset/process.h>
#include <string.h>
#include "backtrace/module.h"
#include "base/assert.h"
#include "inspect/behaviour.h"
#include "inspect/proc_files.h"
#include "inspect/running.h"
#include "platform/clock.h"
#include "proc/fault/error_trace.h"
#include "proc/fault/module_kind.h"
#include "proc/fault/place.h"
#include "backtrace/search.h"
#include "proc/libc/check.h"
#include "proc/node/status.h"
#include "proc/schedule/hibernate.h"
#include "proc/schedule/stranded.h"

enum { SAMPLE_PERIOD_NS = 100000, WAIT_MS = 2000, WAIT_IN_PROCESS_MS = 200 };

/* ---- reading ---- */

struct reading {
    struct esi_backtrace backtrace;
    const void *function;
    long system_call;
    const struct esi_process *stranded; /* NULL: the process lives */
    bool is_done;
};

/* Moves `frame` to its caller. False: there is none. */
static bool reading_step(const struct reading *reading, struct esi_frame *frame, struct esi_stack_span span)
{
    if (esi_unwind_step(frame, span))
        return true;
    return reading->system_call >= 0 && esi_frame_search_caller(frame, span);
}

static void reading_unwind(struct reading *reading, const struct esi_process *p, struct esi_frame frame)
{
    const struct esi_stack_span span = {(uintptr_t)p->fiber.stack->low, (uintptr_t)p->fiber.stack->high};
    struct esi_backtrace *out = &reading->backtrace;
    esi_assert(out->count == 0); /* an attempt that fails leaves no frames */
    do
        out->pcs[out->count++] = frame.pc - 1;
    while (out->count < ESI_BACKTRACE_MAX && reading_step(reading, &frame, span));
}

static void reading_stopped(struct reading *reading, struct esi_process *p)
{
    const bool hibernates = p->is_hibernated == ESI_HIBERNATED;
    struct esi_frame frame = {.is_call = true};
    if (hibernates)
        esi_hibernate_restore(p);
    if (p->fiber.sp && esi_context_place(p->fiber.sp, &frame.pc, &frame.sp, &frame.fp))
        reading_unwind(reading, p, frame);
    if (hibernates)
        esi_hibernate_stack(p);
}

struct system_call {
    pid_t tid;
    long number;
    struct esi_frame frame;
};

static void system_call_read(void *context)
{
    struct system_call *call = context;
    call->number = esi_system_call_of(call->tid, &call->frame);
}

static long system_call_find(pid_t tid, struct esi_frame *out)
{
    struct system_call call = {.tid = tid};
    esi_proc_files_read(system_call_read, &call);
    *out = call.frame;
    return call.number;
}

/* A thread whose system call is hidden has no registers to read, and gives no sample while it is blocked. */
static bool reading_gives_up(struct reading *reading, pid_t tid)
{
    const bool is_hidden = reading->system_call == ESI_SYSTEM_CALL_HIDDEN;
    reading->system_call = -1;
    return is_hidden && esi_thread_state_of(tid) == ESI_THREAD_BLOCKED;
}

/* False: the thread is not blocked, or has gone on meanwhile. */
static bool reading_blocked(struct reading *reading, const struct esi_held *held)
{
    struct esi_frame frame, after;
    reading->system_call = system_call_find(held->worker->tid, &frame);
    if (reading->system_call < 0)
        return reading_gives_up(reading, held->worker->tid);
    reading_unwind(reading, held->process, frame);
    const long call_after = system_call_find(held->worker->tid, &after);
    const bool has_stayed = call_after == reading->system_call && after.sp == frame.sp;
    /* In the runtime the thread waits only for this reader. */
    if (has_stayed && !held->worker->in_runtime)
        return true;
    reading->system_call = -1;
    reading->backtrace.count = 0;
    return false;
}

static __attribute__((noinline)) void reading_visit(const struct esi_held *held, void *context)
{
    struct reading *reading = context;
    reading->is_done = true;
    if (!held->process->fiber.stack)
        reading->function = esi_held_callback(held);
    else if (!held->worker)
        reading_stopped(reading, held->process);
    else if (held->worker == esi_worker_self())
        reading_unwind(reading, held->process, ESI_FRAME_OF_CALLER());
    else
        reading->is_done = reading_blocked(reading, held);
}

/* False: the process has gone. A stranded one is held by esi_stranded_lock(). */
static bool reading_try(struct reading *reading, es_pid pid, int64_t *steps)
{
    if (!reading->stranded)
        return esi_hold_try(pid, steps, reading_visit, reading) != ESI_HOLD_GONE;
    struct esi_frame frame;
    const pid_t tid = esi_running_thread(pid);
    reading->system_call = system_call_find(tid, &frame);
    reading->is_done = reading->system_call >= 0 || reading_gives_up(reading, tid);
    if (reading->system_call >= 0)
        reading_unwind(reading, reading->stranded, frame);
    return true;
}

static void reading_take_samples(struct reading *reading, struct esi_sampler *sampler, es_pid pid)
{
    for (struct esi_sample sample; !reading->is_done && esi_sampler_take(sampler, &sample);) {
        reading->is_done = sample.id == pid.id && sample.backtrace.count > 0;
        if (reading->is_done)
            reading->backtrace = sample.backtrace;
    }
}

static void reading_run(struct reading *reading, es_pid pid)
{
    uint64_t wait_ms = esi_is_worker_thread() ? WAIT_IN_PROCESS_MS : WAIT_MS;
    if (esi_node_is_simulated())
        wait_ms = 0;
    const uint64_t deadline_ns = esi_clock_now_ns() + wait_ms * ESI_NS_PER_MS;
    struct esi_sampler *sampler = NULL;
    pid_t sampled = 0;
    int64_t steps = ESI_HOLD_STEPS;
    for (int round = 1; !reading->is_done; round++) {
        const bool exists = reading_try(reading, pid, &steps);
        if (!exists || reading->is_done || esi_clock_now_ns() >= deadline_ns)
            break;
        const pid_t tid = esi_running_thread(pid);
        if (tid && tid != sampled) {
            esi_sampler_close(&sampler);
            sampler = esi_sampler_open(tid, SAMPLE_PERIOD_NS);
            sampled = tid;
        }
        nanosleep(&(struct timespec){.tv_nsec = (long)round * SAMPLE_PERIOD_NS}, NULL);
        if (sampler)
            reading_take_samples(reading, sampler, pid);
    }
    esi_sampler_close(&sampler);
}

/* ---- names ---- */

static void frame_resolve(uintptr_t pc, struct esi_source_frame *out)
{
    const char *name = out->symbol.function;
    esi_symbol_find(pc, true, &out->symbol);
    out->is_program = esi_module_kind_of(pc) == ESI_MODULE_MARKED && strncmp(name, "es_", 3) != 0 &&
                      strncmp(name, "esi_", 4) != 0 && !esi_checks_hold(pc);
    if (out->is_program && strstr(out->symbol.file, ".h"))
        esi_symbol_find_outer(pc, &out->symbol);
    /* In a static link the runtime is in the program's module. None of its files has the mark. */
    if (esi_module_of(pc) == esi_module_of((uintptr_t)frame_resolve) &&
        (!name[0] || esi_place_is_below_all(pc) || out->symbol.is_unmarked))
        out->is_program = false;
}

void esi_backtrace_resolve(const struct esi_backtrace *backtrace, const void *function,
                           struct esi_source_stack *out)
{
    esi_assert(backtrace->count <= ESI_BACKTRACE_MAX); /* `out` has one more frame, for `function` */
    out->count = 0;
    out->system_call = -1;
    for (int i = 0; i < backtrace->count; i++) {
        frame_resolve(backtrace->pcs[i], &out->frames[i]);
        if (!out->frames[i].is_program)
            continue;
        if (!out->count)
            out->location = i;
        out->count = i + 1;
        if (strcmp(out->frames[i].symbol.function, ESI_SYMBOL_MAIN) == 0)
            break;
    }
    if (out->count)
        return;
    /* The stack ends at `function`, which is added if its frame is gone. */
    int last = 0;
    uintptr_t start = 0, end = 0;
    for (; last < backtrace->count; last++)
        if (esi_function_bounds(backtrace->pcs[last], &start, &end) &&
            (start == (uintptr_t)function || start == (uintptr_t)esi_life.main))
            break;
    if (last == backtrace->count || start != (uintptr_t)function)
        frame_resolve((uintptr_t)function, &out->frames[last]);
    out->location = last;
    out->count = last + 1;
}

bool esi_process_stack(es_pid pid, struct esi_source_stack *out)
{
    es_info info;
    if (!es_process_info(pid, &info) || !esi_inspect_enter())
        return false;
    struct reading reading = {.function = info.function, .system_call = -1};
    reading_run(&reading, pid);
    esi_backtrace_resolve(&reading.backtrace, reading.function, out);
    out->system_call = reading.system_call;
    esi_inspect_leave();
    return true;
}

void esi_process_backtrace(es_pid pid, struct esi_backtrace *out)
{
    struct reading reading = {.system_call = -1};
    if (esi_inspect_enter()) {
        reading_run(&reading, pid);
        esi_inspect_leave();
    }
    *out = reading.backtrace;
}

bool esi_process_locate(es_pid pid, struct esi_source_frame *out)
{
    struct esi_source_stack stack;
    if (!esi_process_stack(pid, &stack))
        return false;
    *out = stack.frames[stack.location];
    return true;
}

bool esi_stranded_locate(es_pid pid, struct esi_source_frame *out)
{
    const struct esi_process *p = esi_process_slot(pid.id);
    struct reading reading = {.system_call = -1, .stranded = p};
    if (!esi_inspect_enter())
        return false;
    esi_stranded_lock();
    /* The closing of the inbox publishes the other fields. */
    const bool is_stranded = p->state == ES_STATE_STRANDED && p->inbox == ESI_INBOX_CLOSED && p->id == pid.id;
    if (is_stranded) {
        reading.function = (const void *)p->function;
        reading.is_done = !p->fiber.stack;
        reading_run(&reading, pid);
    }
    esi_stranded_unlock();
    if (is_stranded) {
        struct esi_source_stack stack;
        esi_backtrace_resolve(&reading.backtrace, reading.function, &stack);
        *out = stack.frames[stack.location];
    }
    esi_inspect_leave();
    return is_stranded;
}
