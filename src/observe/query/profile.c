/* profile.c - the query `profile`: samples all worker threads, and counts equal stacks. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include "backtrace/symbol_name.h"
#include "backtrace/unwind.h"
#include "base/fnv.h"
#include "inspect/running.h"
#include "observe/queries.h"
#include "observe/query/processes.h"
#include "observe/stack.h"
#include "platform/clock.h"
#include "proc/node/status.h"

enum {
    DURATION_DEFAULT_MS = 5000,
    DURATION_MAX_MS = 600000,
    HZ_DEFAULT = 99,
    HZ_MAX = 1000,
    INTERVAL_MS = 10,
    STACKS_MAX = 5000
};

struct stack {
    struct esi_map_node node; /* the key has the hashes of `process` and of the addresses */
    int64_t count;
    char process[96];
    const void *function;
    struct esi_backtrace backtrace;
};

struct profiled_thread {
    pid_t tid;
    struct esi_sampler *sampler;
};

struct profile {
    es_pid only; /* none: all */
    int64_t period_ns, samples, dropped;
    int error; /* errno of a sampler that could not be opened */
    int stack_count;
    struct esi_map stacks;
    int thread_count;
    struct profiled_thread *threads; /* by the index of the worker */
};

/* Processes without a name or a label count together, by their function. */
static void stack_from_sample(const struct esi_sample *sample, struct stack *out)
{
    es_info info;
    struct esi_symbol symbol;
    struct esi_text text;
    if (!es_process_info((es_pid){.id = sample->id}, &info))
        info = (es_info){.pid.id = sample->id, .function = sample->function};
    esi_process_function(&info, &symbol);
    *out = (struct stack){.function = sample->function, .backtrace = sample->backtrace};
    esi_text_init(&text, out->process, sizeof out->process);
    if (info.name.w)
        esi_text_str(&text, es_atom_text(info.name));
    else if (info.label[0])
        esi_text_str(&text, info.label);
    else
        esi_text_str(&text, symbol.function[0] ? symbol.function : "unknown");
    for (int i = 0; i < out->backtrace.count; i++)
        out->backtrace.pcs[i] = sample->starts[i];
    out->node.key =
        (struct esi_key){esi_fnv(out->process, text.length),
                         esi_fnv(out->backtrace.pcs, (size_t)out->backtrace.count * sizeof(uintptr_t))};
}

static void profile_add(struct profile *profile, const struct esi_sample *sample)
{
    struct stack sampled;
    stack_from_sample(sample, &sampled);
    struct stack *stack = (struct stack *)esi_map_find(&profile->stacks, sampled.node.key);
    if (!stack && profile->stack_count < STACKS_MAX) {
        stack = malloc(sizeof *stack);
        if (stack) {
            *stack = sampled;
            esi_map_insert(&profile->stacks, &stack->node, sampled.node.key);
            profile->stack_count++;
        }
    }
    if (stack) {
        stack->count += sample->periods;
        profile->samples += sample->periods;
    } else {
        profile->dropped += sample->periods;
    }
}

/* Takes the samples so far, and gives each new thread a sampler. */
static void profile_collect(struct profile *profile)
{
    struct esi_running running;
    for (int i = 0; (i = esi_running_next(i, &running)) >= 0 && i < profile->thread_count; i++) {
        struct profiled_thread *thread = &profile->threads[i];
        for (struct esi_sample sample; thread->sampler && esi_sampler_take(thread->sampler, &sample);)
            if (sample.id && (es_pid_is_none(profile->only) || sample.id == profile->only.id))
                profile_add(profile, &sample);
        if (!running.tid || running.tid == thread->tid)
            continue;
        profile->dropped += esi_sampler_close(&thread->sampler);
        thread->tid = running.tid;
        thread->sampler = esi_sampler_open(running.tid, profile->period_ns);
        if (!thread->sampler && errno != EINVAL && errno != ESRCH) /* those: the thread has ended */
            profile->error = errno;
    }
}

static void profile_run(struct profile *profile, struct esi_query *query, int64_t duration_ms)
{
    const uint64_t end_ns = esi_clock_now_ns() + (uint64_t)duration_ms * ESI_NS_PER_MS;
    profile->thread_count = esi_running_slots();
    profile->threads = calloc((size_t)profile->thread_count, sizeof *profile->threads);
    if (!profile->threads) {
        profile->error = ENOMEM;
        return;
    }
    do
        profile_collect(profile);
    while (!profile->error && esi_node_is_up() && esi_clock_now_ns() < end_ns &&
           esi_query_sleep(query, INTERVAL_MS));
    for (int i = 0; i < profile->thread_count; i++)
        profile->dropped += esi_sampler_close(&profile->threads[i].sampler);
    free(profile->threads);
}

static void stack_put(struct esi_query *query, const struct stack *stack)
{
    struct esi_source_stack source;
    esi_backtrace_resolve(&stack->backtrace, stack->function, &source);
    esi_put_object(query, NULL);
    esi_put_text(query, "process", stack->process);
    esi_put_list(query, "frames");
    for (int i = source.count - 1; i >= 0; i--) {
        struct esi_symbol *symbol = &source.frames[i].symbol;
        esi_symbol_name_by_offset(symbol);
        esi_put_text(query, NULL, symbol->function[0] ? symbol->function : "unknown");
    }
    esi_put_end(query);
    esi_put_int(query, "count", stack->count);
    esi_put_end(query);
}

void esi_answer_profile(struct esi_query *query)
{
    const int64_t duration_ms = esi_query_int(query, "duration_ms", DURATION_DEFAULT_MS);
    const int64_t hz = esi_query_int(query, "hz", HZ_DEFAULT);
    const char *only = esi_query_text(query, "process", NULL);
    if (duration_ms < 1 || duration_ms > DURATION_MAX_MS || hz < 1 || hz > HZ_MAX) {
        esi_query_fail(query, "a profile must last from 1 ms to %d s, with 1 to %d samples per second",
                       DURATION_MAX_MS / 1000, HZ_MAX);
        return;
    }
    struct profile profile = {.period_ns = (int64_t)ESI_NS_PER_S / hz};
    if (only && !esi_query_process(query, only, &profile.only))
        return;
    /* No timer may outlive the node's signal handler. */
    if (!esi_inspect_enter()) {
        esi_query_fail(query, "the node is stopping");
        return;
    }
    profile_run(&profile, query, duration_ms);
    esi_put_int(query, "samples", profile.samples);
    esi_put_int(query, "dropped", profile.dropped);
    esi_put_list(query, "stacks");
    for (struct esi_map_node *node; (node = esi_map_first(&profile.stacks));) {
        stack_put(query, (struct stack *)node);
        esi_map_remove(&profile.stacks, node);
        free(node);
    }
    esi_put_end(query);
    esi_inspect_leave();
    if (profile.error == ENOMEM)
        esi_query_fail(query, "the node has no memory for a profile");
    else if (profile.error)
        esi_query_fail(query, "the node cannot create a timer: %s; check its `ulimit -i`",
                       strerror(profile.error));
}
