/* copy.c - runs the copy of a service, and ends it in time: see copy.h. */
#include "cluster/service/copy.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "link/monitor.h"
#include "platform/clock.h"
#include "proc/call/timeout.h"
#include "proc/fault/stack_hint.h"
#include "proc/process/kin.h"
#include "proc/process/process.h"
#include "proc/process/table.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"
#include "supervise/application.h"

ES_ATOMS(ended, stopped, expires, not_started, heartbeat);

/* ---- killing ---- */

static void copy_await_end(es_pid pid)
{
    es_ref monitor;
    if (es_pid_is_none(pid))
        return;
    ESI_RETRY(esi_monitor_try(pid, &monitor));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

/* Spares the processes that the library has started for the whole node, such as connections. */
static void copy_kill_group(es_pid leader)
{
    es_pid last;
    do {
        struct esi_kin kin;
        last = ES_NO_PID;
        for (uint64_t index = 0; esi_kin_next(&index, &kin);)
            if (kin.leader == leader.id && (!kin.is_marked || es_pid_equal(kin.pid, leader)) &&
                !es_pid_equal(kin.pid, es_self())) {
                ESI_RETRY(es_send_exit(kin.pid, es_am_kill));
                last = kin.pid;
            }
        copy_await_end(last);
    } while (!es_pid_is_none(last));
}

/* The parent ends first, so that it cannot start the application afterwards. */
static void copy_kill(es_pid guard, es_atom application)
{
    copy_kill_group(guard);
    const es_pid master =
        es_atom_equal(application, es_am_undefined) ? ES_NO_PID : esi_application_master_of(application);
    if (!es_pid_is_none(master))
        copy_kill_group(master);
}

/* ---- the parent ---- */

static ES_NORETURN void parent_end(es_term reason)
{
    es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(ended, reason)));
}

/* `child` is {Address of the behaviour, Name, Args}. Not inlined: the address would stay on the stack, and
 * keep its version loaded. */
static __attribute__((noinline)) es_pid parent_start(es_atom application, es_term child)
{
    es_pid top = ES_NO_PID;
    es_term args, reason = es_none();
    es_atom name;
    int64_t address;
    es_err error;
    esi_stack_hint_declare(ESI_STACK_BY_NODE);
    esi_reserve_use(true);
    if (es_match(child, ES_TUPLE(&address, &name, &args)) && address) {
        const es_spawn_options options = {
            .link = true, .name = es_atom_equal(name, es_am_undefined) ? NULL : es_atom_text(name)};
        error = es_try_start(&options, esi_current((const void *)(uintptr_t)address), args, &top, &reason);
    } else {
        error = es_application_start(es_atom_text(application), ES_START_TEMPORARY, ES_INFINITY, &reason);
        top = esi_application_master_of(application);
    }
    if (error == ES_ENOMEM || error == ES_ELIMIT)
        parent_end(es_from_atom(es_am_system_limit));
    if (es_is_none(reason))
        reason = es_from_atom(es_am_normal);
    if (error != ES_OK)
        es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE(not_started, reason)));
    if (es_pid_is_none(top))
        parent_end(reason);
    return top;
}

/* {Guard, Application, Child} */
static void parent_main(es_term argument)
{
    es_pid guard;
    es_atom application;
    es_term child, reason;
    if (!es_match(argument, ES_TUPLE(&guard, &application, &child)))
        es_exit(es_am_badarg);
    const bool is_child = es_atom_equal(application, es_am_undefined);
    es_trap_exit(true);
    const es_pid top = parent_start(application, child);
    const es_ref monitor = is_child ? es_make_ref() : es_monitor(top);
    ESI_RETRY(es_send(guard, ES_TUPLE(es_am_started, top)));
    for (;;)
        es_receive {
            es_case(es_am_stop)
                ESI_RETRY(is_child ? es_send_exit(top, es_am_shutdown)
                                   : es_application_stop(es_atom_text(application), ES_INFINITY));
            es_case(ES_TUPLE(es_am_EXIT, top, &reason))
                parent_end(reason);
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, es_am_shutdown))
                es_exit(ES_TUPLE(es_am_shutdown, stopped));
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_TUPLE(ended, &reason)))
                parent_end(reason); /* the application master has wrapped it */
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
                parent_end(reason);
            es_case(ES_TUPLE(es_am_EXIT, guard, ES_ANY)) {
                copy_kill(guard, application);
                es_exit(es_am_shutdown);
            }
            es_case(ES_ANY) {
            }
        }
}

