/* kill_running.c - a kill terminates a process that never reaches a safe point. */
#include "support/check.h"

static atomic_long rounds;

static void compute(void)
{
    for (;;)
        rounds++;
}

ES_MAIN(args, .schedulers = 2)
{
    const es_pid pid = es_spawn(compute);
    AWAIT(rounds > 0);
    es_must(es_send_exit(pid, es_am_kill));
    AWAIT(!es_is_alive(pid));
    pass();
}
