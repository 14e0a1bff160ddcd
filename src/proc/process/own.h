/* proc/process/own.h - a process's resources with their destructors, for other files of the runtime. The
 * public function is es_own(). */
#ifndef PROC_PROCESS_OWN_H
#define PROC_PROCESS_OWN_H

#include "proc/process/process.h"

/* `destructor(resource)` runs in user mode when `self` ends. ES_ENOMEM. On behalf of `self`. */
ES_CHECKED es_err esi_own(struct esi_process *self, void *resource, void (*destructor)(void *));

/* The same, but `destructor` runs after all others. */
ES_CHECKED es_err esi_own_last(struct esi_process *self, void *resource, void (*destructor)(void *));

/* Removes the newest record of this resource and destructor; false: there is none. On behalf of `self`. */
bool esi_disown(struct esi_process *self, void *resource, void (*destructor)(void *));

/* `fd` is closed when `self` ends, or by es_close(). ES_ENOMEM: not owned. On behalf of `self`. */
ES_CHECKED es_err esi_own_fd(struct esi_process *self, int fd);

/* Removes `fd` from the descriptors that `self` owns; it stays open. False: `self` does not own it. On
 * behalf of `self`. */
bool esi_disown_fd(struct esi_process *self, int fd);

/* Closes `fd`, which no process owns (any more), after it has told the processes that wait for it. Returns
 * what close(2) returns. In the runtime. */
int esi_close_fd(int fd);

/* Returns the descriptor that `owned` stands for; -1: it is another resource. */
int esi_owned_fd(const struct esi_owned *owned);

#endif
