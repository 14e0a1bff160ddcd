/* dedicated_threads.c - groups the dedicated threads by reason and by the function of their process.
 * docs/operations/doctor.md states this part of the rule `limit` for users. */
#include "observe/doctor/dedicated_threads.h"

#include <stdlib.h>
#include "inspect/running.h"
#include "backtrace/symbol_name.h"
#include "observe/doctor/diagnose.h"
#include "observe/query/thread_cause.h"
#include "proc/node/status.h"

enum { GROUPS_MAX = 64, GROUPS_SHOWN = 8, NOTE_FROM_THREADS = 10 };

struct group {
    const struct esi_thread_cause *cause;
    uintptr_t function;
    uint64_t example; /* a process */
    int count;
};

struct tally {
    struct group groups[GROUPS_MAX];
    size_t group_count;
    int total;
};

static void tally_add(const struct esi_dedication *thread, void *context)
{
    struct tally *tally = context;
    const struct esi_thread_cause *cause = esi_thread_cause_of(thread->reasons);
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
        esi_finding_print(finding,
                          " Past that limit (ES_DEDICATED_THREADS) such processes wait, or share threads.");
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
