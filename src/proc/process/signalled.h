/* proc/process/signalled.h - has a process acted on another one? An entity asks before it says "not done".
 *
 * Each public function that sends, calls, spawns, links, uses a channel or reaches another node notes it, before
 * the process can wait or end. A note too many is harmless. The log and the metrics note nothing. */
#ifndef PROC_PROCESS_SIGNALLED_H
#define PROC_PROCESS_SIGNALLED_H

#include "proc/schedule/schedule.h"

/* The process itself, in the runtime. */
static inline void esi_note_signal(struct esi_process *self)
{
    self->has_signalled = true;
}

/* As esi_note_signal(), for the calling process, if there is one. Any thread, outside the runtime. */
static inline void esi_note_signal_here(void)
{
    struct esi_process *self = esi_enter_in_place();
    if (!self)
        return;
    esi_note_signal(self);
    esi_leave();
}

#endif
