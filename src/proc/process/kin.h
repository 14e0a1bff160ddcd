/* proc/process/kin.h - the parent and the group leader of each process, for code that goes over all
 * processes. */
#ifndef PROC_PROCESS_KIN_H
#define PROC_PROCESS_KIN_H

#include <engset/proc.h>

struct esi_kin {
    es_pid pid;
    uint64_t leader, parent; /* pid ids; parent 0: a thread that is not a process started it */
    bool heeds_parent;       /* it ends when its parent ends (behaviour/gen.h) */
    bool is_marked;          /* the library has started it for its own work */
};

/* Reads the next process at or behind place `*index` of the table, and moves `*index` behind it. False:
 * there is none. Changes during the loop may be seen or not, as by es_processes(). A process, in the
 * runtime or not. */
bool esi_kin_next(uint64_t *index, struct esi_kin *out);

#endif
