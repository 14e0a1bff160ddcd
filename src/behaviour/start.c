/* start.c - starts a process and waits until it is ready. The new process begins with a call of its starter
 * to answer: it is ready, or the reason why not.
 *
 * A supervisor stops waiting when it is told to end (esi_gen_heeds()). The process that it was starting is
 * then stopped with the other children, or here, if a start function of the program waits. */
#include "behaviour/start.h"

#include <engset/link.h>
#include <engset/receive.h>
#include <engset/registry.h>
#include "behaviour/retry.h"
#include "behaviour/why.h"
#include "link/monitor.h"
#include "link/registry.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/mailbox/message.h"
#include "proc/process/memory.h"
#include "proc/process/own.h"
#include "proc/process/table.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(ignore);

static uint64_t deadline_of(const es_spawn_options *options)
{
    return options && options->start_timeout_ms > 0 ? esi_deadline_in_ms(options->start_timeout_ms)
                                                    : ESI_NO_DEADLINE;
}

/* Removes the link and an EXIT of `pid` that is in the mailbox. */
static void flush_exit(es_pid pid)
{
    ESI_RETRY(es_unlink(pid));
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, pid, ES_ANY)) {
        }
        es_after(0) {
        }
    }
}

/* Waits for the end of a process that has said that it ends. Its answer comes before its end. After this its
 * name is free. */
static void start_await_end(es_pid pid)
{
    es_ref monitor;
    ESI_RETRY(esi_monitor_try(pid, &monitor));
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

static void start_kill(void *id)
{
    (void)!es_send_exit((es_pid){.id = (uintptr_t)id}, es_am_kill); /* a destructor cannot wait for memory */
}

/* Kills a process that did not answer in time, and waits for its end. The link goes first, or the kill could
 * end the caller too. The destructor leaves no process if the caller ends in between. */
static void end_unready(es_pid pid)
{
    void *id = (void *)(uintptr_t)pid.id;
    ESI_RETRY(esi_own_private(id, start_kill));
    flush_exit(pid);
    ESI_RETRY(es_send_exit(pid, es_am_kill));
    es_disown(id);
    start_await_end(pid);
}

enum { UNREADY_MS = 5000 }; /* the time that a worker gets for its shutdown */

/* True: the process ends by itself when its parent tells it to, and needs no time limit. relaxed: the flag is
 * set once. */
static bool is_supervisor(es_pid pid)
{
    struct esi_process *p = esi_process_slot(pid.id);
    return p && esi_process_is(p, pid.id) &&
           (atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_HEEDS_PARENT);
}

/* Stops a process that is not ready, because its starter ends too. It gets time to end in order. */
static void stop_unready(es_pid pid)
{
    es_ref monitor;
    bool is_down = false;
    ESI_RETRY(esi_monitor_try(pid, &monitor));
    ESI_RETRY(es_send_exit(pid, es_am_shutdown));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            is_down = true;
        es_after(is_supervisor(pid) ? ES_INFINITY : UNREADY_MS) {
        }
    }
    if (is_down)
        flush_exit(pid);
    else
        end_unready(pid);
}

static bool start_is_told(struct esi_process *self, uint64_t server)
{
    (void)server;
    /* relaxed: it is the process's own flag. */
    return atomic_load_explicit(&self->flags, memory_order_relaxed) & ESI_FLAG_TOLD;
}

static es_err starter_ends(const char *name)
{
    return es_fail(ES_EDEADLK, "start: %s: it was not ready when its supervisor was told to end", name);
}

/* `name` stands for the new process in es_last_detail(). If no process was spawned, `*out` stays ES_NO_PID,
 * and the error text of the spawn stays. ES_EDEADLK: the caller is told to end; a process in `*out` is not
 * ready. `via` is its name in a registry, or es_none(); ES_EEXIST: that name is taken. */
