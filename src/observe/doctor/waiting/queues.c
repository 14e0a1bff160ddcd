/* queues.c - groups the waits by what they wait for, and reports the end of each chain that is too slow. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include "base/assert.h"
#include "inspect/process.h"
#include "observe/doctor/waiting/call_state.h"
#include "observe/doctor/waiting/checks.h"
#include "observe/doctor/waiting/read_waits.h"

enum { QUEUES_MAX = 64, CHAIN_SHOWN_MAX = 5, UNREAD_MIN = 3 };

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

struct queue {
    uint64_t key, end;
    const struct esi_wait_edge *oldest; /* NULL: a pool at which nobody waits */
    const struct esi_wait_edge *newest; /* of the slow waits */
    struct esi_queue_facts facts;
    struct esi_queue_verdict verdict;
};

struct queues {
    size_t count;
    struct queue all[QUEUES_MAX];
};

static const struct {
    const char *kind, *text, *advice;
} causes[] = {
    [ESI_CAUSE_INIT] = {"init", "delays a process's start",
                        "A supervisor does nothing else while a child is in its init. Give that wait a "
                        "timeout, or move it to the callback .continued."},
    [ESI_CAUSE_POOL] = {"pool", "holds a worker of an exhausted pool",
                        "Look for es_pool_take() without es_pool_give(). If the workers are only slow, raise "
                        "the pool's .size or .most."},
    [ESI_CAUSE_STUCK] = {"no_reply", "serves no requests",
                         "Give its wait a timeout, or let another process do the long work."},
    [ESI_CAUSE_FULL] = {"no_reply", "takes nothing from a full channel or mailbox",
                        "Let it receive, or close a channel that it no longer reads. A sender that runs "
                        "ahead by design calls es_doctor_expect(\"no_reply\")."},
    [ESI_CAUSE_SLOW] =
        {"bottleneck", "is a bottleneck",
         "It serves one at a time. Make that faster, spread the work over a pool, or reject some of it."},
    [ESI_CAUSE_DROPPED] = {"no_reply", "has dropped a call without a reply",
                           "Look for a path that neither replies nor keeps `from` with es_keep()."},
    [ESI_CAUSE_DEFERRED] = {"no_reply", "keeps calls without a timeout, and has replied to none",
                            "If these are long polls, let it call es_doctor_expect(\"no_reply\")."},
};

/* ---- grouping ---- */

/* A pool has a queue also while it only refuses. */
static uint64_t edge_queue(const struct esi_wait_edge *edge)
{
    return edge->kind == ESI_EDGE_POOL ? edge->from : edge->to;
}

static int edge_compare_queues(const void *left, const void *right)
{
    const struct esi_wait_edge *const *a = left, *const *b = right;
    return COMPARE(edge_queue(*a), edge_queue(*b));
}

static void queue_add(struct queue *queue, const struct esi_wait_edge *edge,
                      const struct esi_wait_edges *before)
{
    struct esi_queue_facts *facts = &queue->facts;
    if (edge->kind == ESI_EDGE_POOL) {
        const struct esi_wait_edge *earlier = esi_edges_find(before, edge->from);
        facts->is_pool = true;
        facts->is_stalled = edge->is_old;
        if (earlier && earlier->kind == ESI_EDGE_POOL)
            facts->pool_failures = edge->pool_failures - earlier->pool_failures;
        return;
    }
    facts->waiters++;
    /* queues_count_before() counts each earlier waiter as departed. One that still waits has not departed. */
    if (edge->is_old)
        facts->departed--;
    if (edge->age_ms >= ESI_SLOW_WAIT_MS && (!queue->newest || edge->age_ms < queue->newest->age_ms))
        queue->newest = edge;
    if (queue->oldest && edge->age_ms <= facts->longest_ms)
        return;
    queue->oldest = edge;
    facts->longest_ms = edge->age_ms;
    facts->has_deadline = edge->has_deadline;
    facts->is_back_pressure = edge->kind == ESI_EDGE_SPACE;
    facts->is_start = edge->kind == ESI_EDGE_START;
}

/* Long polls leave the mailbox empty, so they do not displace a queue of unread calls. */
static int64_t queue_weight(const struct queue *queue)
{
    es_info info;
    const bool is_urgent = queue->facts.is_start || queue->facts.is_pool || (queue->key & ESI_KEY_RESOURCE) ||
                           (es_process_info((es_pid){.id = queue->key}, &info) && info.messages > 0);
    return queue->facts.waiters + (is_urgent ? INT32_MAX : 0);
}

/* Keeps the heaviest queues, in falling order. */
static void queues_offer(struct queues *queues, int64_t weights[QUEUES_MAX], const struct queue *queue)
{
    const int64_t weight = queue_weight(queue);
    if (queues->count == QUEUES_MAX && weight <= weights[QUEUES_MAX - 1])
        return;
    queues->count = MIN(queues->count + 1, QUEUES_MAX);
    size_t i = queues->count - 1;
    for (; i > 0 && weights[i - 1] < weight; i--) {
        weights[i] = weights[i - 1];
        queues->all[i] = queues->all[i - 1];
    }
    weights[i] = weight;
    queues->all[i] = *queue;
    if (i + 1 < queues->count)
        esi_assert(weights[i] >= weights[i + 1]);
}

