/* dedicated_threads.c - groups the dedicated threads by reason and by the function of their process.
 * docs/reference/doctor.md states this part of the rule `limit` for users. */
#include "observe/doctor/dedicated_threads.h"

#include <stdlib.h>
#include "inspect/running.h"
#include "backtrace/symbol_name.h"
#include "observe/doctor/diagnose.h"
#include "proc/affinity/affinity.h"
#include "proc/node/status.h"

enum { GROUPS_MAX = 64, GROUPS_SHOWN = 8, NOTE_FROM_THREADS = 10 };

/* The first that applies counts. The last one applies to all others. */
static const struct cause {
    unsigned reason;
    const char *text, *advice;
} causes[] = {
    {ESI_AFFINITY_BLOCKING, "inside ES_BLOCKING, or in a callback with .blocks",
     "Make such calls in a pool. For a library that waits for sockets, use es_cooperate() instead."},
    {ESI_AFFINITY_PINNED, "pinned by es_pin()",
     "Call es_unpin() before a long wait, or let a pool of pinned processes do the work."},
    {ESI_AFFINITY_EXITING, "exiting with a lock or a library's state left in the thread",
     "Look for an es_own() destructor that waits."},
    {ESI_AFFINITY_LOCK, "waiting with a lock of pthreads or stdio",
     "Unlock before the wait, or use es_mutex."},
    {ESI_AFFINITY_LIBRARY, "waiting below a library that uses thread-local state",
     "Return from the library before the wait, or make such calls in a pool."},
    {ESI_AFFINITY_ERRNO, "waiting with the address of errno in a register or on the stack",
     "Include engset.h in each file that uses errno, or compile with -include engset.h. Call a library that "
     "keeps the address from a pool."},
    {0, "blocked on a condition variable, a semaphore or a lock",
     "Use es_mutex, a pool (ES_POOL) or a channel instead."},
};

struct group {
    const struct cause *cause;
    uintptr_t function;
    uint64_t example; /* a process */
    int count;
};

struct tally {
    struct group groups[GROUPS_MAX];
    size_t group_count;
    int total;
};

static const struct cause *cause_of(unsigned reasons)
{
    const struct cause *cause = causes;
    while (cause->reason && !(cause->reason & reasons))
        cause++;
    return cause;
}

static void tally_add(const struct esi_dedication *thread, void *context)
{
    struct tally *tally = context;
    const struct cause *cause = cause_of(thread->reasons);
    size_t i = 0;
    tally->total++;
    while (i < tally->group_count &&
           (tally->groups[i].cause != cause || tally->groups[i].function != thread->function))
        i++;
    if (i == GROUPS_MAX)
        return;
    if (i == tally->group_count)
        tally->groups[tally->group_count++] = (struct group){cause, thread->function, thread->id, 0};
    tally->groups[i].count++;
}

/* The largest group comes first. */
static int group_compare(const void *left, const void *right)
{
    const struct group *a = left, *b = right;
    return (a->count < b->count) - (a->count > b->count);
}

static void group_report(struct esi_finding *finding, const struct group *group, int total,
                         bool is_near_limit)
{
    if (esi_doctor_is_expected(group->example, "limit"))
        return;
    const bool has_begun =
        is_near_limit ? esi_finding_begin(finding, "limit") : esi_finding_begin_note(finding, "limit");
    if (!has_begun)
        return;
    struct esi_symbol symbol;
    esi_symbol_find_outer(group->function, &symbol);
    esi_symbol_name_by_offset(&symbol);
    const struct esi_culprit *culprit = esi_finding_add_living(finding, group->example);
    esi_finding_print(finding, "%d %s dedicated to processes of %s that are %s, such as %s", group->count,
                      group->count == 1 ? "thread is" : "threads are", symbol.function, group->cause->text,
                      culprit->title);
    esi_finding_print_location(finding, culprit);
    esi_finding_print(finding, ". The node uses %d of its %d dedicated threads.", total,
                      esi_node_dedicated_thread_limit());
    if (is_near_limit)
        esi_finding_print(finding, " Past that limit (ES_DEDICATED_THREADS) such processes share threads.");
    esi_finding_end(finding, (size_t)group->count, group->cause->advice, "inspect", culprit->number);
}

void esi_doctor_report_dedicated_threads(struct esi_finding *finding)
{
    struct tally tally = {0};
    esi_dedicated_threads_visit(tally_add, &tally);
    qsort(tally.groups, tally.group_count, sizeof *tally.groups, group_compare);
    const bool is_near_limit = esi_limit_is_near(tally.total, esi_node_dedicated_thread_limit());
    for (size_t i = 0; i < tally.group_count && i < GROUPS_SHOWN; i++) {
        if (is_near_limit || tally.groups[i].count >= NOTE_FROM_THREADS)
            group_report(finding, &tally.groups[i], tally.total, is_near_limit);
    }
}
