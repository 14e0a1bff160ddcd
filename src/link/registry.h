/* link/registry.h - registries, for the rest of the runtime. A `name` is the term of ES_VIA().
 *
 * A start under a name has three steps. The starter reserves the name, so that no second process is spawned.
 * It passes the name to the new process before that runs. The new process says when it is ready. */
#ifndef LINK_REGISTRY_H
#define LINK_REGISTRY_H

#include "proc/process/process.h"

struct esi_registry_entry;

/* Returns the id of the process that has `name`, or 0. Any thread, in the runtime. */
uint64_t esi_registry_find(es_term name);

/* Writes the process that has `name` to `*out`. While one is being started, waits until `deadline_ns` for
 * the outcome. ES_ENAME: the name is free. ES_ETIMEOUT, ES_EINVAL, ES_ENOMEM, ES_ENOPROC. Outside the runtime. */
ES_CHECKED es_err esi_registry_await(es_term name, uint64_t deadline_ns, es_pid *out);

/* Returns the id of the process for which `p` waits in esi_registry_await(), or 0. `*cycle_mark`: see
 * proc/process/cycle.h. On behalf of `p`. */
uint64_t esi_registry_awaited(struct esi_process *p, uint32_t **cycle_mark);

/* Reserves `name` until esi_registry_pass(), esi_registry_cancel() or the end of `self`. ES_EEXIST: it is not
 * free. ES_EINVAL, ES_ENOMEM. These three: the process itself, in the runtime. */
ES_CHECKED es_err esi_registry_reserve(struct esi_process *self, es_term name,
                                       struct esi_registry_entry **out);
es_err esi_registry_pass(struct esi_process *child, void *reserved); /* always ES_OK */
void esi_registry_cancel(struct esi_registry_entry *entry);

/* The init of `self` has succeeded. It may yield. The process itself, in the runtime. */
void esi_registry_ready(struct esi_process *self);

/* Removes the entries of a process that ends, in steps (step.h). On behalf of `self`. */
void esi_registry_forget(struct esi_process *self);

#endif
