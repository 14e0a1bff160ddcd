/* proc/node/main_thread.h - lends the thread that waits in es_run(), for work that finds no new thread. */
#ifndef PROC_NODE_MAIN_THREAD_H
#define PROC_NODE_MAIN_THREAD_H

#include <stdbool.h>

/* Has that thread call `run(argument)`, which must return soon after esi_main_thread_is_needed(). False: there is
 * no such thread, or it is not free. The watchdog. */
bool esi_main_thread_lend(void (*run)(void *argument), void *argument);

/* From esi_main_thread_lend() until `run` has returned. Any thread. */
bool esi_main_thread_is_lent(void);

/* Must the lent thread go back, to stop the node? Any thread. */
bool esi_main_thread_is_needed(void);

/* Is the caller the lent thread? */
bool esi_main_thread_is_caller(void);

/* The following are for the thread of es_run(). It waits for `esi_ends.ended`, which a loan posts. */

void esi_main_thread_open(bool (*is_needed)(void));

/* Runs the function that it is lent for, if there is one. */
void esi_main_thread_work(void);

/* Refuses further loans, and ends the one that is left. */
void esi_main_thread_close(void);

#endif