/* ---- the guard ---- */

struct guard {
    es_pid service, parent, top;
    es_pid asked; /* the process that owes the answer to a heartbeat */
    es_atom name, application, published;
    int64_t heartbeat_ms;
    int64_t expires_ns, stop_by_ns, check_ns; /* INT64_MAX: never */
};

static ES_NORETURN void guard_kill(const struct guard *g, const char *cause, es_literal reason)
{
    copy_kill(es_self(), g->application);
    es_log(ES_LOG_WARNING, "service %s: its copy is killed: %s", es_atom_text(g->name), cause);
    es_exit(reason);
}

static void guard_check_in(struct guard *g, int64_t time_ms)
{
    g->check_ns = time_ms > 0 ? es_now_ns() + time_ms * ESI_NS_PER_MS : INT64_MAX;
}

/* A published process that its supervisor has replaced meanwhile owes no answer. */
static void guard_check_heartbeat(struct guard *g)
{
    const es_pid pid = es_atom_equal(g->published, es_am_undefined) ? g->top : es_whereis(g->published);
    esi_active_watch(g->heartbeat_ms);
    guard_check_in(g, g->heartbeat_ms);
    if (es_pid_is_none(pid))
        return;
    if (!es_pid_equal(pid, g->asked)) {
        es_literal from = ES_TUPLE(es_self(), ES_TUPLE(heartbeat, pid));
        const es_err error = es_send(pid, ES_TUPLE(es_am_system, from, heartbeat));
        g->asked = error == ES_OK ? pid : ES_NO_PID;
        return;
    }
    if (esi_pause_ended_within(g->heartbeat_ms)) /* the copy has not had its time */
        return;
    if (esi_timeout_hook) {
        esi_enter();
        esi_timeout_hook(pid.id, false);
        esi_leave();
    }
    guard_kill(g, "it did not respond within .heartbeat_ms",
               ES_TUPLE(es_am_shutdown, ES_TUPLE(ended, es_am_killed)));
}

static void guard_on_deadline(struct guard *g, int64_t deadline_ns)
{
    if (deadline_ns == g->expires_ns)
        guard_kill(g, "the lease is over", ES_T(es_am_shutdown));
    if (deadline_ns == g->stop_by_ns)
        guard_kill(g, "it has not stopped within .shutdown_ms", ES_T(es_am_shutdown));
    if (es_pid_is_none(g->top))
        guard_kill(g, "it has not started within .start_timeout_ms",
                   ES_TUPLE(es_am_shutdown, ES_TUPLE(ended, es_am_timeout)));
    guard_check_heartbeat(g);
}

static void guard_on_started(struct guard *g)
{
    const es_err error = es_send(g->service, ES_TUPLE(es_am_started, g->top));
    if (error != ES_OK)
        es_exit(es_am_system_limit);
    guard_check_in(g, g->heartbeat_ms);
}

static void guard_wait(struct guard *g)
{
    const bool is_stopping = g->stop_by_ns != INT64_MAX;
    const int64_t next_ns = is_stopping ? g->stop_by_ns : g->check_ns;
    const int64_t deadline_ns = g->expires_ns < next_ns ? g->expires_ns : next_ns;
    es_pid pid;
    es_term term;
    es_receive {
        es_case(ES_TUPLE(expires, &g->expires_ns)) {
        }
        es_case(ES_TUPLE(es_am_stop, &g->stop_by_ns))
            (void)!es_send(g->parent, es_am_stop); /* without memory the copy is killed later */
        es_case(ES_TUPLE(es_am_started, &g->top))
            guard_on_started(g);
        es_case_when(ES_TUPLE(ES_TUPLE(heartbeat, &pid), ES_ANY), es_pid_equal(pid, g->asked))
            g->asked = ES_NO_PID;
        es_case(ES_TUPLE(es_am_EXIT, g->parent, &term)) {
            copy_kill(es_self(), g->application);
            es_exit(is_stopping ? es_from_atom(es_am_shutdown) : term);
        }
        es_case(ES_TUPLE(es_am_EXIT, g->service, ES_ANY))
            guard_kill(g, "the service's process has exited", ES_T(es_am_shutdown));
        es_case(ES_ANY) {
        }
        es_after(deadline_ns == INT64_MAX ? ES_INFINITY : esi_ms_until((uint64_t)deadline_ns))
            guard_on_deadline(g, deadline_ns);
    }
}

