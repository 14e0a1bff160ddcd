/* proc/node/status.h - what other modules may ask about the node. Any thread. */
#ifndef PROC_NODE_STATUS_H
#define PROC_NODE_STATUS_H

#include <engset/base.h>
#include <stdbool.h>
#include <stdint.h>

struct esi_pool;

/* True from the start of the node until its processes get `shutdown`. */
bool esi_node_is_up(void);

bool esi_node_is_simulated(void);
ES_API bool esi_node_is_driven(void); /* by a foreign loop, on a thread of the program */

/* Simulated world: true when the first process has ended or the node stops. From then on the order does
 * not depend on the seed alone. */
bool esi_node_is_over(void);

/* Returns es_options.name, or NULL. */
const char *esi_node_program_name(void);

/* Returns how many schedulers ES_SCHEDULERS asks for, or else the number of cores. */
int esi_node_default_schedulers(void);

/* Unlike es_node_info, this includes the HTTP handlers that wait for a backend. */
int esi_node_stranded_count(void);

int esi_node_spare_thread_limit(void);
int esi_node_dedicated_thread_limit(void);

/* The next two need a node that cannot stop meanwhile: call them in a process, or after esi_outside_enter(). */

/* Returns about how many processes are in the run queues. */
int64_t esi_node_runnable_count(void);

/* Returns the pool of messages and of the memory of processes. */
struct esi_pool *esi_node_pool(void);

#endif
