/* processes.c - tasks as processes. The executable replays the program that its standard input holds. */
#include <sys/mman.h>
#include <unistd.h>
#include <engset.h>
#include "program.h"

ES_COOPERATE;
ES_ATOMS(wake, noise);

enum { SPAWNS = 300, SENDS = 5000 }; /* either is more than one turn */

static es_pid pids[TASKS];
static es_pid sink;
static void *(*_Atomic spawned_function)(void *);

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

static void task_run_spawned(void *argument)
{
    if (argument)
        spawned_function(argument);
}

void task_spawn(void *(*function)(void *), void *argument)
{
    spawned_function = function;
    es_spawn(task_run_spawned, argument);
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

void task_use_runtime(bool spawns)
{
    for (int i = 0; i < (spawns ? SPAWNS : SENDS); i++) {
        if (spawns)
            es_spawn(task_run_spawned, (void *)NULL);
        else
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
