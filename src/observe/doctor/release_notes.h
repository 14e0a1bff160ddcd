/* observe/doctor/release_notes.h - the findings `trial` and `release`: upgrade/release/notes.h. */
#ifndef OBSERVE_DOCTOR_RELEASE_NOTES_H
#define OBSERVE_DOCTOR_RELEASE_NOTES_H

#include "observe/doctor/finding.h"

void esi_doctor_report_release_notes(struct esi_finding *finding);

#endif
