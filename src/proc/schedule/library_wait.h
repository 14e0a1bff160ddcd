/* proc/schedule/library_wait.h - a process waits inside a call of libc that es_cooperate() or ES_COOPERATE
 * has redirected.
 *
 * Such a wait differs from all others in two ways. A process that is killed in it goes on, so that the library's
 * call can fail and return. And it may go on in another thread, although the library was not compiled for that. */
#ifndef PROC_SCHEDULE_LIBRARY_WAIT_H
#define PROC_SCHEDULE_LIBRARY_WAIT_H

#include "proc/process/process.h"

enum esi_library_mode {
    ESI_LIBRARY_BLOCKS, /* the call goes to libc as it is */
    ESI_LIBRARY_WAITS,  /* only the process waits */
    ESI_LIBRARY_FAILS,  /* the process is killed: the call fails */
};

/* Decides what a call of the library that could wait does now. A library that keeps calling after its process was
 * killed loses its frames: then this function does not return. Any thread. */
enum esi_library_mode esi_library_mode(void);

/* Counts a call against the turn of the process. False: the turn is over. Call it only after ESI_LIBRARY_WAITS. */
bool esi_library_charge(void);

struct esi_library_wait {
    struct esi_process *self;
    uintptr_t errno_address; /* of the thread in which the wait began */
    bool is_pinned;
};

/* Enters the runtime. The process may then wait, and must stop waiting when it is doomed. Call it only after
 * ESI_LIBRARY_WAITS. */
void esi_library_wait_begin(struct esi_library_wait *wait);

/* Leaves the runtime. False: the process was killed meanwhile. If no library is among the callers, it ends here. */
bool esi_library_wait_end(struct esi_library_wait *wait);

#endif
