/* sample.c - chooses the processes that may be in trouble, and samples them.
 *
 * All processes are read at the start, for a baseline, and after a quarter of the time, to choose the suspects.
 * Only these are sampled. No process counts its waits, so a suspect that has not been seen to wait is also
 * probed between the samples. */
#include "observe/doctor/sample.h"

#include <stdlib.h>
#include <sys/param.h>
#include "base/assert.h"
#include "deadlock/build_graph.h"
#include "inspect/proc_files.h"
#include "inspect/process.h"
#include "inspect/running.h"
#include "platform/thread_clock.h"
#include "proc/node/hooks.h"
#include "proc/fault/place.h"
#include "proc/mailbox/deliver.h"
#include "proc/node/outside.h"
#include "proc/process/charge.h"
#include "proc/schedule/active_time.h"

enum { PROBES_A_SAMPLE = 24, MESSAGE_WEIGHT_BYTES = 256 };

/* ---- reading a process ---- */

struct reading {
    int64_t messages, memory_bytes, reductions;
    const void *oldest; /* message; NULL: none */
    int links;
    es_state state;
    bool has_yielded;   /* its last turn did not end with a wait */
    bool has_given_way; /* by es_yield() */
    bool has_extra, has_waiting_senders;
};

/* Reads whole words without synchronisation, and follows no pointer among them. */
__attribute__((noinline, no_sanitize("thread"))) static void
process_read(const volatile struct esi_process *p, struct reading *out)
{
    const uint8_t request = p->request;
    out->messages = p->mailbox.count;
    out->memory_bytes = p->memory_bytes;
    out->reductions = p->reductions;
    out->oldest = out->messages ? p->mailbox.messages.next : NULL;
    out->links = p->links;
    out->state = (es_state)p->state;
    out->has_yielded = request == ESI_REQUEST_YIELD || request == ESI_REQUEST_GIVE_WAY;
    out->has_given_way = request == ESI_REQUEST_GIVE_WAY;
    out->has_extra = p->extra != NULL;
    out->has_waiting_senders = esi_mailbox_has_waiting_senders(p);
}

static int64_t process_message_limit(struct esi_process *p)
{
    return p->flags & ESI_FLAG_LIMITED ? p->message_limit : 0;
}

/* What can be read only while a process sleeps; else zero. */
struct sleeper {
    int64_t memory_limit_bytes;
    uint64_t partner;
};

static struct sleeper sleeper_read(uint64_t id)
{
    struct sleeper sleeper = {0};
    esi_waits_lock();
    struct esi_process *p = esi_waits_suspend(id);
    if (p) {
        sleeper.memory_limit_bytes = p->extra ? (int64_t)p->extra->memory_limit_bytes : 0;
        sleeper.partner = esi_waits_may_wait(id) ? esi_waits_get(p, 0).partner : 0;
        esi_waits_resume(p);
    }
    esi_waits_unlock();
    return sleeper;
}

/* ---- cycles ---- */

static bool cycles_contain(const struct esi_sampling *sampling, uint64_t id)
{
    for (size_t i = 0; i < sampling->cycle_count; i++)
        for (uint32_t k = 0; k < sampling->cycles[i]->shown; k++)
            if (sampling->cycles[i]->waits[k].process.id == id)
                return true;
    return false;
}

/* Adds the cycle to which the wait of `id` leads, or with 0 all cycles. False: no memory. */
static bool cycles_search(struct esi_sampling *sampling, uint64_t id)
{
    struct esi_search search = {.graph.resize = realloc,
                                .cycles_max = ESI_SAMPLED_CYCLES_MAX - (int)sampling->cycle_count};
    struct esi_cycle *found = NULL;
    if (id && !esi_search_follow(&search, id))
        return true;
    const int64_t blocked = id ? esi_search_finish(&search, &found) : esi_search_all(&search, &found);
    while (found) {
        struct esi_cycle *cycle = found;
        found = cycle->next;
        if (cycles_contain(sampling, cycle->waits[0].process.id))
            free(cycle);
        else
            sampling->cycles[sampling->cycle_count++] = cycle;
    }
    return blocked >= 0;
}

/* ---- choosing suspects ---- */

struct candidate {
    uint64_t id;
    int64_t messages, memory_bytes; /* the baseline */
    int64_t rank;                   /* 0: no suspect */
};

/* What the samples of a suspect are compared with. */
struct history {
    struct reading first;
    const void *oldest;
    int64_t turn; /* its reductions when it was last seen running */
    int64_t first_cpu_ns, last_cpu_ns;
};

