/* proc/schedule/spread.h - the watchdog wakes schedulers for processes that wait: a holder cannot see its backlog
 * while it computes.
 *
 * A scheduler decides by its past (placement.h). So a burst of long jobs after plain messages would stay on one core.
 * Where processes wait beside an idle core, the watchdog therefore checks again ESI_WAKE_NS after its tick. A holder
 * that has not done one reduction in that time starves its queue, and steal.h spreads that.
 *
 * Only the watchdog calls these functions. */
#ifndef PROC_SCHEDULE_SPREAD_H
#define PROC_SCHEDULE_SPREAD_H

#include <stdbool.h>

/* Asks all schedulers to read the clock, and notes which of them starve. Returns whether a process waits. */
bool esi_spread_at_tick(void);

bool esi_spread_wants_second_check(void);

/* `has_waited`: ESI_WAKE_NS have passed since the tick. */
void esi_spread_check_again(bool has_waited);

#endif