static es_err start_start(const char *name, es_term via, const es_spawn_options *options,
                          void (*function)(es_term), es_term args, es_pid *out, es_term *answer)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return esi_fail(NULL, ES_ENOPROC, "start: only a process may wait for another to be ready");
    if (start_is_told(self, 0)) {
        esi_leave();
        return starter_ends(name);
    }
    struct esi_call call = {.reference = esi_reference_any()};
    struct esi_registry_entry *entry = NULL;
    es_err error = es_is_none(via) ? ES_OK : esi_registry_reserve(self, via, &entry);
    if (error != ES_OK) {
        esi_leave();
        return es_fail(error, "start: %s: its name in the registry: %s", name, es_strerror(error));
    }
    es_pid pid = esi_spawn_serving(self, options, function, args, call.reference,
                                   entry ? esi_registry_pass : NULL, entry);
    if (es_pid_is_none(pid)) {
        if (entry)
            esi_registry_cancel(entry);
        esi_leave();
        return es_last_error();
    }
    call.server = pid.id;
    self->call = &call;
    error = esi_call_await_unless(self, &call, deadline_of(options), start_is_told);
    *answer = call.answer;
    *out = pid;
    esi_leave();
    if (error == ES_ECLOSED)
        start_await_end(pid);
    if (error == ES_ETIMEOUT) {
        end_unready(pid);
        es_fail(error, "start: %s: it was not ready within %lld ms and was killed", name,
                (long long)options->start_timeout_ms);
    }
    return error == ES_EDEADLK ? starter_ends(name) : error;
}

/* The caller of start_start() is told to end. Stops the process that is not ready, and sets `*why`. */
static es_err cut_short(es_pid unready, es_term *why)
{
    char detail[ESI_DETAIL_BYTES];
    snprintf(detail, sizeof detail, "%s", es_last_detail());
    if (!es_pid_is_none(unready))
        stop_unready(unready);
    if (why)
        *why = es_from_atom(es_am_shutdown);
    return es_fail(ES_ECLOSED, "%s", detail);
}

es_err esi_start_function(const es_spawn_options *options, void (*function)(es_term), es_term args,
                          es_term *answer)
{
    es_pid pid = ES_NO_PID;
    const char *name = options && options->name ? options->name : "the function";
    es_err error = start_start(name, es_none(), options, function, args, &pid, answer);
    if (error == ES_EDEADLK)
        return cut_short(pid, answer);
    if (error == ES_ECLOSED && !es_pid_is_none(pid)) {
        if (options && options->link)
            flush_exit(pid);
        esi_fail_why(error, *answer, "start: %s: it ended before es_init_ack()", name);
    }
    return error;
}

void esi_init_ack(es_term answer)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return;
    esi_reserve_leave(self);
    if (es_is(answer, es_am_ok))
        esi_registry_ready(self);
    if (esi_answer_birth(self, answer) != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave();
}

/* Reads the answer of init's process: {error, Reason}, ignore, or ok. */
static es_err told(const es_behaviour *behaviour, es_term answer, es_term *why)
{
    es_term reason = answer;
    if (es_is(answer, es_am_ok))
        return ES_OK;
    if (es_is(answer, ignore))
        return es_fail(ES_EIGNORE, "start: %s: init answered es_ignore()", behaviour->name);
    if (es_match(answer, ES_TUPLE(es_am_error, &reason)) && why)
        *why = esi_keep_reason(reason);
    es_err error = esi_fail_why(ES_ECLOSED, reason, "start: %s: init stopped", behaviour->name);
    es_drop(answer);
    return error;
}

static es_err name_is_taken(const es_spawn_options *options, const es_behaviour *behaviour, es_term *why)
{
    es_atom name;
    if (es_atom_make(options->name, strlen(options->name), &name) != ES_OK)
        return ES_ETAKEN;
    es_pid holder = es_whereis(name);
    if (why)
        *why = esi_keep_reason(es_lend(ES_TUPLE(es_am_already_started, holder)));
    if (es_pid_is_none(holder)) /* the holder has ended meanwhile */
        return ES_ETAKEN;
    char text[64];
    es_print(text, sizeof text, es_lend(ES_T(holder)));
    return es_fail(ES_ETAKEN, "start: %s: %s has the name %s", behaviour->name, text, options->name);
}