struct sampler {
    struct esi_sampling *out;
    struct candidate *candidates;
    int sample; /* the number of the next one */
    int64_t processes_min, start_ns;
    esi_sampling_step *step;
    void *context;
    struct history histories[ESI_SUSPECTS_MAX];
};

static bool sampler_notify(struct sampler *sampler)
{
    const int64_t now_ns = esi_active_now_ns();
    if (!sampler->sample)
        sampler->start_ns = now_ns;
    const int64_t elapsed_ms = (now_ns - sampler->start_ns) / (int64_t)ESI_NS_PER_MS;
    return !sampler->step || sampler->step(sampler->context, sampler->sample, elapsed_ms);
}

static bool sampler_take_baseline(struct sampler *sampler)
{
    const int64_t capacity = MAX(esi_table_count(), 0) + ESI_SUSPECTS_MAX; /* more may start meanwhile */
    sampler->candidates = malloc((size_t)capacity * sizeof *sampler->candidates);
    if (!sampler->candidates)
        return false;
    uint64_t cursor = 0;
    for (struct esi_process *p; sampler->out->processes < capacity && (p = esi_table_next(&cursor));) {
        struct reading now;
        process_read(p, &now);
        sampler->candidates[sampler->out->processes++] =
            (struct candidate){p->id, now.messages, now.memory_bytes, 0};
    }
    return cycles_search(sampler->out, 0) && sampler_notify(sampler);
}

static int64_t candidate_rank(const struct candidate *candidate)
{
    struct esi_process *p = esi_process_slot(candidate->id);
    if (!candidate->id || !esi_process_is(p, candidate->id))
        return 0;
    struct reading now;
    process_read(p, &now);
    if (now.state == ES_STATE_RUNNING)
        return INT64_MAX;
    int64_t rank = esi_inbox_has_any(&p->inbox);
    if (now.state == ES_STATE_RUNNABLE && now.has_yielded)
        rank += ESI_SUSPECT_BYTES;
    if (now.messages >= ESI_SUSPECT_MESSAGES || esi_limit_is_near(now.messages, process_message_limit(p)))
        rank += now.messages * MESSAGE_WEIGHT_BYTES;
    const int64_t runtime_bytes = esi_charged_total_bytes(candidate->id);
    const int64_t total_bytes = now.memory_bytes + esi_owned_table_bytes(candidate->id) + runtime_bytes;
    if (total_bytes < ESI_SUSPECT_BYTES)
        return rank;
    if (now.memory_bytes > candidate->memory_bytes ||
        (now.has_extra && esi_limit_is_near(total_bytes, sleeper_read(candidate->id).memory_limit_bytes)))
        rank += total_bytes;
    return rank;
}

static int candidate_compare(const void *left, const void *right)
{
    const struct candidate *a = left, *b = right;
    return (a->rank < b->rank) - (a->rank > b->rank);
}

static bool sampler_choose(struct sampler *sampler)
{
    struct esi_sampling *out = sampler->out;
    struct candidate *candidates = sampler->candidates;
    size_t count = 0;
    for (int64_t i = 0; i < out->processes; i++) {
        candidates[i].rank = candidate_rank(&candidates[i]);
        if (candidates[i].rank)
            candidates[count++] = candidates[i];
    }
    qsort(candidates, count, sizeof *candidates, candidate_compare);
    out->is_cut = count > ESI_SUSPECTS_MAX;
    out->suspect_count = MIN(count, ESI_SUSPECTS_MAX);
    for (size_t i = 0; i < out->suspect_count; i++) {
        out->suspects[i] = (struct esi_suspect){.id = candidates[i].id,
                                                .messages.baseline = candidates[i].messages,
                                                .memory.baseline = candidates[i].memory_bytes};
        process_read(esi_process_slot(candidates[i].id), &sampler->histories[i].first);
    }
    return true;
}

/* ---- sampling ---- */

static bool suspect_may_spin(const struct esi_suspect *suspect)
{
    return !suspect->has_ended && !suspect->has_waited && !suspect->has_read;
}

