/* holders.c - searches processes, channels and blocking calls for references to a version. Each process gets
 * a signal, and scans its own stack and memory when that arrives. */
#include "proc/process/borrowers.h"
#include "upgrade/load/holders.h"
#include "base/assert.h"

#include <engset/contract.h>
#include <string.h>
#include "backtrace/unwind.h"
#include "base/alloc.h"
#include "behaviour/gen.h"
#include "chan/chan.h"
#include "log/handler.h"
#include "platform/clock.h"
#include "platform/valgrind.h"
#include "port/blocking.h"
#include "proc/fault/error_trace.h"
#include "proc/node/hooks.h"
#include "proc/process/end_state.h"
#include "proc/schedule/hibernate.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/stranded.h"
#include "upgrade/load/setup.h"

enum { POLL_NS = ESI_NS_PER_MS, FRAMES_MAX = 1 << 16 };

/* ---- one process, on its behalf ---- */

/* Without sanitizers: the words may lie in red zones. */
__attribute__((no_sanitize("address", "thread"))) static bool words_point(const void *start, size_t bytes,
                                                                          struct esi_span span)
{
    const uintptr_t *words = start;
    for (size_t i = 0; i < bytes / sizeof *words; i++) {
        uintptr_t word = words[i];
        esi_valgrind_make_defined(&word, sizeof word);
        if (esi_span_has(span, word))
            return true;
    }
    return false;
}

/* A word on a stack may be left from an earlier call: if there is one, unwinding decides. */
static bool frames_run(struct esi_frame frame, uintptr_t high, struct esi_span span)
{
    const struct esi_stack_span stack = {frame.sp & ~(uintptr_t)7, high};
    if (!words_point((const void *)stack.low, high - stack.low, span) && !esi_span_has(span, frame.pc))
        return false;
    for (int i = 0; i < FRAMES_MAX && !esi_span_has(span, frame.pc); i++) {
        const uintptr_t rest = frame.sp & ~(uintptr_t)7;
        if (!esi_unwind_step(&frame, stack))
            return rest < high && words_point((const void *)rest, high - rest, span);
    }
    return true;
}

static __attribute__((noinline)) bool stack_runs(struct esi_process *p, struct esi_span span)
{
    struct esi_frame frame = ESI_FRAME_OF_CALLER();
    const bool was_hibernated = p->is_hibernated != ESI_AWAKE;
    esi_hibernate_restore(p);
    const uintptr_t low = (uintptr_t)p->fiber.stack->low, high = (uintptr_t)p->fiber.stack->high;
    bool runs;
    if (frame.sp < low || frame.sp >= high) { /* this code runs on another stack */
        frame = (struct esi_frame){.sp = (uintptr_t)p->fiber.sp, .is_call = true};
        if (frame.sp >= low && frame.sp < high)
            (void)esi_context_place(p->fiber.sp, &frame.pc, &frame.sp, &frame.fp);
    }
    runs = frame.sp < low || frame.sp > high || frames_run(frame, high, span);
    if (was_hibernated)
        esi_hibernate_stack(p);
    return runs;
}

static enum esi_hold resources_hold(const struct esi_process *p, struct esi_span span)
{
    if (!p->extra)
        return ESI_HOLD_NONE;
    ESI_LIST_EACH(it, &p->extra->owned)
    {
        const struct esi_owned *owned = ESI_CONTAINER_OF(it, struct esi_owned, in_owned);
        const struct esi_log_handler *handler = esi_handler_at(owned->resource);
        if (esi_span_has(span, (uintptr_t)owned->destructor) ||
            esi_span_has(span, (uintptr_t)owned->resource))
            return ESI_HOLD_DESTRUCTOR;
        if (handler && (esi_span_has(span, (uintptr_t)handler->about.handle) ||
                        esi_span_has(span, (uintptr_t)handler->about.handle_state)))
            return ESI_HOLD_LOG;
    }
    return ESI_HOLD_NONE;
}

static bool memory_points(struct esi_process *p, struct esi_span span)
{
    const struct esi_gen *gen = p->has_behaviour ? p->react_state : NULL;
    if (gen ? words_point(gen, gen->bytes, span) : p->react && esi_span_has(span, (uintptr_t)p->react_state))
        return true;
    ESI_LIST_EACH(it, &p->memory)
    {
        const struct esi_message *block = ESI_CONTAINER_OF(it, struct esi_message, in_list);
        const bool is_raw = block->is_typed ? !block->type : es_is_none(block->term);
        if (is_raw && block->state == ESI_BLOCK_OWNED &&
            words_point(block->words, esi_message_block_bytes(block) - sizeof *block, span))
            return true;
    }
    return false;
}

