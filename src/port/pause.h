/* port/pause.h - what a listener does when the OS process has no descriptors left. */
#ifndef PORT_PAUSE_H
#define PORT_PAUSE_H

#include "port/descriptor.h"

/* Keeps one spare descriptor for esi_spare_turn_away() while there are listeners. Call esi_spare_keep() when
 * a listener is opened and esi_spare_release() when it is closed. Call from: any thread. */
void esi_spare_keep(void);
void esi_spare_release(void);

/* Opens the spare descriptor if none was free before. Another thread may take its number while
 * esi_spare_turn_away() uses it. Call this before each accept(2), which would take the next free one. */
void esi_spare_restore(void);

/* Logs that no descriptor was left for `listener`. */
void esi_pause_log(int listener);

/* esi_pause() waits until a descriptor is closed, at most 100 ms, and not beyond `until`. `seen` is an
 * earlier result of esi_pause_look(): a descriptor that was closed since then ends the wait at once. True:
 * the 100 ms are over. Call from: the process itself, in the runtime. */
uint64_t esi_pause_look(void);
bool esi_pause(struct esi_process *self, uint64_t seen, uint64_t until);

/* Called when a descriptor was closed: wakes the processes that pause. Call from: any thread, in the runtime.
 */
void esi_pause_closed(void);

/* Accepts the connections that wait at `listener` and closes them, so that the peers see an end instead of
 * waiting. */
void esi_spare_turn_away(int listener);

#endif