static struct reading suspect_probe(struct esi_suspect *suspect, struct history *history)
{
    struct reading now;
    process_read(esi_process_slot(suspect->id), &now);
    /* A process that ends runs its destructors. */
    const bool runs = now.state == ES_STATE_RUNNING || now.state == ES_STATE_EXITING;
    const bool has_ended_turn = now.reductions != history->first.reductions;
    suspect->has_run |= runs || has_ended_turn;
    const bool waits_now = !runs && now.state != ES_STATE_RUNNABLE;
    const bool has_waited_before = has_ended_turn && !now.has_yielded;
    suspect->has_waited |= waits_now || has_waited_before;
    suspect->has_read |= history->oldest && now.oldest != history->oldest;
    suspect->has_waiting_senders |= now.has_waiting_senders;
    suspect->has_more_links = now.links > history->first.links;
    history->oldest = now.oldest;
    /* The turns between calls of es_yield() may be too short to be seen. */
    if ((runs || now.has_given_way) && (!suspect->turns || now.reductions != history->turn)) {
        suspect->turns++;
        history->turn = now.reductions;
    }
    return now;
}

struct thread_state {
    pid_t tid;
    enum esi_thread_state state;
    struct esi_suspect *suspect; /* gets the name of the system call */
};

static void thread_state_read(void *context)
{
    struct thread_state *state = context;
    state->state = esi_thread_state_of(state->tid);
    if (state->state == ESI_THREAD_BLOCKED && !state->suspect->system_call[0]) {
        struct esi_text text;
        esi_text_init(&text, state->suspect->system_call, sizeof state->suspect->system_call);
        esi_place_of(state->tid, (struct esi_stack_span){0, 0}, NULL, &text);
    }
}

static void suspect_sample_thread(struct esi_suspect *suspect, struct history *history, bool is_first_turn)
{
    const pid_t tid = esi_running_thread((es_pid){.id = suspect->id});
    if (!tid)
        return;
    struct thread_state state = {.tid = tid, .suspect = suspect};
    esi_proc_files_read(thread_state_read, &state);
    const int64_t cpu_ns = esi_thread_cpu_ns(tid);
    bool is_blocked = state.state == ESI_THREAD_BLOCKED;
    if (state.state ==
        ESI_THREAD_UNKNOWN) /* then a thread that has used no processor time counts as blocked */
        is_blocked = cpu_ns >= 0 && cpu_ns == history->last_cpu_ns;
    if (is_blocked)
        suspect->blocked_samples++;
    history->last_cpu_ns = cpu_ns;
    if (!is_first_turn)
        return;
    if (history->first_cpu_ns <= 0)
        history->first_cpu_ns = cpu_ns;
    suspect->cpu_ns = cpu_ns - history->first_cpu_ns;
}

/* Each message wakes a waiting process for a moment, so a sample may see nothing. The earlier one then
 * stays. */
static void suspect_sample_wait(struct esi_suspect *suspect)
{
    const struct sleeper sleeper = sleeper_read(suspect->id);
    if (sleeper.memory_limit_bytes)
        suspect->memory.limit = sleeper.memory_limit_bytes;
    uint64_t partner = sleeper.partner;
    for (int step = 0; partner && step < ESI_AWAITED_MAX; step++) {
        suspect->awaited[step] = partner;
        partner = sleeper_read(partner).partner;
    }
}

static void suspect_sample(struct esi_suspect *suspect, struct history *history, int sample)
{
    const struct reading now = suspect_probe(suspect, history);
    if (suspect_may_spin(suspect))
        suspect_sample_thread(suspect, history, now.reductions == history->first.reductions);
    suspect_sample_wait(suspect);
    es_info info;
    suspect->has_ended = !esi_inspect_info((es_pid){.id = suspect->id}, &info);
    if (suspect->has_ended)
        return;
    suspect->turn_ms =
        info.state == ES_STATE_RUNNING ? (es_now_ns() - info.since_ns) / (int64_t)ESI_NS_PER_MS : 0;
    if (esi_pause_ended_within(suspect->turn_ms))
        suspect->turn_ms = 0;
    suspect->function = (uintptr_t)info.function;
    suspect->messages.samples[sample] = info.messages;
    suspect->messages.limit = process_message_limit(esi_process_slot(suspect->id));
    suspect->memory.samples[sample] = info.memory_bytes + info.runtime_bytes - info.table_bytes;
    suspect->table_bytes = info.table_bytes;
}

static bool sampler_sample(struct sampler *sampler)
{
    esi_assert(sampler->sample < ESI_SAMPLES);
    struct esi_sampling *out = sampler->out;
    for (size_t i = 0; i < out->suspect_count; i++) {
        struct esi_suspect *suspect = &out->suspects[i];
        suspect_sample(suspect, &sampler->histories[i], sampler->sample);
        if (!suspect->awaited[0] || suspect->awaits_cycle)
            continue;
        /* The first search has missed a cycle if a member was awake. */
        if (!cycles_search(out, suspect->id))
            return false;
        for (int step = 0; step < ESI_AWAITED_MAX && suspect->awaited[step]; step++)
            suspect->awaits_cycle |= cycles_contain(out, suspect->awaited[step]);
    }
    sampler->sample++;
    if (!sampler_notify(sampler))
        return false;
    /* A cycle that has closed since the start may contain no suspect. */
    return sampler->sample < ESI_SAMPLES || cycles_search(out, 0);
}

