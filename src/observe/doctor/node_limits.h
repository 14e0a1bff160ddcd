/* observe/doctor/node_limits.h - finds the limits of the node that are near. */
#ifndef OBSERVE_DOCTOR_NODE_LIMITS_H
#define OBSERVE_DOCTOR_NODE_LIMITS_H

#include "observe/doctor/finding.h"

void esi_doctor_report_limits(struct esi_finding *finding);

#endif