/* As esi_start(), but returns ES_EDEADLK as start_start() does. */
static es_err start_behaviour(es_term via, const es_spawn_options *options, const es_behaviour *behaviour,
                              es_term args, es_pid *out, es_term *why)
{
    es_term answer = es_none();
    es_pid pid = ES_NO_PID;
    if (why)
        *why = es_none();
    es_err error = start_start(behaviour->name, via, options, behaviour->main, args, &pid, &answer);
    if (error == ES_OK) {
        error = told(behaviour, answer, why);
        if (error != ES_OK)
            start_await_end(pid);
    } else if (error == ES_ETAKEN) {
        return name_is_taken(options, behaviour, why);
    } else if (error == ES_ECLOSED && !es_pid_is_none(pid)) {
        /* As in OTP: init told nothing, so this function alone gives the reason. */
        if (options && options->link && es_is(answer, es_am_killed))
            flush_exit(pid);
        esi_fail_why(error, answer, "start: %s: it ended in init", behaviour->name);
        if (why)
            *why = answer;
        else
            es_drop(answer);
    }
    *out = pid;
    /* The process never came up, so no DOWN is delivered. */
    if (error != ES_OK && error != ES_EDEADLK && !es_pid_is_none(pid) && options && options->monitor)
        es_demonitor(*options->monitor, ES_DEMONITOR_FLUSH);
    return error;
}

static es_err start_named(es_term via, const es_spawn_options *options, const es_behaviour *behaviour,
                          es_term args, es_pid *out, es_term *why)
{
    es_pid pid = ES_NO_PID;
    es_err error = start_behaviour(via, options, behaviour, args, &pid, why);
    if (error == ES_EDEADLK) {
        error = cut_short(pid, why);
        if (!es_pid_is_none(pid) && options && options->monitor)
            es_demonitor(*options->monitor, ES_DEMONITOR_FLUSH);
    }
    if (error == ES_OK)
        *out = pid;
    return error;
}

es_err esi_start(const es_spawn_options *options, const es_behaviour *behaviour, es_term args, es_pid *out,
                 es_term *why)
{
    return start_named(es_none(), options, behaviour, args, out, why);
}

/* ES_EEXIST: the process in `*out` has the name, and is ready. */
static es_err start_unless_found(es_term name, const es_spawn_options *options, const es_behaviour *behaviour,
                                 es_term args, es_pid *out, es_term *why)
{
    const uint64_t deadline_ns = deadline_of(options); /* of all waits; its own start has the full time */
    if (why)
        *why = es_none();
    for (;;) {
        es_err error = esi_registry_await(name, deadline_ns, out);
        if (error != ES_ENAME)
            return error == ES_OK ? ES_EEXIST : error;
        error = start_named(name, options, behaviour, args, out, why);
        if (error != ES_EEXIST)
            return error;
    }
}

es_err esi_find_or_start(es_term name, const es_spawn_options *options, const es_behaviour *behaviour,
                         es_term args, es_pid *out, es_term *why)
{
    es_err error = start_unless_found(name, options, behaviour, args, out, why);
    return error == ES_EEXIST ? ES_OK : error;
}

es_err esi_start_via(es_term name, const es_spawn_options *options, const es_behaviour *behaviour,
                     es_term args, es_pid *out, es_term *why)
{
    char text[96];
    es_pid pid = ES_NO_PID;
    es_err error = start_unless_found(name, options, behaviour, args, &pid, why);
    if (error == ES_OK)
        *out = pid;
    if (error != ES_EEXIST)
        return error;
    if (why)
        *why = esi_keep_reason(es_lend(ES_TUPLE(es_am_already_started, pid)));
    es_print(text, sizeof text, name);
    return es_fail(ES_ETAKEN, "start: %s: another process has the name %s", behaviour->name, text);
}

es_err esi_start_child_of_mine(es_term via, const es_spawn_options *options, const es_behaviour *behaviour,
                               es_term args, es_pid *out, es_term *why)
{
    es_err error = start_behaviour(via, options, behaviour, args, out, why);
    if (error != ES_EDEADLK)
        return error;
    return es_pid_is_none(*out) ? cut_short(*out, why) : ES_OK;
}