static enum esi_hold process_holds(struct esi_process *p, struct esi_span span)
{
    if (esi_span_has(span, (uintptr_t)p->function) || esi_span_has(span, (uintptr_t)p->react) ||
        (p->fiber.stack && stack_runs(p, span)))
        return ESI_HOLD_RUNS;
    if (!p->fiber.stack && !p->react) /* its argument may point into the version */
        return ESI_HOLD_UNKNOWN;
    enum esi_hold hold = resources_hold(p, span);
    return hold == ESI_HOLD_NONE && memory_points(p, span) ? ESI_HOLD_POINTS : hold;
}

/* ---- the survey ---- */

/* Freed by the last one that uses it: the handler, or a signal. The atomics are seq_cst. */
struct survey {
    _Atomic int64_t users;
    struct esi_span span;
    size_t count;
    struct {
        uint64_t id;
        _Atomic(enum esi_hold) hold;
    } all[];
};

static void survey_unref(struct survey *survey)
{
    esi_assert(survey->users > 0);
    if (--survey->users == 0)
        esi_free(survey);
}

/* words: the survey, the index of the process in it. */
static void survey_answer(struct esi_message *signal, struct esi_process *self)
{
    struct survey *survey = (struct survey *)(uintptr_t)signal->words[0];
    esi_assert(signal->words[1] < survey->count);
    survey->all[signal->words[1]].hold = self ? process_holds(self, survey->span) : ESI_HOLD_NONE;
    esi_message_free(signal);
    survey_unref(survey);
}

static void survey_arrive(struct esi_process *self, struct esi_message *signal)
{
    survey_answer(signal, self);
}

static void survey_no_receiver(struct esi_message *signal)
{
    survey_answer(signal, NULL);
}

static const struct esi_signal_kind survey_kind = {"holds", survey_arrive, survey_no_receiver, NULL};

struct search {
    struct esi_span span;
    enum esi_holders_scope scope;
    int64_t wait_ms;
    esi_holder_found *found;
    void *context;
    int64_t count;
    bool is_over;
};

static void search_note(struct search *s, uint64_t id, enum esi_hold hold)
{
    if (s->is_over || hold == ESI_HOLD_NONE)
        return;
    if (hold == ESI_HOLD_POINTS && s->scope == ESI_HOLDERS_OF_CODE)
        return;
    s->count++;
    s->is_over = !s->found((es_pid){.id = id}, hold, s->context);
}

static bool search_skips(const struct search *s, const es_info *process)
{
    if (!esi_setup_is_process(process))
        return es_pid_equal(process->pid, es_self());
    return s->scope != ESI_HOLDERS_WITH_SETUP || !esi_setup_keeps_name(process->pid);
}

/* Lists the processes to ask. Those that were started with a function of the version need no signal. */
static struct survey *survey_new(struct search *s)
{
    const size_t capacity = (size_t)esi_table_count() * 2 + 1024;
    struct survey *survey = esi_alloc(sizeof *survey + capacity * sizeof *survey->all);
    uint64_t index = 0;
    if (!survey)
        return NULL;
    survey->span = s->span;
    survey->count = 0;
    survey->users = 1;
    for (struct esi_process *p; !s->is_over && (p = esi_table_next(&index));) {
        es_info info;
        if (!es_process_info(esi_process_pid(p), &info) || search_skips(s, &info))
            continue;
        if (esi_span_has(s->span, (uintptr_t)info.function)) {
            search_note(s, info.pid.id, ESI_HOLD_RUNS);
        } else if (survey->count == capacity) {
            search_note(s, info.pid.id, ESI_HOLD_UNKNOWN);
        } else {
            survey->all[survey->count].id = info.pid.id;
            survey->all[survey->count++].hold = ESI_HOLD_UNKNOWN;
        }
    }
    return survey;
}

static void survey_ask(struct survey *survey, int64_t wait_ms)
{
    struct esi_process *self = esi_enter();
    for (size_t i = 0; i < survey->count; i++) {
        struct esi_message *signal = esi_message_new(2 * sizeof(uint64_t));
        if (!signal)
            break;
        signal->kind = &survey_kind;
        signal->words[0] = (uint64_t)(uintptr_t)survey;
        signal->words[1] = i;
        survey->users++;
        (void)esi_signal_send(survey->all[i].id, signal);
        esi_charge(self, 10);
    }
    for (uint64_t deadline_ns = esi_deadline_in_ms(wait_ms);
         survey->users > 1 && esi_clock_now_ns() < deadline_ns;)
        esi_wait(self, esi_clock_now_ns() + POLL_NS);
    esi_leave();
}

