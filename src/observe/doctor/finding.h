/* observe/doctor/finding.h - composes the findings of the query `doctor`, and writes them to its reply. */
#ifndef OBSERVE_DOCTOR_FINDING_H
#define OBSERVE_DOCTOR_FINDING_H

#include "deadlock/report_text.h"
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

/* The finding that is being composed. The caller sets `query`; the rest is zero at first. */
struct esi_finding {
    struct esi_query *query;
    char text[4096];
    struct esi_culprit culprits[ESI_CULPRITS_MAX];
    size_t culprit_count;
    const char *kind;
    int count_of_kind;
    int64_t omitted;
};

/* Begins a finding. False: there are enough of that kind, and this one counts as omitted. */
bool esi_finding_begin(struct esi_finding *finding, const char *kind);

/* Adds a process, of which there are at most ESI_CULPRITS_MAX. `location` may be NULL. */
const struct esi_culprit *esi_finding_add(struct esi_finding *finding, const struct esi_identity *process,
                                          const struct esi_source_frame *location);

/* The same for a living process, with the line at which it runs or waits now. */
const struct esi_culprit *esi_finding_add_living(struct esi_finding *finding, uint64_t id);

void esi_finding_print(struct esi_finding *finding, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Appends " at FILE:LINE (FUNCTION)", or as much as is known. */
void esi_finding_print_location(struct esi_finding *finding, const struct esi_culprit *culprit);

/* Writes the finding, which stands for `count` equal ones. Its hint is `advice` and the command
 * "engset SUBCOMMAND NODE ARGUMENTS". */
void esi_finding_end(struct esi_finding *finding, size_t count, const char *advice, const char *subcommand,
                     const char *arguments);

#endif