/* The parent inherits the guard as its group leader. The guard then rejoins its application, and takes that
 * leader's label: so es_application_of() and the log find the application of the copy's processes. */
static es_pid guard_spawn_parent(es_atom application, es_term child)
{
    const es_pid leader = es_group_leader();
    es_info info;
    if (es_process_info(leader, &info))
        es_label("%s", info.label);
    if (es_set_group_leader(es_self(), es_self()) != ES_OK)
        es_exit(es_am_system_limit);
    esi_reserve_use(true);
    const es_pid parent = esi_spawn_unmarked(ES_WITH(.link = true, .label = "parent of a service's copy"),
                                             parent_main, ES_TUPLE(es_self(), application, child));
    if (es_pid_is_none(parent) || es_set_group_leader(es_self(), leader) != ES_OK)
        es_exit(es_am_system_limit);
    return parent;
}

static void guard_main(es_term argument)
{
    struct guard g = {.stop_by_ns = INT64_MAX};
    es_term child;
    int64_t start_timeout_ms;
    es_literal limits = ES_TUPLE(&start_timeout_ms, &g.heartbeat_ms, &g.published);
    if (!es_match(argument, ES_TUPLE(&g.service, &g.name, &g.expires_ns, &g.application, &child, limits)))
        es_exit(es_am_badarg);
    es_trap_exit(true);
    if (es_now_ns() >= g.expires_ns)
        es_exit(es_am_shutdown);
    guard_check_in(&g, start_timeout_ms);
    g.parent = guard_spawn_parent(g.application, child);
    for (;;)
        guard_wait(&g);
}

/* ---- for the service's process ---- */

void esi_copy_await_previous(const struct esi_service_config *config)
{
    copy_await_end(es_whereis(config->guard));
}

void esi_copy_start(struct esi_copy *copy, const struct esi_service_config *config,
                    const es_service_spec *spec, int64_t expires_ns)
{
    const es_spawn_options options = {
        .link = true, .name = es_atom_text(config->guard), .priority = ES_PRIORITY_MAX};
    es_term args = es_nil();
    if (spec->args && es_parse_term(spec->args, &args) != ES_OK)
        es_exit(es_am_system_limit); /* esi_service_spec_check() has accepted the text */
    es_literal child = ES_TUPLE((int64_t)(uintptr_t)spec->behaviour, esi_service_atom(spec->name), args);
    es_literal limits =
        ES_TUPLE(spec->start_timeout_ms, spec->heartbeat_ms, esi_service_atom(spec->published));
    *copy = (struct esi_copy){.application = esi_service_atom(spec->application), .expires_ns = expires_ns};
    copy->guard =
        es_spawn_opt(&options, guard_main,
                     ES_TUPLE(es_self(), config->name, expires_ns, copy->application, child, limits));
    if (es_pid_is_none(copy->guard))
        es_exit(es_last_error() == ES_ECLOSED ? es_am_shutdown : es_am_system_limit);
    es_drop(args);
}

void esi_copy_set_expiry(struct esi_copy *copy, int64_t expires_ns)
{
    if (expires_ns != copy->expires_ns)
        ESI_RETRY(es_send(copy->guard, ES_TUPLE(expires, expires_ns)));
    copy->expires_ns = expires_ns;
}

void esi_copy_stop(struct esi_copy *copy, int64_t shutdown_ms)
{
    ESI_RETRY(es_send(copy->guard, ES_TUPLE(es_am_stop, es_now_ns() + shutdown_ms * ESI_NS_PER_MS)));
    copy->is_stopping = true;
}

bool esi_copy_has_top(const struct esi_copy *copy, es_pid pid)
{
    es_info process, parent;
    if (!es_process_info(pid, &process) || !es_process_info(process.parent, &parent))
        return false;
    return es_pid_equal(parent.parent, copy->guard);
}

void esi_copy_close(struct esi_copy *copy)
{
    copy_kill(copy->guard, copy->application);
    *copy = (struct esi_copy){0};
}
