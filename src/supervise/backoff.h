/* supervise/backoff.h - checks the backoff of a child against the restart intensity of its supervisor. */
#ifndef SUPERVISE_BACKOFF_H
#define SUPERVISE_BACKOFF_H

#include "supervise/supervisor.h"

/* Logs a warning if `s` would give up before the delays of `child` have grown enough. The supervisor
 * itself. */
void esi_sup_check_backoff(const struct esi_supervisor *s, const es_child_spec *child);

#endif
