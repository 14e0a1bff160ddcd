/* thread_functions.c - in a process, pthread_exit() runs a cleanup handler once, and an unblocked signal arrives. */
#include <signal.h>
#include "support/check.h"

static atomic_int cleanup_count, signal_count;

static void count_cleanup(void *unused)
{
    cleanup_count++;
}

static void count_signal(int number)
{
    signal_count++;
}

static void worker(void)
{
    sigset_t set;
    sigemptyset(&set);
    sigaddset(&set, SIGUSR2);
    CHECK(pthread_sigmask(SIG_UNBLOCK, &set, NULL) == 0);
    CHECK(raise(SIGUSR2) == 0);
    pthread_cleanup_push(count_cleanup, NULL);
    pthread_exit(NULL);
    pthread_cleanup_pop(false);
}

ES_MAIN(args)
{
    CHECK(signal(SIGUSR2, count_signal) != SIG_ERR);
    const es_pid pid = es_spawn(worker);
    AWAIT(!es_is_alive(pid));
    CHECK(cleanup_count == 1);
    CHECK(signal_count == 1);
    pass();
}
