/* proc/schedule/loop.h - a node without worker threads: the program's own loop drives it, step by step, in
 * one thread of its choice.
 *
 * The node has one worker, which has no thread of its own. During a step the driver's thread acts as this
 * worker. The worker keeps its scheduler whatever its processes do. worker.c runs the processes of a step;
 * scheduler.c has the code before and after the program's loop sleeps. */
#ifndef PROC_SCHEDULE_LOOP_H
#define PROC_SCHEDULE_LOOP_H

#include <stdbool.h>
#include <stdint.h>
#include <engset/base.h>

/* Makes the worker of a node that starts. ES_ELIMIT, ES_ENOMEM, ES_EOS. */
ES_CHECKED es_err esi_loop_open(void);

/* Does the calling thread drive the node, or, while the node has no driver, did it start the node? Then no
 * other thread runs the node's processes while the caller waits for one. Any thread. */
bool esi_loop_is_driven_here(void);

/* Does another thread drive the node? Then only that thread can stop it. Any thread. */
bool esi_loop_is_driven_elsewhere(void);

/* Returns the descriptor of the node's poller, for the driver's thread. */
int esi_loop_descriptor(void);

/* Sleeps until there is something to do, until `until_ns`, or for 50 ms, then runs a step. Call between steps
 * from the driver, or, while there is none, from the thread that started the node. */
void esi_loop_turn(uint64_t until_ns);

/* Ends the driving of the node. Call from the driver's thread, or from any thread if there is no driver. */
void esi_loop_close(void);

/* The calling thread stops being the driver, so that any thread can become it. */
void esi_loop_release(void);

#endif
