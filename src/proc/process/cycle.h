/* proc/process/cycle.h - the hooks by which deadlock/ checks for cycles of waiting processes.
 *
 * The record of each wait for another process has a `cycle_mark`: a hash of the cycle in which the wait was
 * found last, or 0. deadlock/ writes it on behalf of the process, and so logs each cycle once. */
#ifndef PROC_PROCESS_CYCLE_H
#define PROC_PROCESS_CYCLE_H

#include <stdbool.h>
#include <stdint.h>

struct esi_cycle;
struct esi_process;

/* Set before main(); NULL in a program without that module. */
struct esi_cycle_hooks {
    /* Does the part of the periodic check that is due. `has_run`: a process may have run since the last call.
     * Returns when the next part is due, or ESI_NO_DEADLINE. The watchdog of a real node. */
    uint64_t (*tick)(uint64_t now_ns, bool has_run);
    /* The alarm of `p` is about to wake it. Adds to `*cycles` the new ones for which its call waits. With the
     * lock of a timer wheel, under which it takes that of deadlock/read_process_wait.h and those of
     * channels. */
    void (*before_alarm)(struct esi_process *p, struct esi_cycle **cycles);
    /* Logs and frees them, without that lock. */
    void (*log)(struct esi_cycle **cycles);
};
extern struct esi_cycle_hooks esi_cycle_hooks;

#endif
