/* platform/all_threads.h - runs a function once in each thread of the OS process, while all others stand still. */
#ifndef PLATFORM_ALL_THREADS_H
#define PLATFORM_ALL_THREADS_H

#include <engset/base.h>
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

#endif
