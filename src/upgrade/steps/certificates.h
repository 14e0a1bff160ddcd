/* upgrade/steps/certificates.h - at a reload, listeners read the TLS files that were replaced in place.
 * Call from: the release handler. */
#ifndef UPGRADE_STEPS_CERTIFICATES_H
#define UPGRADE_STEPS_CERTIFICATES_H

#include "upgrade/plan/plan.h"

/* Adds an entry for each such listener; a dry run does nothing else. A certificate belongs to no version, so
 * no rollback undoes this. A failure is only a warning: the listener keeps serving its old certificate, and
 * the program may have dropped the privileges to read the files. */
void esi_certificates_renew(struct esi_upgrade_plan *plan);

#endif