static void queues_count_before(struct queues *queues, const struct esi_wait_edges *before)
{
    for (size_t i = 0; i < before->count; i++) {
        for (struct queue *queue = queues->all; queue < queues->all + queues->count; queue++) {
            if (queue->key == before->edges[i].to && esi_edge_is_waiter(&before->edges[i])) {
                queue->facts.waiters_before++;
                queue->facts.departed++;
            }
        }
    }
}

/* False: no memory. */
static bool queues_collect(struct queues *queues, const struct esi_wait_report *report)
{
    const struct esi_wait_edges *graph = &report->graph;
    const struct esi_wait_edge **sorted = malloc((graph->count + 1) * sizeof(struct esi_wait_edge *));
    int64_t weights[QUEUES_MAX] = {0};
    size_t count = 0;
    if (!sorted)
        return false;
    for (size_t i = 0; i < graph->count; i++)
        if (graph->edges[i].kind != ESI_EDGE_OTHER)
            sorted[count++] = &graph->edges[i];
    qsort(sorted, count, sizeof(struct esi_wait_edge *), edge_compare_queues);
    for (size_t i = 0; i < count;) {
        struct queue queue = {.key = edge_queue(sorted[i])};
        for (; i < count && edge_queue(sorted[i]) == queue.key; i++)
            queue_add(&queue, sorted[i], &report->before);
        queue.end = esi_edges_end(graph, queue.key);
        /* The rule `deadlock` has the cycles, except that of users who wait for a second worker. */
        if (!queue.end && queue.facts.is_pool)
            queue.end = esi_edges_find(graph, queue.key)->to;
        if (queue.end && (queue.newest || queue.facts.pool_failures))
            queues_offer(queues, weights, &queue);
    }
    free(sorted);
    queues_count_before(queues, &report->before);
    return true;
}

/* ---- deciding ---- */

static enum esi_call_state queue_call_state(const struct queue *queue, int64_t deadline_ns)
{
    es_info info;
    /* In a queue that moves, any one call may have had its reply by now. */
    if (queue->facts.departed > 0 && esi_inspect_info((es_pid){.id = queue->key}, &info) &&
        info.messages >= MAX(UNREAD_MIN, queue->facts.waiters * 3 / 4))
        return ESI_CALL_UNREAD;
    if (queue->newest != queue->oldest && esi_call_state_read(queue->newest, 0) == ESI_CALL_UNREAD)
        return ESI_CALL_UNREAD;
    return esi_call_state_read(queue->oldest, deadline_ns);
}

/* Workers that take turns in es_accept() under a mutex are idle. */
static bool queue_is_of_acceptors(const struct queue *queue)
{
    es_info holder, waiter;
    if (!queue->oldest || queue->oldest->kind != ESI_EDGE_MUTEX || (queue->end & ESI_KEY_RESOURCE))
        return false;
    if (!esi_inspect_info((es_pid){.id = queue->end}, &holder) ||
        !esi_inspect_info((es_pid){.id = queue->oldest->from}, &waiter))
        return false;
    return holder.function == waiter.function && esi_peers_is_accepting(queue->end);
}

/* Returns the end for a queue that does not move. A server that answers each call of a long job is not at fault. */
static uint64_t queue_stuck_end(const struct queue *queue, const struct esi_wait_edges *graph)
{
    es_info end;
    if ((queue->end & ESI_KEY_RESOURCE) || !esi_inspect_info((es_pid){.id = queue->end}, &end) ||
        end.messages > 0)
        return queue->end;
    for (uint64_t key = queue->key; key != queue->end;) {
        const struct esi_wait_edge *edge = esi_edges_find(graph, key);
        if (esi_edge_calls_again(edge) && edge->age_ms < ESI_SLOW_WAIT_MS)
            return key;
        key = edge->to;
    }
    return queue->end;
}

static void queue_decide(struct queue *queue, const struct esi_wait_report *report)
{
    struct esi_queue_facts *facts = &queue->facts;
    if (!facts->is_pool && queue->oldest->kind == ESI_EDGE_CALL) {
        const struct esi_suspect *server = esi_wait_report_suspect(report, queue->key);
        facts->is_stalled =
            server && !server->has_read && server->messages.baseline > 0 && facts->has_deadline;
        facts->state = queue_call_state(queue, report->deadline_ns);
    }
    /* What such a server waits for now has nothing to do with those calls. */
    if (facts->state >= ESI_CALL_DEFERRED)
        queue->end = queue->key;
    if (!(queue->end & ESI_KEY_RESOURCE)) {
        facts->end_asleep_ms = esi_asleep_ms(queue->end);
        facts->expects_long_job =
            esi_doctor_is_expected(queue->end, "spinning") || esi_doctor_is_expected(queue->end, "blocked");
    }
    queue->verdict = esi_decide_queue(facts);
    if (queue->verdict.cause != ESI_CAUSE_STUCK)
        return;
    if (queue_is_of_acceptors(queue))
        queue->verdict.severity = ESI_HEALTHY;
    queue->end = queue_stuck_end(queue, &report->graph);
}

