/* upgrade/plan/reports.h - builds the reports of a survey, and submits them. Any process, unless noted. A process may be
 * killed at any point, so it owns a report until it submits that. */
#ifndef UPGRADE_PLAN_REPORTS_H
#define UPGRADE_PLAN_REPORTS_H

#include "upgrade/plan/survey.h"

/* Accepts reports from now on. The release handler. */
void esi_spec_reports_open(void);

/* Fills a model for the calling process, with the values of the two specifications. */
void esi_spec_report_init(struct esi_spec_report *report, const char *name,
                          const struct esi_spec_field *fields, const void *before, const void *after);

/* Returns the value of a field that exists. */
uint64_t *esi_spec_report_value(struct esi_spec_report *report, int side, const char *field);

/* Returns a copy of `model`, which the caller owns until esi_spec_report_submit(). NULL: no memory. */
struct esi_spec_report *esi_spec_report_new(const struct esi_spec_report *model, int64_t child_capacity);

/* Stores zeroed memory in `*slot`, a pointer in a report, before a kill can arrive. False: no memory. */
bool esi_spec_report_allocate(void *slot, size_t size);

/* Takes `report`. A process may prepare several times, and its last report counts. ES_ENOMEM: `report` is NULL, or is
 * not complete. */
es_err esi_spec_report_submit(struct esi_spec_report *report, bool is_complete);

/* Submits a copy of a report without children. ES_ENOMEM. */
es_err esi_spec_report_submit_copy(const struct esi_spec_report *model);

/* False: no process of this specification can differ from the next version, so none has to be listed. */
bool esi_spec_change_may_matter(const struct esi_spec_change *change);

#endif
