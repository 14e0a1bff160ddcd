/* supervise/repeats.h - counts the failures of a child that keeps failing for the same reason, so that a
 * folded log (base/log.h) need not show each of them.
 *
 * A *series* consists of the consecutive failures of one child with equal exit reasons and causes. Its first
 * failures are logged in full. The others are *folded*: a line gives their number every five minutes, and
 * when the series ends. It ends when the child fails differently, has run for a minute, or has been down for
 * five minutes without failing, and when the supervisor exits.
 *
 * All functions run on behalf of the supervisor. Those that may log run in the runtime. */
#ifndef SUPERVISE_REPEATS_H
#define SUPERVISE_REPEATS_H

#include "supervise/child_list.h"

enum { ESI_REPEATS_CHECK_MS = 30000, ESI_FAILURE_SUBJECT_BYTES = 192, ESI_FAILURE_REASON_BYTES = 160 };

struct esi_repeats {
    struct esi_list series;
    int series_count;
};

struct esi_failure {
    int64_t child_number;
    uint64_t reason_digest;
    uint64_t cause;                          /* of its crash report: proc/fault/decide.h. 0: it has none */
    char subject[ESI_FAILURE_SUBJECT_BYTES]; /* "supervisor root: child sensor" */
    char reason[ESI_FAILURE_REASON_BYTES];
};

void esi_repeats_init(struct esi_repeats *repeats);

/* Ends all series. `repeats` is then as new. */
void esi_repeats_fini(struct esi_repeats *repeats);

/* Adds a failure to its series. True: it is folded. Without memory, or past 1,024 series, it is not. */
bool esi_repeats_add(struct esi_repeats *repeats, const struct esi_failure *failure, int64_t now_ns);

/* Notes that `child` has been started. */
void esi_repeats_note_start(struct esi_repeats *repeats, const struct esi_child *child, int64_t now_ns);

/* Logs the counts that are due, and ends the series that are over. Call it before each esi_repeats_add().
 * True: a series is being folded, so call it again in ESI_REPEATS_CHECK_MS. */
bool esi_repeats_check(struct esi_repeats *repeats, const struct esi_child_list *children, int64_t now_ns);

#endif
