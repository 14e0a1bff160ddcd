/* threads.c - tasks as threads, without Engset. */
#include <pthread.h>
#include <sched.h>
#include "program.h"

static sem_t wakes[TASKS];
static bool is_started[TASKS];

static void *task_main(void *argument)
{
    sem_t *wake = argument;
    for (;;) {
        MUST(sem_wait(wake));
        conductor_serve((int)(wake - wakes));
    }
    return NULL;
}

void task_spawn(void *(*function)(void *), void *argument)
{
    pthread_t thread;
    MUST(-pthread_create(&thread, NULL, function, argument));
    pthread_detach(thread);
}

void task_wake(int task)
{
    if (!is_started[task]) {
        is_started[task] = true;
        sem_init(&wakes[task], 0, 0);
        task_spawn(task_main, &wakes[task]);
    }
    sem_post(&wakes[task]);
}

bool task_is_runnable(int task __attribute__((unused)))
{
    return false;
}

void task_receive(int task)
{
    MUST(sem_wait(&wakes[task]));
}

bool task_keep_thread(enum wrapper how __attribute__((unused)), bool (*function)(void *), void *argument)
{
    return function(argument);
}

void task_yield(enum yield how __attribute__((unused)))
{
    sched_yield();
}