static void survey_close(void *survey)
{
    survey_unref(survey);
}

static void search_processes(struct search *s)
{
    struct survey *survey = survey_new(s);
    if (!survey || es_own(survey, survey_close) != ES_OK) {
        esi_free(survey);
        search_note(s, 0, ESI_HOLD_UNKNOWN);
        return;
    }
    if (!s->is_over)
        survey_ask(survey, s->wait_ms);
    for (size_t i = 0; i < survey->count; i++)
        search_note(s, survey->all[i].id, survey->all[i].hold);
    es_disown(survey);
    survey_unref(survey);
}

/* ---- channels and blocking calls ---- */

enum { ENDS_MAX = 64 };

struct ends {
    struct esi_span span;
    int count;
    uint64_t owners[ENDS_MAX];
};

static void ends_check_channel(struct esi_chan *chan, void *context)
{
    struct ends *ends = context;
    if (esi_span_has(ends->span, (uintptr_t)chan->payload.contract) && ends->count < ENDS_MAX)
        ends->owners[ends->count++] = esi_chan_owner(chan, ESI_CHAN_IN);
}

static void search_others(struct search *s)
{
    struct ends ends = {.span = s->span};
    esi_enter();
    esi_chan_each(ends_check_channel, &ends);
    const bool is_blocking = esi_blocking_runs_within(s->span.start, s->span.end);
    esi_leave();
    for (int i = 0; i < ends.count; i++)
        search_note(s, ends.owners[i], ESI_HOLD_CONTRACT);
    search_note(s, 0, is_blocking ? ESI_HOLD_BLOCKING : ESI_HOLD_NONE);
}

/* A holder may pass its hold to a process that was asked before, and end. The second round finds that one.
 * The count of spawns finds processes that do so all the time. */
int64_t esi_holders_find(struct esi_span span, enum esi_holders_scope scope, int64_t wait_ms,
                         esi_holder_found *found, void *context)
{
    struct search s = {span, scope, wait_ms, found, context, 0, false};
    esi_watched_code.start = span.start;
    esi_watched_code.size = span.end - span.start;
    const uint32_t spawns = esi_watched_code.spawns;
    for (int round = 0; round < 2 && s.count == 0; round++) {
        search_processes(&s);
        search_others(&s);
    }
    if (s.count == 0 && esi_watched_code.spawns != spawns)
        search_note(&s, 0, ESI_HOLD_UNKNOWN);
    esi_watched_code.size = 0;
    return s.count;
}

static bool stranded_resources_hold(const struct esi_process *p, struct esi_span span)
{
    esi_stranded_lock_resources(p);
    const enum esi_hold hold = resources_hold(p, span);
    esi_stranded_unlock_resources(p);
    return hold != ESI_HOLD_NONE;
}

/* Its destructors have yet to run, and its children may follow the pointers in what it has lent. */
static bool zombie_holds(struct esi_process *p, struct esi_span span)
{
    for (const struct esi_stack *stack = p->extra->lent_stacks; stack; stack = stack->next) {
        if (words_point(stack->low, (uintptr_t)stack->high - (uintptr_t)stack->low, span))
            return true;
    }
    return esi_span_has(span, (uintptr_t)p->function) || resources_hold(p, span) != ESI_HOLD_NONE ||
           memory_points(p, span);
}

/* The stack pointer of such a thread is not known, so each word of the stack counts. Under esi_stranded_lock(). */
static bool stranded_holds(struct esi_process *p, struct esi_span span)
{
    if (esi_zombie_is_parked(p))
        return zombie_holds(p, span);
    if (esi_process_was_stranded(p)) /* its destructors run, and esi_holders_find() may have missed it */
        return true;
    if (esi_is_zombie(p) && p->state != ES_STATE_STRANDED) /* it is about to park */
        return true;
    /* The closing of the inbox publishes the other fields. */
    if (p->state != ES_STATE_STRANDED || p->inbox != ESI_INBOX_CLOSED)
        return false;
    const struct esi_stack *stack = p->fiber.stack;
    return !stack || esi_span_has(span, (uintptr_t)p->function) ||
           words_point(stack->low, (uintptr_t)stack->high - (uintptr_t)stack->low, span) ||
           stranded_resources_hold(p, span);
}

es_pid esi_holders_find_stranded(struct esi_span span)
{
    es_pid found = ES_NO_PID;
    uint64_t index = 0;
    esi_enter();
    esi_stranded_lock();
    for (struct esi_process *p; es_pid_is_none(found) && (p = esi_table_next(&index));)
        if (stranded_holds(p, span))
            found = esi_process_pid(p);
    esi_stranded_unlock();
    esi_leave();
    return found;
}
