/* run_bugs.c - runs each named function of bugs.cpp in a process, and prints its exit reason.
 *
 * Usage: run_bugs NAME... */
#include <engset.h>

void bug(const char *name);

static void runs_bug(char *name)
{
    bug(name);
}

ES_MAIN(args)
{
    for (int i = 1; i < args.count; i++) {
        char text[200];
        es_ref monitor;
        es_term reason;
        es_spawn_monitor(&monitor, runs_bug, args.values[i]);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
                es_print(text, sizeof text, reason);
        printf("%s\n", text);
    }
}
