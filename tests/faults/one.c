/* one.c - `one NAME` runs one bug in a process beside the neighbour, and prints what has become of both. Without a
 * name it lists the bugs. */
#include <string.h>
#include <unistd.h>
#include "bugs.h"

static void (*bug)(void);

static void crasher(void)
{
    bug();
    es_yield();
}

static const char *fate_of(es_ref monitor)
{
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_normal))
            return "nothing";
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_TUPLE(es_am_signal, ES_ANY, ES_ANY)))
            return "process";
    }
    abort();
}

ES_MAIN(args)
{
    for (const struct bug *it = bugs_start; it < bugs_end; it++) {
        if (args.count < 2)
            puts(it->name);
        else if (strcmp(it->name, args.values[1]) == 0)
            bug = it->run;
    }
    if (!bug)
        return;
    neighbour_start();
    es_ref monitor;
    es_spawn_monitor(&monitor, crasher);
    const char *fate = fate_of(monitor);
    if (!neighbour_is_whole()) {
        dprintf(STDOUT_FILENO, "damage\n");
        _exit(0);
    }
    if (!strstr(args.values[1], "_in_callback")) /* which leaves the library's lock held */
        locks_take();
    puts(fate);
}
