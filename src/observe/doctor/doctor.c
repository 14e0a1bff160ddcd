/* doctor.c - the query `doctor`: takes samples, has them diagnosed, and puts the result into sentences.
 *
 * The node keeps running while it is sampled, so a process that a rule names may have ended by the time of the
 * report. The order of doctor_report() is that of the findings: a cause stands before what piles up behind it.
 *
 * A new rule gets its kind in kinds.h, its thresholds in README.md, and its place by what
 * it reads:
 *   the samples of one process   a diagnosis in diagnose.c, and a row of `diagnoses`
 *   samples of its own           a set of rules (rules.h), in `rule_sets`
 *   the node at the end          a function that doctor_report() calls */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include "base/assert.h"
#include "observe/doctor/blocks_often.h"
#include "observe/doctor/crash_leaks.h"
#include "observe/doctor/crash_loops.h"
#include "observe/doctor/dedicated_threads.h"
#include "observe/doctor/expiring.h"
#include "observe/doctor/growth/growth.h"
#include "observe/doctor/held_thread.h"
#include "observe/doctor/kinds.h"
#include "observe/doctor/lock_waits.h"
#include "observe/doctor/node_limits.h"
#include "observe/doctor/notices.h"
#include "observe/doctor/pending_restart.h"
#include "observe/doctor/release_notes.h"
#include "observe/doctor/rules.h"
#include "observe/doctor/service_health.h"
#include "observe/doctor/stranded.h"
#include "observe/doctor/waiting/waiting.h"
#include "observe/queries.h"
#include "upgrade/release/notes.h"

enum {
    DURATION_DEFAULT_MS = 2000,
    DURATION_MIN_MS = 500,
    DURATION_MAX_MS = 600000,
    UNFOLDED_MAX = 3, /* more equal findings become one */
    LAST = ESI_SAMPLES - 1
};

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

/* ---- cycles ---- */

/* Equal for cycles of the same functions, wherever they begin. */
static uintptr_t cycle_key(const struct esi_cycle *cycle)
{
    uintptr_t sum = 0;
    for (uint32_t i = 0; i < cycle->shown; i++)
        sum += (uintptr_t)cycle->waits[i].function;
    return sum;
}

static int cycle_compare(const void *left, const void *right)
{
    const struct esi_cycle *const *a = left, *const *b = right;
    return COMPARE(cycle_key(*a), cycle_key(*b));
}

static void cycle_report(struct esi_finding *finding, const struct esi_cycle *cycle, size_t count)
{
    static const char *const verbs[] = {
        [ESI_WAIT_OTHER] = "waits for",
        [ESI_WAIT_CALL] = "calls",
        [ESI_WAIT_START] = "waits for the start of",
        [ESI_WAIT_MAILBOX] = "sends to the full mailbox of",
        [ESI_WAIT_SEND] = "sends to",
        [ESI_WAIT_RECEIVE] = "receives from",
        [ESI_WAIT_PAR] = "waits for its branch",
        [ESI_WAIT_BARRIER] = "waits in a barrier for",
        [ESI_WAIT_MUTEX] = "locks a mutex held by",
    };
    for (uint32_t i = 0; i < cycle->shown; i++)
        if (esi_doctor_is_expected(cycle->waits[i].process.id, "deadlock"))
            return;
    if (!esi_finding_begin(finding, "deadlock"))
        return;
    const uint32_t shown = MIN(cycle->shown, ESI_CULPRITS_MAX);
    for (uint32_t i = 0; i < shown; i++) {
        /* From the snapshot: a call may have timed out since. */
        struct esi_source_frame location = {.is_program = true};
        esi_symbol_find_outer(esi_wait_call_site(&cycle->waits[i]), &location.symbol);
        esi_finding_add(finding, &cycle->waits[i].process, &location);
    }
    if (cycle->length == 1)
        esi_finding_print(finding, "A process waits for itself.");
    else
        esi_finding_print(finding, "%" PRIu32 " processes wait for each other.", cycle->length);
    for (uint32_t i = 0; i < shown; i++) {
        const uint32_t next = i + 1 < cycle->length ? i + 1 : 0;
        esi_finding_print(finding, " %s %s %s", finding->culprits[i].title,
                          verbs[cycle->waits[i].awaited.kind],
                          next < shown ? finding->culprits[next].title : "the next one");
        esi_finding_print_location(finding, &finding->culprits[i]);
        esi_finding_print(finding, ".");
    }
    if (count > 1)
        esi_finding_print(finding, " There are at least %zu such cycles.", count);
    esi_finding_end(finding, count,
                    "Only a timeout or a kill ends a cycle. Let one side continue without waiting.",
                    "inspect", finding->culprits[0].number);
}

