/* errors.c - counts the errors in the history of the log, by the processes that have logged them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include "base/character.h"
#include "observe/doctor/waiting/checks.h"
#include "observe/query/log_history.h"

enum { EVENTS_READ_MAX = 256 };

/* Returns the logger with that id, or else the first of those with the fewest errors. */
static struct esi_logger *loggers_find(struct esi_logger loggers[static ESI_LOGGERS_MAX], uint64_t id)
{
    struct esi_logger *rarest = loggers;
    for (struct esi_logger *logger = loggers; logger < loggers + ESI_LOGGERS_MAX; logger++) {
        if (logger->id == id)
            return logger;
        if (logger->errors < rarest->errors)
            rarest = logger;
    }
    return rarest;
}

/* Replaces the rarest logger if `id` is new, so a frequent one stays: Metwally's Space-Saving. */
static void errors_count(struct esi_error_samples *samples, uint64_t id, const char *text)
{
    struct esi_logger *logger = loggers_find(samples->loggers, id);
    logger->id = id;
    logger->errors++;
    const int length = snprintf(logger->text, sizeof logger->text, "%s", text);
    esi_character_trim(logger->text, sizeof logger->text, length);
}

void esi_errors_sample(struct esi_error_samples *samples, int step)
{
    int64_t oldest, read = 0, errors = 0;
    const int64_t next = esi_log_history_span(&oldest);
    const int64_t events = step > 0 ? next - samples->next_event : 0;
    samples->next_event = next;
    for (int64_t number = next - MIN(events, EVENTS_READ_MAX); number < next; number++) {
        struct esi_kept_event event;
        if (!esi_log_history_read(number, &event))
            continue;
        read++;
        const uint64_t id = esi_query_parse_pid(event.pid).id;
        const bool is_report = strchr(event.text, '\n') != NULL; /* other rules have those */
        if (event.level > ESI_LOG_ERROR || is_report || esi_doctor_is_expected(id, "errors"))
            continue;
        errors++;
        errors_count(samples, id, event.text);
    }
    if (!errors)
        return;
    /* The events that were read stand for all. */
    samples->errors += errors * events / read;
    samples->intervals++;
}

void esi_errors_report(struct esi_wait_report *report, const struct esi_error_samples *samples)
{
    struct esi_finding *finding = report->finding;
    const struct esi_logger *busiest = samples->loggers;
    for (size_t i = 1; i < ESI_LOGGERS_MAX; i++)
        if (samples->loggers[i].errors > busiest->errors)
            busiest = &samples->loggers[i];
    if (!esi_wait_report_begin(report, "errors",
                               esi_decide_errors(samples->errors, samples->intervals, report->elapsed_ms), 0))
        return;
    if (busiest->id)
        esi_wait_report_name(report, busiest->id);
    else
        esi_finding_print(finding, "A thread outside the runtime");
    esi_finding_print(finding, " logs errors, and the node has about %" PRId64 " a second. Its last one: %s",
                      samples->errors * 1000 / MAX(report->elapsed_ms, 1), busiest->text);
    esi_finding_end(finding, 1, "Remove their cause, and pause before a retry.", "log", "--level error");
}
