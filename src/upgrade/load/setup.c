/* setup.c - the processes that run .setup at a change of version. */
#include "upgrade/load/setup.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "link/monitor.h"
#include "proc/process/process.h"
#include "supervise/application.h"

ES_ATOMS(setup_done);

/* The processes of one module are a group. */
static es_atom setup_group(struct esi_span span)
{
    char name[32];
    es_atom group = es_am_undefined;
    snprintf(name, sizeof name, "$setup_%zx", (size_t)span.start);
    ESI_RETRY(es_atom_make(name, strlen(name), &group));
    return group;
}

static es_next setup_ignore(void *unused, es_term message)
{
    (void)unused;
    if (es_match(message, ES_TUPLE(es_am_EXIT, es_am_undefined, es_am_shutdown))) /* the node stops */
        es_exit(es_am_shutdown);
    return ES_CONTINUE;
}

/* `start` is {Handler, Master, the address of the application}. A failed run may have changed variables, too, so its
 * process stays. */
static void setup_main(es_term start)
{
    es_pid handler, master;
    uintptr_t address;
    if (!es_match(start, ES_TUPLE(&handler, &master, &address)))
        es_exit(es_am_badarg);
    const es_application *application = (const es_application *)address;
    es_label("setup of %.20s", application->version);
    es_trap_exit(true);
    es_set_group_leader(es_self(), master);
    es_must(es_join(setup_group(esi_version_span(esi_version_at(address))), es_self()));
    esi_version_deputy = es_self().id;
    const es_err error = application->setup();
    const char *cause = es_last_error() == error ? es_last_detail() : es_strerror(error);
    es_must(es_send(handler, ES_TUPLE(setup_done, es_self(), (int)error, cause)));
    es_react(setup_ignore, NULL);
}

static es_err setup_run_one(const es_application *application, es_pid master, int64_t timeout_ms)
{
    es_ref monitor;
    es_term reason;
    es_bin cause;
    es_err error = ES_OK;
    const es_pid pid = esi_spawn_unmarked(ES_WITH(.monitor = &monitor), setup_main,
                                          ES_TUPLE(es_self(), master, (uintptr_t)application));
    if (es_pid_is_none(pid))
        return es_last_error();
    es_receive {
        es_case(ES_TUPLE(setup_done, pid, (int)ES_OK, ES_ANY)) {
        }
        es_case(ES_TUPLE(setup_done, pid, ES_ANY, &cause))
            error = es_fail(ES_EINVAL, "the .setup of %s has failed: %.*s", application->name,
                            (int)cause.size, (const char *)cause.data);
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            error = esi_fail_why(ES_EINVAL, reason, "the .setup of %s has crashed", application->name);
        es_after(timeout_ms) {
            ESI_RETRY(es_send_exit(pid, es_am_kill));
            error = es_fail(ES_ETIMEOUT, "the .setup of %s has not returned in time: raise --timeout",
                            application->name);
        }
    }
    es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    esi_version_deputy = 0;
    return error;
}

bool esi_version_has_setup(const struct esi_version *version)
{
    for (const es_application *application = NULL;
         (application = esi_version_next_application(version, application));) {
        if (application->setup)
            return true;
    }
    return false;
}

/* An application that does not run is set up when it starts. */
es_err esi_setup_run(const struct esi_version *version, int64_t timeout_ms)
{
    es_err error = ES_OK;
    for (const es_application *application = NULL;
         error == ES_OK && (application = esi_version_next_application(version, application));) {
        es_atom name;
        if (!application->setup || es_atom_find(application->name, strlen(application->name), &name) != ES_OK)
            continue;
        const es_pid master = esi_application_master_of(name);
        if (!es_pid_is_none(master))
            error = setup_run_one(application, master, timeout_ms);
    }
    return error;
}

void esi_setup_release(struct esi_span span)
{
    es_ref monitor;
    for (es_pid pid; es_members(setup_group(span), &pid, 1) > 0;) {
        ESI_RETRY(esi_monitor_try(pid, &monitor));
        ESI_RETRY(es_send_exit(pid, es_am_kill));
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
            }
    }
}

bool esi_setup_is_process(const es_info *process)
{
    return (uintptr_t)process->function == (uintptr_t)setup_main && !process->has_stack;
}
