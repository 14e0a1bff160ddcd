/* link/step.h - work on any number of entries is done in steps. Between two steps no lock is held, and other
 * processes may run. */
#ifndef LINK_STEP_H
#define LINK_STEP_H

#include "proc/schedule/current.h"
#include "proc/schedule/schedule.h"

enum { ESI_STEP_ENTRIES = 64, ESI_REDUCTIONS_AN_ENTRY = 8 };

/* Charges a step to `self`, which may yield, and be killed meanwhile. Does nothing if `self` is NULL, or if
 * the caller acts on behalf of a process that is stranded or has no stack. In the runtime. */
static inline void esi_step_done(struct esi_process *self)
{
    if (self && esi_current_process() == self && self->fiber.stack)
        esi_charge(self, ESI_STEP_ENTRIES * ESI_REDUCTIONS_AN_ENTRY);
}

#endif
