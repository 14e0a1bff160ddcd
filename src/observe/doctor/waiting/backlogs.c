/* backlogs.c - measures how long a message waits in a mailbox that stays long.
 *
 * No process counts the messages that it takes. So this follows one message on its way to the front. A later
 * message may get the same address, but then the position jumps back in one of the probes. Their pauses
 * differ, or a periodic reader could have that address at nearly the same position each time. */
#include <inttypes.h>
#include <stdlib.h>
#include <sys/param.h>
#include "inspect/process.h"
#include "observe/doctor/waiting/checks.h"
#include "platform/clock.h"

enum { BACKLOGS_MAX = 8, POSITION_MAX = 32768, PROBES = 8, FIRST_PAUSE_MS = 5, PAUSE_STEP_MS = 13 };

struct backlog {
    const struct esi_suspect *suspect;
    const struct esi_message **messages; /* POSITION_MAX, for a probe */
    const struct esi_message *marker;    /* only compared */
    size_t first_position, position;     /* from 1; 0: the process has taken it */
    int64_t first_ns, last_ns;
};

static void backlog_probe(const struct esi_held *held, void *context)
{
    struct backlog *backlog = context;
    size_t position = esi_held_messages(held, backlog->messages, backlog->position);
    backlog->last_ns = es_now_ns();
    if (!backlog->marker && position) {
        backlog->marker = backlog->messages[position - 1];
        backlog->first_position = position;
        backlog->first_ns = backlog->last_ns;
    }
    while (position && backlog->messages[position - 1] != backlog->marker)
        position--;
    backlog->position = position;
}

static void backlog_report(struct esi_wait_report *report, const struct backlog *backlog)
{
    const struct esi_suspect *suspect = backlog->suspect;
    if (!backlog->marker || (!backlog->position && backlog->first_position < POSITION_MAX))
        return;
    const int64_t messages = suspect->messages.samples[ESI_SAMPLES - 1];
    const int64_t taken = (int64_t)MAX(backlog->first_position - backlog->position, 1);
    const int64_t delay_ms =
        messages * ((backlog->last_ns - backlog->first_ns) / (int64_t)ESI_NS_PER_MS) / taken;
    const uint64_t end = esi_edges_end(&report->graph, suspect->id);
    const uint64_t culprit = end && !(end & ESI_KEY_RESOURCE) ? end : suspect->id;
    if (!esi_wait_report_begin(report, "backlog",
                               esi_decide_backlog(&suspect->messages, report->sampling->span_ms, delay_ms),
                               culprit))
        return;
    if (culprit != suspect->id) {
        esi_wait_report_name(report, culprit);
        esi_finding_print(report->finding, " is too slow for its caller. ");
    }
    esi_wait_report_name(report, suspect->id);
    esi_finding_print(report->finding,
                      " has a backlog of %" PRId64 " messages. A new one waits for about %.1f s.", messages,
                      (double)delay_ms / 1000);
    esi_finding_print_waiters(report->finding, esi_wait_report_waiters(report, culprit));
    esi_finding_end(report->finding, 1,
                    "Spread the work, drop old requests, or slow the senders down with .message_limit and "
                    "es_send_wait().",
                    "inspect", report->finding->culprits->number);
}

/* The rule `mailbox` names a reader that falls behind. This names the server in whose calls it spends its time. */
static void backlog_report_server(struct esi_wait_report *report, const struct esi_suspect *reader)
{
    const struct esi_wait_edge *call = esi_edges_find(&report->graph, reader->id);
    if (reader->diagnosis != ESI_DIAGNOSIS_MAILBOX_GROWS || !reader->has_read || !esi_edge_calls_again(call))
        return;
    if (!call->end || (call->end & ESI_KEY_RESOURCE) ||
        !esi_wait_report_begin(report, "backlog", ESI_TROUBLED, call->end))
        return;
    esi_wait_report_name(report, call->end);
    esi_finding_print(report->finding, " is too slow for its caller ");
    esi_wait_report_name(report, reader->id);
    esi_finding_print(report->finding, ", whose mailbox grows.");
    esi_finding_end(report->finding, 1, "Make it faster, or let one call do the work of several messages.",
                    "inspect", report->finding->culprits->number);
}

static bool backlog_is_candidate(const struct esi_wait_report *report, const struct esi_suspect *suspect)
{
    return !suspect->diagnosis && esi_backlog_persists(suspect) &&
           !esi_wait_report_has_named(report, esi_edges_end(&report->graph, suspect->id)) &&
           !esi_doctor_is_expected(suspect->id, "backlog") && !esi_doctor_is_expected(suspect->id, "mailbox");
}

void esi_backlogs_report(struct esi_wait_report *report)
{
    struct backlog backlogs[BACKLOGS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < report->sampling->suspect_count; i++)
        backlog_report_server(report, &report->sampling->suspects[i]);
    for (size_t i = 0; i < report->sampling->suspect_count && count < BACKLOGS_MAX; i++)
        if (backlog_is_candidate(report, &report->sampling->suspects[i]))
            backlogs[count++] =
                (struct backlog){.suspect = &report->sampling->suspects[i], .position = POSITION_MAX};
    if (!count || esi_finding_is_skipped(report->finding, "backlog"))
        return;
    const struct esi_message **messages = malloc(POSITION_MAX * sizeof(struct esi_message *));
    if (!messages) {
        esi_query_fail(report->finding->query, "the node has no memory for the samples");
        return;
    }
    for (int probe = 0; probe < PROBES; probe++) {
        if (!esi_query_sleep(report->finding->query, FIRST_PAUSE_MS + probe * PAUSE_STEP_MS))
            break;
        for (struct backlog *backlog = backlogs; backlog < backlogs + count; backlog++) {
            backlog->messages = messages;
            if (backlog->position &&
                !esi_process_hold((es_pid){.id = backlog->suspect->id}, backlog_probe, backlog))
                *backlog = (struct backlog){0};
        }
    }
    free(messages);
    for (size_t i = 0; i < count; i++)
        backlog_report(report, &backlogs[i]);
}