static void cycles_report(struct esi_finding *finding, struct esi_cycle **cycles, size_t count)
{
    qsort(cycles, count, sizeof(struct esi_cycle *), cycle_compare);
    for (size_t i = 0; i < count;) {
        size_t equal = 1;
        while (i + equal < count && cycle_key(cycles[i]) == cycle_key(cycles[i + equal]))
            equal++;
        if (equal <= UNFOLDED_MAX)
            equal = 1;
        cycle_report(finding, cycles[i], equal);
        i += equal;
    }
}

/* ---- processes ---- */

static const struct {
    const char *kind, *advice;
} diagnoses[] = {
    [ESI_DIAGNOSIS_BLOCKED] =
        {"blocked",
         "It holds a thread. Use Engset's sockets, files and mutexes, es_cooperate() or es_blocking()."},
    [ESI_DIAGNOSIS_SPINNING] =
        {"spinning", "Unless it is meant to compute for so long, look for a loop that never ends."},
    [ESI_DIAGNOSIS_MESSAGE_LIMIT] = {"limit", "At .message_limit, its .message_limit_policy applies."},
    [ESI_DIAGNOSIS_MAILBOX_GROWS] =
        {"mailbox", "Make it receive every message, or bound the mailbox with .message_limit."},
    [ESI_DIAGNOSIS_MAILBOX_UNREAD] = {"mailbox", "Look for messages that no es_case matches."},
    [ESI_DIAGNOSIS_MEMORY_LIMIT] = {"limit", "Above .memory_limit_bytes it is killed."},
    [ESI_DIAGNOSIS_MEMORY_GROWS] =
        {"memory",
         "Look for es_alloc() without es_free(), and for kept terms and replies without es_drop()."},
};

static void bytes_print(struct esi_finding *finding, const char *before, double bytes)
{
    static const char *const units[] = {"bytes", "KiB", "MiB", "GiB"};
    size_t unit = 0;
    for (; bytes >= 1024 && unit + 1 < sizeof units / sizeof *units; unit++)
        bytes /= 1024;
    esi_finding_print(finding, "%s%.*f %s", before, unit > 0 && bytes < 100, bytes, units[unit]);
}

static void suspect_print(struct esi_finding *finding, const struct esi_suspect *suspect, double span_s)
{
    const int64_t *messages = suspect->messages.samples, *memory = suspect->memory.samples;
    switch (suspect->diagnosis) {
    case ESI_DIAGNOSIS_BLOCKED:
        esi_finding_print(finding, " has been blocked %s for at least %.1f s",
                          suspect->system_call[0] ? suspect->system_call : "in the kernel", span_s);
        break;
    case ESI_DIAGNOSIS_SPINNING:
        esi_finding_print(finding, " spins: it has run for at least %.1f s without waiting", span_s);
        break;
    case ESI_DIAGNOSIS_MESSAGE_LIMIT:
        esi_finding_print(finding, " has %" PRId64 " messages in a mailbox for %" PRId64, messages[LAST],
                          suspect->messages.limit);
        break;
    case ESI_DIAGNOSIS_MAILBOX_GROWS:
        esi_finding_print(finding,
                          " %s: its mailbox has %" PRId64 " messages, %" PRId64 " more than %.1f s ago",
                          suspect->has_read ? "reads too slowly" : "leaves messages unread", messages[LAST],
                          messages[LAST] - messages[0], span_s);
        break;
    case ESI_DIAGNOSIS_MAILBOX_UNREAD:
        esi_finding_print(finding, " leaves messages unread: its mailbox has %" PRId64 " messages",
                          messages[LAST]);
        break;
    case ESI_DIAGNOSIS_MEMORY_LIMIT:
        bytes_print(finding, " holds ", (double)(memory[LAST] + suspect->table_bytes));
        bytes_print(finding, " of memory, and its limit is ", (double)suspect->memory.limit);
        break;
    case ESI_DIAGNOSIS_MEMORY_GROWS:
        bytes_print(finding, " may leak memory: it holds ", (double)memory[LAST]);
        bytes_print(finding, " and grows by ", (double)(memory[LAST] - memory[0]) / span_s);
        esi_finding_print(finding, " a second");
        break;
    case ESI_DIAGNOSIS_NONE:
        break;
    }
}

