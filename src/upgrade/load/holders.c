/* holders.c - searches processes, channels and blocking calls for references to a version. Each process gets
 * a signal, and scans its own stack and memory when that arrives. A process that is blocked in a library, or computes,
 * is *silent*: its signal does not arrive in time. */
#include "proc/process/borrowers.h"
#include "upgrade/load/holders.h"
#include "base/assert.h"

#include <engset/blocking.h>
#include <engset/contract.h>
#include <string.h>
#include "backtrace/unwind.h"
#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "behaviour/gen.h"
#include "chan/chan.h"
#include "inspect/backtrace.h"
#include "inspect/hold.h"
#include "log/handler.h"
#include "platform/clock.h"
#include "platform/valgrind.h"
#include "port/blocking.h"
#include "proc/fault/error_trace.h"
#include "proc/fault/place.h"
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

/* The function of a behaviour's process is that of its behaviour. */
static bool process_is_of(const struct esi_process *p, struct esi_span span)
{
    return esi_span_has(span, (uintptr_t)p->function) || esi_span_has(span, (uintptr_t)p->react);
}

static enum esi_hold process_holds(struct esi_process *p, struct esi_span span)
{
    if (process_is_of(p, span) || (p->fiber.stack && stack_runs(p, span)))
        return ESI_HOLD_RUNS;
    if (!p->fiber.stack && !p->react) /* its argument may point into the version */
        return ESI_HOLD_UNKNOWN;
    enum esi_hold hold = resources_hold(p, span);
    return hold == ESI_HOLD_NONE && memory_points(p, span) ? ESI_HOLD_POINTS : hold;
}

/* ---- a silent process, from outside ----
 *
 * Its variables may change during a search, so nothing shows that it has no pointer into the version. But it can be
 * kept from entering the runtime, and only the runtime changes its function, its handler and its resources. That
 * leaves its frames, for which there are three sources:
 *
 * - A thread in a system call has a known stack pointer, and its frames do not change.
 * - A thread that computes gives a sample. Only that shows its innermost frame, so the search fails without one.
 * - Each word of the stack counts if a sample ends before the outermost frame, or if /proc hides the system call. That
 *   is the last resort, since earlier calls and earlier processes have left addresses of many versions there. */

struct silent {
    es_pid pid;
    struct esi_span span;
    enum esi_hold hold; /* ESI_HOLD_POINTS: it may have a pointer, and holds the version in no other way */
    bool wants_sample;  /* `hold` rests on all words of the stack */
    bool is_hidden;     /* the thread may be blocked, and then gives no sample */
};

static enum esi_hold silent_search_frames(struct silent *silent, pid_t tid, const struct esi_stack *stack)
{
    const uintptr_t low = (uintptr_t)stack->low, high = (uintptr_t)stack->high;
    struct esi_frame frame, after;
    const long call = esi_system_call_of(tid, &frame);
    if (call >= 0 && frame.sp >= low && frame.sp < high) {
        const bool runs = frames_run(frame, high, silent->span);
        const bool has_stayed = esi_system_call_of(tid, &after) == call && after.sp == frame.sp;
        if (has_stayed)
            return runs ? ESI_HOLD_RUNS : ESI_HOLD_POINTS;
    }
    silent->wants_sample = true;
    silent->is_hidden = call == ESI_SYSTEM_CALL_HIDDEN;
    return words_point(stack->low, high - low, silent->span) ? ESI_HOLD_RUNS : ESI_HOLD_POINTS;
}

static enum esi_hold silent_search_held(struct silent *silent, struct esi_process *p, pid_t tid)
{
    if (!tid) { /* it only waits for its turn. One that has not begun has at most a pointer */
        const enum esi_hold hold = process_holds(p, silent->span);
        return hold == ESI_HOLD_UNKNOWN ? ESI_HOLD_POINTS : hold;
    }
    if (process_is_of(p, silent->span))
        return ESI_HOLD_RUNS;
    const enum esi_hold hold = resources_hold(p, silent->span);
    if (hold != ESI_HOLD_NONE)
        return hold;
    return p->fiber.stack ? silent_search_frames(silent, tid, p->fiber.stack) : ESI_HOLD_UNKNOWN;
}

static void silent_visit(const struct esi_held *held, void *context)
{
    struct silent *silent = context;
    silent->hold = silent_search_held(silent, held->process, held->tid);
}

/* In a thread of es_blocking(), since it waits until the process has had a core. */
static void silent_search_sample(void *block)
{
    struct silent *silent = block;
    struct esi_backtrace sample;
    esi_process_backtrace(silent->pid, &sample);
    if (sample.count == 0 && !silent->is_hidden)
        silent->hold = ESI_HOLD_UNKNOWN;
    for (int i = 0; i < sample.count; i++) {
        if (esi_span_has(silent->span, sample.pcs[i])) {
            silent->hold = ESI_HOLD_RUNS;
            return;
        }
        if (esi_place_is_below_all(sample.pcs[i]))
            silent->hold = ESI_HOLD_POINTS;
    }
}

