/* proc/schedule/condition_wait.h - a wait for a condition variable or a semaphore lets bound processes run.
 *
 * Such a wait blocks its thread. But the process that ends it may be bound to that thread (binding.h), as the user
 * of a pooled connection is. So on a thread with bound processes only the caller waits. On any
 * other thread, under a further lock, in a library that is not named, and in a callback of one that keeps
 * something for each thread, the call goes to libc. */
#ifndef PROC_SCHEDULE_CONDITION_WAIT_H
#define PROC_SCHEDULE_CONDITION_WAIT_H

#include "proc/libc/registry.h"

extern const struct esi_layer esi_condition_layer;

#endif
