/* upgrade/plan/self_reports.h - lets supervisors and listeners add themselves to the survey. */
#ifndef UPGRADE_PLAN_SELF_REPORTS_H
#define UPGRADE_PLAN_SELF_REPORTS_H

#include <stdbool.h>

/* Sets the hooks by which they report. */
void esi_self_reports_register(void);

#endif