static enum esi_hold silent_search(es_pid pid, struct esi_span span)
{
    struct silent silent = {.pid = pid, .span = span};
    es_info info;
    if (!esi_process_hold(pid, silent_visit, &silent))
        return es_process_info(pid, &info) ? ESI_HOLD_UNKNOWN : ESI_HOLD_NONE;
    if (!silent.wants_sample)
        return silent.hold;
    const es_err error = es_blocking(silent_search_sample, &silent, sizeof silent, ES_INFINITY);
    return error == ES_OK ? silent.hold : ESI_HOLD_UNKNOWN;
}

/* ---- the survey ---- */

/* The atomics are seq_cst. */
struct survey {
    uint64_t serial;
    _Atomic int64_t unanswered;
    size_t count;
    struct {
        uint64_t id;
        _Atomic(enum esi_hold) hold;
    } all[];
};

/* A silent process may keep its signal for ever, so a signal owns no part of the survey. The lock guards the pointer,
 * and keeps the survey from being freed. No other lock is taken while it is held. */
static struct {
    pthread_mutex_t lock;
    struct survey *open;
    _Atomic int64_t signals_under_way; /* of all surveys */
} surveys = {.lock = PTHREAD_MUTEX_INITIALIZER};

enum { WORD_SERIAL, WORD_INDEX, WORD_START, WORD_END, SIGNAL_WORDS };

static void survey_answer(struct esi_message *signal, struct esi_process *self)
{
    const struct esi_span span = {signal->words[WORD_START], signal->words[WORD_END]};
    const enum esi_hold hold = self ? process_holds(self, span) : ESI_HOLD_NONE;
    surveys.signals_under_way--;
    pthread_mutex_lock(&surveys.lock);
    if (surveys.open && surveys.open->serial == signal->words[WORD_SERIAL]) {
        esi_assert(signal->words[WORD_INDEX] < surveys.open->count);
        surveys.open->all[signal->words[WORD_INDEX]].hold = hold;
        surveys.open->unanswered--;
    }
    pthread_mutex_unlock(&surveys.lock);
    esi_message_free(signal);
}

bool esi_holders_have_silent(void)
{
    return surveys.signals_under_way > 0;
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
    static uint64_t last_serial;
    const size_t capacity = (size_t)esi_table_count() * 2 + 1024;
    struct survey *survey = esi_alloc(sizeof *survey + capacity * sizeof *survey->all);
    uint64_t index = 0;
    if (!survey)
        return NULL;
    survey->serial = ++last_serial;
    survey->count = 0;
    survey->unanswered = 0;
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

static void survey_set_open(struct survey *survey)
{
    const uint32_t before = esi_uninterrupted_lock(&surveys.lock);
    surveys.open = survey;
    esi_uninterrupted_unlock(&surveys.lock, before);
}

static void survey_ask(struct survey *survey, struct esi_span span, int64_t wait_ms)
{
    survey_set_open(survey);
    struct esi_process *self = esi_enter();
    for (size_t i = 0; i < survey->count; i++) {
        struct esi_message *signal = esi_message_new(SIGNAL_WORDS * sizeof(uint64_t));
        if (!signal)
            break;
        signal->kind = &survey_kind;
        signal->words[WORD_SERIAL] = survey->serial;
        signal->words[WORD_INDEX] = i;
        signal->words[WORD_START] = span.start;
        signal->words[WORD_END] = span.end;
        survey->unanswered++;
        surveys.signals_under_way++;
        (void)esi_signal_send(survey->all[i].id, signal);
        esi_charge(self, 10);
    }
    for (uint64_t deadline_ns = esi_deadline_in_ms(wait_ms);
         survey->unanswered > 0 && esi_clock_now_ns() < deadline_ns;)
        esi_wait(self, esi_clock_now_ns() + POLL_NS);
    esi_leave();
}

static void survey_close(void *survey)
{
    survey_set_open(NULL);
    esi_free(survey);
}

/* The charge lets processes answer that only wait for their turn. */
static enum esi_hold search_silent(const struct search *s, uint64_t id)
{
    const enum esi_hold hold = silent_search((es_pid){.id = id}, s->span);
    esi_charge(esi_enter(), 100);
    esi_leave();
    return hold;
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
        survey_ask(survey, s->span, s->wait_ms);
    for (size_t i = 0; i < survey->count && !s->is_over; i++) {
        enum esi_hold hold = survey->all[i].hold;
        if (hold == ESI_HOLD_UNKNOWN && s->scope == ESI_HOLDERS_OF_CODE)
            hold = search_silent(s, survey->all[i].id);
        search_note(s, survey->all[i].id, hold);
    }
    es_disown(survey);
    survey_close(survey);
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
