/* link/name.h - names of processes, for proc/ and the other files of this module. The public half is in
 * engset/link.h. */
#ifndef LINK_NAME_H
#define LINK_NAME_H

#include "proc/process/process.h"

/* Returns the id of the process that has the name; 0: none. Lock-free. Any thread. */
uint64_t esi_name_find(es_atom name);

/* Gives `p`, which was not started yet, a name. As es_register(). */
ES_CHECKED es_err esi_name_give(es_atom name, struct esi_process *p);

/* `self` ends: its name is free. */
void esi_name_forget(struct esi_process *self);

/* Gives `name` to the local process `to`, and takes it from the process that has it, in one step. The errors are
 * those of es_register(). Process only, outside the runtime. */
es_err esi_name_move(es_atom name, es_pid to);

#endif
