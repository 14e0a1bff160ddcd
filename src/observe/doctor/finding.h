/* observe/doctor/finding.h - composes the findings of the query `doctor`, and writes them to its reply. */
#ifndef OBSERVE_DOCTOR_FINDING_H
#define OBSERVE_DOCTOR_FINDING_H

#include "deadlock/report_text.h"
#include "observe/doctor/expect.h"
#include "observe/query.h"
#include "observe/stack.h"

enum { ESI_CULPRITS_MAX = 10 };

struct esi_culprit {
    es_pid pid;
    char number[32]; /* "0.5.1", which a shell takes without quotes */
    char name[256];  /* registered, or else the label; or "" */
    char title[300]; /* name and pid */
    bool has_location;
    struct esi_source_frame location;
};

/* The finding that is being composed. The caller sets `query` and `skipped`; the rest is zero at first. */
struct esi_finding {
    struct esi_query *query;
    char text[4096];
    struct esi_culprit culprits[ESI_CULPRITS_MAX];
    size_t culprit_count;
    const char *kind;
    bool is_note;
    int64_t waiters;
    uint64_t skipped, examined; /* sets of kinds.h */
    int counts[2][64];          /* by `is_note` and kind */
    int64_t omitted;
    struct esi_note *notes; /* wait for esi_findings_close() */
};

/* Has the command left the rule out? */
bool esi_finding_is_skipped(const struct esi_finding *finding, const char *kind);

/* Records that these rules have been applied, unless they are skipped. Spaces stand between the kinds. */
void esi_finding_examine(struct esi_finding *finding, const char *kinds);

/* Begins a finding. False: the kind is skipped; or there are enough of it, and this one counts as omitted. The
 * caller has asked esi_doctor_is_expected(). */
bool esi_finding_begin(struct esi_finding *finding, const char *kind);

/* The same for a note, which is only suspect and leaves the status 0. It goes on as a finding does. */
bool esi_finding_begin_note(struct esi_finding *finding, const char *kind);

/* Adds a process, of which there are at most ESI_CULPRITS_MAX. `location` may be NULL. */
const struct esi_culprit *esi_finding_add(struct esi_finding *finding, const struct esi_identity *process,
                                          const struct esi_source_frame *location);

/* The same for a living process, with the line at which it runs or waits now. */
const struct esi_culprit *esi_finding_add_living(struct esi_finding *finding, uint64_t id);

void esi_finding_print(struct esi_finding *finding, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends " at FILE:LINE (FUNCTION)", or as much as is known. */
void esi_finding_print_location(struct esi_finding *finding, const struct esi_culprit *culprit);

/* Sets `waiters`, and appends " N processes wait for it." unless there is none. */
void esi_finding_print_waiters(struct esi_finding *finding, int64_t waiters);

/* Writes the finding, which stands for `count` equal ones. Its hint is `advice` and the command
 * "engset SUBCOMMAND NODE ARGUMENTS". */
void esi_finding_end(struct esi_finding *finding, size_t count, const char *advice, const char *subcommand,
                     const char *arguments);

/* Ends the list `findings`, and writes `omitted`, `notes`, `examined` and `skipped`. */
void esi_findings_close(struct esi_finding *finding);

#endif