static void suspects_print_bound(struct esi_finding *finding, const struct esi_suspect *suspects,
                                 size_t count)
{
    size_t shown = 0;
    for (size_t i = 0; i < count && shown < UNFOLDED_MAX; i++)
        if (esi_finding_print_bound(finding, suspects[i].id))
            shown++;
}

/* Reports `count` equal suspects as one finding. */
static void suspect_report(struct esi_finding *finding, const struct esi_sampling *sampling,
                           const struct esi_suspect *first, size_t count)
{
    esi_assert(count > 0);
    esi_assert(first->diagnosis < sizeof diagnoses / sizeof *diagnoses);
    if (!first->diagnosis || !esi_finding_begin(finding, diagnoses[first->diagnosis].kind))
        return;
    for (size_t i = 0; i < MIN(count, ESI_CULPRITS_MAX); i++)
        esi_finding_add_living(finding, first[i].id);
    const struct esi_culprit *culprits = finding->culprits;
    esi_finding_print(finding, "%s", culprits->title);
    suspect_print(finding, first, (double)sampling->span_ms / 1000);
    esi_finding_print(finding, ". It is");
    esi_finding_print_location(finding, culprits);
    if (count > 1)
        esi_finding_print(finding, ". The same applies to %s%zu more with its function",
                          sampling->is_cut ? "at least " : "", count - 1);
    for (size_t i = 1; i < finding->culprit_count; i++)
        esi_finding_print(finding, "%s %s", i == 1 ? ":" : ",", culprits[i].title);
    esi_finding_print(finding, "%s.", count > finding->culprit_count ? " and others" : "");
    if (count == 1)
        esi_finding_print_waiters(finding, first->waiters);
    const char *advice = NULL;
    if (first->diagnosis == ESI_DIAGNOSIS_BLOCKED)
        advice = esi_finding_print_cause_of(finding, first->id);
    if (esi_diagnosis_holds_thread(first->diagnosis))
        suspects_print_bound(finding, first, count);
    esi_finding_end(finding, count, advice ? advice : diagnoses[first->diagnosis].advice, "inspect",
                    culprits->number);
}

/* Those for which other processes wait stand first. */
static int suspect_compare_groups(const struct esi_suspect *a, const struct esi_suspect *b)
{
    if ((a->waiters > 0) != (b->waiters > 0))
        return COMPARE(b->waiters, a->waiters);
    return a->diagnosis != b->diagnosis ? COMPARE(a->diagnosis, b->diagnosis)
                                        : COMPARE(a->function, b->function);
}

/* The largest of a group stands first. */
static int suspect_compare(const void *left, const void *right)
{
    const struct esi_suspect *a = left, *b = right;
    const int order = suspect_compare_groups(a, b);
    return order ? order : COMPARE(b->memory.samples[LAST], a->memory.samples[LAST]);
}

/* Reports either those that block or spin, or the others. */
static void suspects_report(struct esi_finding *finding, struct esi_sampling *sampling, bool hold_threads)
{
    struct esi_suspect *suspects = sampling->suspects;
    const size_t count = sampling->suspect_count;
    qsort(suspects, count, sizeof *suspects, suspect_compare);
    for (size_t i = 0; i < count;) {
        size_t equal = 1;
        while (i + equal < count && suspect_compare_groups(&suspects[i], &suspects[i + equal]) == 0)
            equal++;
        if (equal <= UNFOLDED_MAX)
            equal = 1;
        if (esi_diagnosis_holds_thread(suspects[i].diagnosis) == hold_threads)
            suspect_report(finding, sampling, &suspects[i], equal);
        i += equal;
    }
}

static void suspect_excuse(struct esi_suspect *suspect, const struct esi_finding *finding)
{
    for (unsigned i = ESI_DIAGNOSIS_NONE + 1; i < sizeof diagnoses / sizeof *diagnoses; i++)
        if (esi_finding_is_skipped(finding, diagnoses[i].kind) ||
            esi_doctor_is_expected(suspect->id, diagnoses[i].kind))
            suspect->excused |= 1u << i;
}

