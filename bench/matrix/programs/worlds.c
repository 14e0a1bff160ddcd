/* worlds.c - runs simulated worlds, in which each of SIZE servers replies to ten calls. */
#include "echo.h"
#include "timing.h"

enum { CALLS = 10 };

static void client(void)
{
    const es_pid server = es_start_link(&echo, 0);
    for (int i = 0; i < CALLS; i++)
        es_ask(server, i, ES_INFINITY, i);
}

static void world_main(void *unused)
{
    (void)unused;
    es_par {
        for (long i = 0; i < size; i++)
            es_branch(client);
    }
}

int main(int count, char **arguments)
{
    es_simulation simulation = {.faults = ES_FAULTS_ORDER};
    timing_init(count, arguments);
    while (repeats("world", 1)) {
        simulation.seed++;
        const int status = es_simulate(world_main, NULL, &simulation);
        CHECK(status == 0);
    }
}
