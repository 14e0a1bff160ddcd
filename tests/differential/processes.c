/* processes.c - tasks as processes. The executable replays the program that its standard input holds. */
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>
#include <engset.h>
#include "program.h"

ES_COOPERATE;
ES_ATOMS(wake, noise);

enum { SPAWNS = 300, SENDS = 5000 }; /* either is more than one turn */

static es_pid pids[TASKS];
static es_pid sink;

struct helper {
    void *(*function)(void *);
    void *argument;
};

static void task_main(void *pid)
{
    for (;;) {
        es_receive {
            es_case(wake)
                conductor_serve((int)((es_pid *)pid - pids));
            es_case(noise)
                break;
        }
    }
}

static void noise_main(void)
{
}

static void helper_main(struct helper *helper)
{
    helper->function(helper->argument);
    free(helper);
}

void task_spawn(void *(*function)(void *), void *argument)
{
    struct helper *helper = malloc(sizeof *helper);
    *helper = (struct helper){function, argument};
    es_spawn(helper_main, helper);
}

void task_wake(int task)
{
    if (es_pid_is_none(pids[task]))
        pids[task] = es_spawn(task_main, (void *)&pids[task]);
    es_send(pids[task], wake);
}

bool task_is_runnable(int task)
{
    es_info info;
    const bool exists = es_process_info(pids[task], &info);
    return !exists || info.state == ES_STATE_RUNNABLE;
}

void task_receive(int task __attribute__((unused)))
{
    es_receive {
        es_case(wake)
            break;
    }
}

bool task_keep_thread(enum wrapper how, bool (*function)(void *), void *argument)
{
    if (how == IN_BLOCKING) {
        ES_BLOCKING {
            return function(argument);
        }
    }
    es_pin();
    const bool result = function(argument);
    es_unpin();
    return result;
}

void task_yield(enum yield how)
{
    if (how == YIELD_SLEEPS) {
        es_sleep(SHORT_MS);
    } else if (how == YIELD_SPAWNS) {
        for (int i = 0; i < SPAWNS; i++)
            es_spawn(noise_main);
    } else {
        for (int i = 0; i < SENDS; i++)
            es_send(sink, noise);
    }
}

int main(void)
{
    program = mmap(NULL, sizeof *program, PROT_READ | PROT_WRITE, MAP_SHARED, STDIN_FILENO, 0);
    MUST((long)program);
    MUST(program->spreads ? setenv("ES_SPREAD", "1", true) : unsetenv("ES_SPREAD"));
    MUST(es_node_start(&(es_options){.schedulers = program->schedulers}));
    sink = es_spawn(task_main, (void *)NULL);
    conductor_replay();
}
