/* main_thread.c - lends the thread that waits in es_run(), for work that finds no new thread. */
#include "proc/node/main_thread.h"

#include <pthread.h>
#include "proc/node/ends.h"

static struct {
    pthread_mutex_t
        lock; /* guards the rest, which does not change during a loan. No lock is taken under it */
    bool is_open;
    pthread_t thread;
    bool (*is_needed)(void);
    void (*run)(void *argument);
    void *argument;
    _Atomic(bool) is_lent; /* written last, and read without the lock */
} main_thread = {.lock = PTHREAD_MUTEX_INITIALIZER};

bool esi_main_thread_lend(void (*run)(void *argument), void *argument)
{
    pthread_mutex_lock(&main_thread.lock);
    const bool is_free = main_thread.is_open && !main_thread.is_lent && !main_thread.is_needed();
    if (is_free) {
        main_thread.run = run;
        main_thread.argument = argument;
        main_thread.is_lent = true;
        sem_post(&esi_ends.ended);
    }
    pthread_mutex_unlock(&main_thread.lock);
    return is_free;
}

bool esi_main_thread_is_lent(void)
{
    return main_thread.is_lent;
}

bool esi_main_thread_is_needed(void)
{
    return main_thread.is_lent && main_thread.is_needed();
}

bool esi_main_thread_is_caller(void)
{
    return main_thread.is_lent && pthread_equal(main_thread.thread, pthread_self());
}

void esi_main_thread_open(bool (*is_needed)(void))
{
    pthread_mutex_lock(&main_thread.lock);
    main_thread.thread = pthread_self();
    main_thread.is_needed = is_needed;
    main_thread.is_open = true;
    pthread_mutex_unlock(&main_thread.lock);
}

void esi_main_thread_work(void)
{
    if (!main_thread.is_lent)
        return;
    main_thread.run(main_thread.argument);
    main_thread.is_lent = false;
}

void esi_main_thread_close(void)
{
    pthread_mutex_lock(&main_thread.lock);
    main_thread.is_open = false;
    pthread_mutex_unlock(&main_thread.lock);
    esi_main_thread_work();
}
