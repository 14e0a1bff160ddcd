/* interrupt.c - catches the signals by which an operator interrupts a command. */
#include "cli/node/interrupt.h"

#include <engset.h>
#include <signal.h>
#include <stdio.h>

enum { POLL_MS = 50, DETAIL_BYTES = 512 };

static _Atomic(bool) is_interrupted;

static void interrupt_on_signal(int number)
{
    (void)number;
    is_interrupted = true;
}

static void interrupt_catch(int number)
{
    const struct sigaction action = {.sa_handler = interrupt_on_signal,
                                     .sa_flags = SA_RESTART | (int)SA_RESETHAND};
    struct sigaction before;
    if (sigaction(number, NULL, &before) == 0 && before.sa_handler != SIG_IGN)
        sigaction(number, &action, NULL);
}

static void (*interrupted_work)(void);

static void work_main(void)
{
    interrupted_work();
}

es_err esi_interrupt_run(void (*work)(void))
{
    es_ref monitor;
    interrupted_work = work;
    interrupt_catch(SIGINT);
    interrupt_catch(SIGTERM);
    interrupt_catch(SIGHUP);
    const es_pid process = es_spawn_monitor(&monitor, work_main);
    if (es_pid_is_none(process))
        return es_last_error();
    for (;;)
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                return ES_OK;
            es_after(POLL_MS) {
                if (is_interrupted)
                    es_send_exit(process, es_am_shutdown);
            }
        }
}

/* ---- a command for one node ---- */

/* It belongs to the process of command_main() while that lives. */
static struct {
    es_release_command command;
    bool has_result;
    es_err error;
    char detail[DETAIL_BYTES];
} run;

static void command_main(void)
{
    run.error = es_release_do(&run.command);
    snprintf(run.detail, sizeof run.detail, "%s", es_last_detail());
    run.has_result = true;
}

static es_err command_fail_interrupted(const es_release_command *c)
{
    const bool only_reads = c->verb == ES_RELEASE_STATUS || c->dry_run;
    if (only_reads)
        return es_fail(ES_ECLOSED, "interrupted; nothing has changed");
    if (c->verb != ES_RELEASE_UPGRADE || !c->version)
        return es_fail(ES_ECLOSED,
                       "interrupted, but the command continues in the node, and cannot be stopped. For its "
                       "result: engset status %s",
                       c->node);
    if (c->proxy.service)
        return es_fail(ES_ECLOSED,
                       "interrupted, but the canary continues in the node, up to 100 %%. To stop it: engset "
                       "rollback %s %s",
                       c->node, c->version);
    return es_fail(ES_ECLOSED,
                   "interrupted, but the upgrade continues in the node. To undo it: engset rollback %s %s",
                   c->node, c->version);
}

es_err esi_interrupt_release_do(const es_release_command *command)
{
    run.command = *command;
    const es_err error = esi_interrupt_run(command_main);
    if (error != ES_OK)
        return error;
    if (!run.has_result)
        return command_fail_interrupted(command);
    return run.error == ES_OK ? ES_OK : es_fail(run.error, "%s", run.detail);
}