/* Returns whether a suspect needs further probes. Control blocks stay readable without a node. */
static bool sampler_probe(struct sampler *sampler)
{
    bool has_probed = false;
    for (size_t i = 0; i < sampler->out->suspect_count; i++) {
        if (!suspect_may_spin(&sampler->out->suspects[i]))
            continue;
        suspect_probe(&sampler->out->suspects[i], &sampler->histories[i]);
        has_probed = true;
    }
    return has_probed;
}

static int64_t sampler_now_ms(void)
{
    return (int64_t)(esi_clock_now_ns() / ESI_NS_PER_MS);
}

static void sampler_count_processes(struct sampler *sampler)
{
    const int64_t count = esi_table_count();
    sampler->processes_min = MIN(sampler->processes_min, count);
    sampler->out->processes_gained = MAX(sampler->out->processes_gained, count - sampler->processes_min);
}

/* Probes for `pause_ms`, and then calls `step`, which returns false without memory. */
static bool sampler_step(struct sampler *sampler, struct esi_query *query, int64_t pause_ms,
                         bool (*step)(struct sampler *))
{
    const int64_t end_ms = sampler_now_ms() + pause_ms;
    bool goes_on = true;
    for (int64_t left_ms = pause_ms; goes_on && left_ms > 0; left_ms = end_ms - sampler_now_ms())
        goes_on = esi_query_sleep(query, sampler_probe(sampler) ? MIN(left_ms, 1 + pause_ms / PROBES_A_SAMPLE)
                                                                : left_ms);
    if (!goes_on || !esi_outside_enter()) {
        esi_query_fail(query, "the node is stopping");
        return false;
    }
    sampler_count_processes(sampler);
    goes_on = step(sampler);
    esi_outside_leave();
    if (!goes_on)
        esi_query_fail(query, "the node has no memory for the samples");
    return goes_on;
}

static bool sampler_run(struct sampler *sampler, struct esi_query *query, int64_t duration_ms)
{
    struct esi_sampling *out = sampler->out;
    if (!sampler_step(sampler, query, 0, sampler_take_baseline) ||
        !sampler_step(sampler, query, duration_ms / 4, sampler_choose))
        return false;
    const int64_t start_ns = esi_active_now_ns(), pause_ms = duration_ms * 3 / 4 / (ESI_SAMPLES - 1);
    while (sampler->sample < ESI_SAMPLES) {
        /* In a large node the samples take time themselves. It comes off the pauses, up to a half. */
        const int64_t spent_ms = (esi_active_now_ns() - start_ns) / (int64_t)ESI_NS_PER_MS;
        const int64_t left_ms = MAX(sampler->sample * pause_ms - spent_ms, pause_ms / 2);
        if (!sampler_step(sampler, query, sampler->sample ? left_ms : 0, sampler_sample))
            return false;
    }
    out->span_ms = (esi_active_now_ns() - start_ns) / ESI_NS_PER_MS;
    for (size_t i = 0; i < out->suspect_count; i++)
        out->suspects[i].is_in_cycle = cycles_contain(out, out->suspects[i].id);
    return true;
}

struct esi_sampling *esi_sampling_new(struct esi_query *query, int64_t duration_ms, esi_sampling_step *step,
                                      void *context)
{
    struct esi_sampling *sampling = calloc(1, sizeof *sampling);
    struct sampler *sampler = sampling ? calloc(1, sizeof *sampler) : NULL;
    if (!sampler) {
        free(sampling);
        esi_query_fail(query, "the node has no memory for the samples");
        return NULL;
    }
    sampler->out = sampling;
    sampler->step = step;
    sampler->context = context;
    sampler->processes_min = INT64_MAX;
    esi_blocked_tally_open(&sampling->blocked);
    const bool is_done = sampler_run(sampler, query, duration_ms);
    esi_blocked_tally_close(&sampling->blocked);
    if (!is_done)
        esi_sampling_free(&sampling);
    free(sampler->candidates);
    free(sampler);
    return sampling;
}

void esi_sampling_free(struct esi_sampling **sampling)
{
    for (size_t i = 0; i < (*sampling)->cycle_count; i++)
        free((*sampling)->cycles[i]);
    free(*sampling);
    *sampling = NULL;
}
