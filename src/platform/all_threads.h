/* platform/all_threads.h - runs a function once in each thread of the OS process, while all others stand still. */
#ifndef PLATFORM_ALL_THREADS_H
#define PLATFORM_ALL_THREADS_H

#include <engset/base.h>
#include <stdbool.h>
#include <sys/types.h>

struct esi_all_threads_result {
    int count;  /* threads that have run the function */
    int failed; /* those in which it has returned another value than 0 */
    int code;   /* errno of the first failure */
    pid_t tid;  /* ES_ETIMEOUT: a thread that has not stopped */
};

/* Stops all other threads, runs `function(argument)` in the calling thread and then in each other one, one at a
 * time, and lets them continue. After an error the function has run in no thread.
 *   ES_ENOTFOUND  /proc does not list the threads; `code` has errno
 *   ES_ELIMIT     a signal cannot be sent; `code` has errno
 *   ES_ETIMEOUT   a thread has not taken its signal for some seconds
 *   ES_ENOMEM
 * Any thread, but not a signal handler. */
ES_CHECKED es_err esi_all_threads_run(int (*function)(void *argument), void *argument,
                                      struct esi_all_threads_result *out);

/* The function may need a descriptor of the caller, as Landlock does. So its failure in a thread with
 * esi_thread_has_own_descriptors() does not count, and sets this flag. All such threads must then end, since they
 * have the old rights. Their owner clears the flag when none is left. */
extern _Atomic(bool) esi_all_threads_dismisses;

/* No function runs in between. For the time in which a thread has its own descriptors, and does not know it yet. */
void esi_all_threads_lock(void);
void esi_all_threads_unlock(void);

#endif
