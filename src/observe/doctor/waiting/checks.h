/* observe/doctor/waiting/checks.h - the rules about waiting, one a file. waiting.c calls them.
 *
 * The samples of a rule start as all zero. They are taken after esi_outside_enter(). */
#ifndef OBSERVE_DOCTOR_WAITING_CHECKS_H
#define OBSERVE_DOCTOR_WAITING_CHECKS_H

#include "observe/doctor/waiting/report.h"
#include "port/blocking.h"

void esi_queues_report(struct esi_wait_report *report);
void esi_timeouts_report(struct esi_wait_report *report);
void esi_backlogs_report(struct esi_wait_report *report);
void esi_backoffs_report(struct esi_wait_report *report);
void esi_job_threads_report(struct esi_wait_report *report, enum esi_job_kind kind, int64_t queued_before);

enum { ESI_WRITERS_MAX = 64, ESI_ACCEPT_QUEUES_MAX = 16, ESI_RUNNERS_MAX = 256, ESI_LOGGERS_MAX = 32 };

/* The descriptors that have been full since the start, and the accept queues that have not shrunk. */
struct esi_peer_samples {
    size_t count;
    struct esi_stalled_write {
        uint64_t writer;
        uint32_t edges;
        int fd, unsent_bytes;
        bool has_deadline, is_of_listener;
    } writes[ESI_WRITERS_MAX];
    size_t queue_count;
    struct esi_accept_queue {
        int fd;
        int64_t before, queued, limit; /* `before` 0: it has shrunk */
    } queues[ESI_ACCEPT_QUEUES_MAX];
};
void esi_peers_sample(struct esi_peer_samples *samples, int step);
void esi_peers_report(struct esi_wait_report *report, const struct esi_peer_samples *samples);
void esi_peers_report_unaccepted(struct esi_wait_report *report, const struct esi_peer_samples *samples);

/* Does the process wait in es_accept()? */
bool esi_peers_is_accepting(uint64_t id);

struct esi_overload_samples {
    bool has_kept_up; /* at some step */
    size_t count;     /* of all that were seen running; `runners` is a ring */
    struct esi_runner {
        uint64_t id;
        const void *function;
    } runners[ESI_RUNNERS_MAX];
};
void esi_overload_sample(struct esi_overload_samples *samples);
void esi_overload_report(struct esi_wait_report *report, struct esi_overload_samples *samples);

struct esi_error_samples {
    int64_t next_event, errors;
    int intervals;
    struct esi_logger {
        uint64_t id;
        int64_t errors;
        char text[200]; /* of its last one */
    } loggers[ESI_LOGGERS_MAX];
};
void esi_errors_sample(struct esi_error_samples *samples, int step);
void esi_errors_report(struct esi_wait_report *report, const struct esi_error_samples *samples);

#endif