static int queue_compare(const void *left, const void *right)
{
    const struct queue *a = left, *b = right;
    if (a->verdict.severity != b->verdict.severity)
        return COMPARE(b->verdict.severity, a->verdict.severity);
    if (a->verdict.cause != b->verdict.cause)
        return COMPARE(a->verdict.cause, b->verdict.cause);
    if (a->facts.waiters != b->facts.waiters)
        return COMPARE(b->facts.waiters, a->facts.waiters);
    return COMPARE(b->facts.longest_ms, a->facts.longest_ms);
}

/* ---- reporting ---- */

static void queue_print_chain(struct esi_wait_report *report, const struct queue *queue)
{
    uint64_t key = queue->key;
    esi_finding_print(report->finding, " The chain: ");
    if (queue->oldest) {
        esi_wait_report_name(report, queue->oldest->from);
        esi_finding_print(report->finding, " -> ");
    }
    for (int shown = 0; key != queue->end && shown < CHAIN_SHOWN_MAX; shown++) {
        const struct esi_wait_edge *edge = esi_edges_find(&report->graph, key);
        if (edge->kind == ESI_EDGE_POOL)
            esi_finding_print(report->finding, "the pool %s",
                              esi_finding_add_living(report->finding, key)->title);
        else if (key & ESI_KEY_RESOURCE)
            esi_finding_print(report->finding, shown ? "a mutex or a branch" : "a mutex");
        else
            esi_wait_report_name(report, key);
        esi_finding_print(report->finding, " -> ");
        key = edge->to;
    }
    esi_finding_print(report->finding, "%s%s.", key == queue->end ? "" : "... -> ",
                      report->finding->culprits->title);
}

/* The mailboxes on the way to a culprit fill because of it. */
static void victims_clear(struct esi_wait_report *report, uint64_t culprit)
{
    for (size_t i = 0; i < report->sampling->suspect_count; i++) {
        struct esi_suspect *suspect = &report->sampling->suspects[i];
        const bool fills = suspect->diagnosis == ESI_DIAGNOSIS_MAILBOX_GROWS ||
                           suspect->diagnosis == ESI_DIAGNOSIS_MAILBOX_UNREAD;
        if (fills && suspect->id != culprit && esi_edges_end(&report->graph, suspect->id) == culprit)
            suspect->diagnosis = ESI_DIAGNOSIS_NONE;
    }
}

static void queue_report(struct esi_wait_report *report, const struct queue *queue)
{
    struct esi_finding *finding = report->finding;
    const char *kind = causes[queue->verdict.cause].kind;
    /* A branch is not known while it runs, nor is a thread that holds a mutex. */
    const bool is_known = !(queue->end & ESI_KEY_RESOURCE);
    const uint64_t waiter = queue->oldest ? queue->oldest->from : queue->key;
    const int64_t all_waiters = esi_wait_report_waiters(report, queue->end);
    const int64_t waiters = MAX(all_waiters, queue->facts.waiters);
    struct esi_suspect *suspect = esi_wait_report_suspect(report, queue->end);
    if (suspect && esi_diagnosis_holds_thread(suspect->diagnosis)) {
        suspect->waiters = waiters;
        return;
    }
    if (esi_doctor_is_expected(waiter, kind) || esi_doctor_is_expected(queue->key, kind) ||
        !esi_wait_report_begin(report, kind, queue->verdict.severity, is_known ? queue->end : waiter))
        return;
    esi_wait_report_name(report, is_known ? queue->end : waiter);
    esi_finding_print(finding, "%s %s.",
                      is_known ? "" : " waits for a mutex or a branch whose process runs, and",
                      causes[queue->verdict.cause].text);
    esi_finding_print_waiters(finding, waiters);
    if (queue->oldest)
        esi_finding_print(finding, " The longest wait is %.1f s.", (double)queue->facts.longest_ms / 1000);
    if (queue->facts.pool_failures)
        esi_finding_print(finding, " Requests that got no worker: %" PRId64 ".", queue->facts.pool_failures);
    if (is_known)
        queue_print_chain(report, queue);
    esi_finding_end(finding, 1, causes[queue->verdict.cause].advice, "inspect", finding->culprits->number);
    if (queue->verdict.severity == ESI_TROUBLED)
        victims_clear(report, queue->end);
}

void esi_queues_report(struct esi_wait_report *report)
{
    struct queues queues = {0};
    if (!queues_collect(&queues, report)) {
        esi_query_fail(report->finding->query, "the node has no memory for the list of waits");
        return;
    }
    for (size_t i = 0; i < queues.count; i++)
        queue_decide(&queues.all[i], report);
    qsort(queues.all, queues.count, sizeof *queues.all, queue_compare);
    for (size_t i = 0; i < queues.count && queues.all[i].verdict.severity != ESI_HEALTHY; i++) {
        size_t first = 0;
        while (queues.all[first].end != queues.all[i].end)
            first++;
        if (first == i)
            queue_report(report, &queues.all[i]);
    }
}