/* ---- the query ---- */

static const struct esi_rules *const rule_sets[] = {
    &esi_waiting_rules,
    &esi_growth_rules,
    NULL,
};
enum { RULE_SETS_MAX = sizeof rule_sets / sizeof(const struct esi_rules *) };

static bool rules_begin(void **states, const struct esi_finding *finding, int64_t duration_ms)
{
    for (size_t i = 0; rule_sets[i]; i++) {
        states[i] = rule_sets[i]->begin(finding, duration_ms);
        if (!states[i]) {
            esi_query_fail(finding->query, "the node has no memory for the samples");
            return false;
        }
    }
    return true;
}

static bool rules_step(void *context, int step, int64_t elapsed_ms)
{
    void **states = context;
    for (size_t i = 0; rule_sets[i]; i++)
        if (!rule_sets[i]->step(states[i], step, elapsed_ms))
            return false;
    return true;
}

/* Reads the argument `skip`: kinds with commas between them. False: the query has failed. */
static bool skipped_read(struct esi_query *query, uint64_t *skipped)
{
    for (const char *at = esi_query_text(query, "skip", ""); *at;) {
        const size_t length = strcspn(at, ",");
        const uint64_t kind = esi_doctor_kind_find(at, length);
        if (!kind) {
            esi_query_fail(query, "doctor has no rule `%.*s` in this node", (int)length, at);
            return false;
        }
        *skipped |= kind;
        at += length;
        if (*at == ',')
            at++;
    }
    return true;
}

static void doctor_report(struct esi_finding *finding, struct esi_sampling *sampling, void **states,
                          int64_t duration_ms)
{
    for (size_t i = 0; i < sampling->suspect_count; i++)
        suspect_excuse(&sampling->suspects[i], finding);
    esi_suspects_diagnose(sampling->suspects, sampling->suspect_count, sampling->processes_gained);
    esi_put_int(finding->query, "duration_ms", duration_ms);
    esi_put_int(finding->query, "processes", sampling->processes);
    esi_put_list(finding->query, "findings");
    cycles_report(finding, sampling->cycles, sampling->cycle_count);
    esi_doctor_report_lock_waits(finding, sampling);
    esi_doctor_report_notices(finding);
    for (size_t i = 0; rule_sets[i]; i++) {
        rule_sets[i]->report(states[i], finding, sampling);
        /* The finding about a process that blocks or spins says how many wait for it, so it cannot come
         * earlier. It must not come later: the next findings may be its effects. */
        if (rule_sets[i]->counts_waiters)
            suspects_report(finding, sampling, true);
    }
    suspects_report(finding, sampling, false);
    esi_doctor_report_blocks_often(finding, &sampling->blocked, duration_ms);
    esi_doctor_report_stranded(finding);
    esi_doctor_report_crash_loops(finding);
    esi_doctor_report_limits(finding);
    esi_doctor_report_dedicated_threads(finding);
    esi_doctor_report_services(finding);
    esi_doctor_report_certificates(finding);
    esi_doctor_report_pending_restarts(finding);
    esi_doctor_report_release_notes(finding);
    esi_doctor_report_crash_leaks(finding);
    esi_finding_examine(finding, ESI_KINDS_OF_DOCTOR);
    esi_findings_close(finding);
}

void esi_answer_doctor(struct esi_query *query)
{
    const int64_t duration_ms = esi_query_int(query, "duration_ms", DURATION_DEFAULT_MS);
    if (duration_ms < DURATION_MIN_MS || duration_ms > DURATION_MAX_MS) {
        esi_query_fail(query, "the duration must be from %d to %d ms", DURATION_MIN_MS, DURATION_MAX_MS);
        return;
    }
    struct esi_finding finding = {.query = query};
    if (!skipped_read(query, &finding.skipped))
        return;
    void *states[RULE_SETS_MAX] = {0};
    struct esi_sampling *sampling = NULL;
    esi_release_notes_renew(); /* the databases reply during the sampling */
    if (rules_begin(states, &finding, duration_ms))
        sampling = esi_sampling_new(query, duration_ms, rules_step, states);
    if (sampling) {
        doctor_report(&finding, sampling, states, duration_ms);
        esi_sampling_free(&sampling);
    }
    for (size_t i = 0; rule_sets[i] && states[i]; i++)
        rule_sets[i]->end(states[i]);
}
