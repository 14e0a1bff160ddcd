/* share.c - spawns a process that uses a descriptor of its parent.
 *
 * Destructors run newest first, so the one that stops a borrower runs before those that close the borrowed
 * descriptors. Its resource is the kill signal, with the borrower in `to`: an exit needs no memory. */
#include "port/share.h"

#include "link/exit_signal.h"
#include "port/descriptor.h"
#include "proc/mailbox/signal.h"
#include "proc/process/borrowers.h"
#include "proc/process/end.h"
#include "proc/process/exited.h"
#include "proc/process/own.h"
#include "proc/schedule/schedule.h"

enum { SPAWN_REDUCTIONS = 20 }; /* as for es_spawn() */

void esi_fd_give_to_new(struct esi_process *self, int fd, struct esi_process *child)
{
    const esi_claim claim = esi_take_claim(self, fd);
    struct esi_descriptor *descriptor = esi_descriptor_find(fd);
    if (esi_descriptor_is_of(descriptor, self))
        descriptor->owner = child->id;
    if (claim && esi_own_claim(child, claim) != ES_OK) {
        esi_close_claim(claim);
        esi_process_doom(child, es_from_atom(es_am_system_limit));
    }
}

/* The last step before `child` runs. `fd` points to the descriptor that it gets, or is NULL. */
static es_err child_prepare(struct esi_process *child, void *fd)
{
    child->origin = ESI_ORIGIN_MARKED | ESI_ORIGIN_MARKS; /* as after es_spawn() in the library */
    if (fd)
        esi_fd_give_to_new(esi_process_slot(child->parent), *(int *)fd, child);
    return ES_OK;
}

/* ---- the child borrows the descriptor ---- */

/* A destructor cannot sleep. It gives way as es_yield() does, since a simulation may otherwise keep choosing it.
 * The borrower needs at most one more time slice. */
static void borrower_stop(void *resource)
{
    struct esi_message *kill_signal = resource;
    const uint64_t id = kill_signal->to;
    struct esi_process *self = esi_enter();
    esi_signal_send_direct(id, kill_signal);
    esi_followers_resume(self);
    while (!esi_process_has_exited(id))
        esi_switch_out(self, ESI_REQUEST_GIVE_WAY);
    esi_leave();
}

static void borrower_forget(struct esi_process *self, struct esi_message *kill_signal)
{
    esi_disown(self, kill_signal, borrower_stop);
    esi_message_free(kill_signal);
}

/* Keeps a parent that restarts its borrowers from accumulating their records. */
static void borrower_forget_one_stopped(struct esi_process *self)
{
    if (!self->extra)
        return;
    ESI_LIST_EACH(it, &self->extra->owned)
    {
        const struct esi_owned *owned = ESI_CONTAINER_OF(it, struct esi_owned, in_owned);
        if (owned->destructor != borrower_stop)
            continue;
        struct esi_message *kill_signal = owned->resource;
        if (esi_process_has_exited(kill_signal->to)) {
            borrower_forget(self, kill_signal);
            return;
        }
    }
}

static es_pid borrower_spawn(struct esi_process *self, void (*function)(es_term), es_term argument)
{
    struct esi_message *kill_signal;
    if (esi_kill_new(self->id, &kill_signal) != ES_OK)
        goto fail;
    if (esi_own(self, kill_signal, borrower_stop) != ES_OK)
        goto free_signal;
    const es_pid pid =
        esi_spawn_serving(self, ES_WITH(.link = true), function, argument, 0, child_prepare, NULL);
    kill_signal->to = pid.id;
    if (es_pid_is_none(pid))
        borrower_forget(self, kill_signal);
    return pid;

free_signal:
    esi_message_free(kill_signal);
fail:
    esi_fail(self, ES_ENOMEM, "spawn: %s", es_strerror(ES_ENOMEM));
    return ES_NO_PID;
}

es_pid esi_spawn_borrower(void (*function)(es_term), es_literal argument)
{
    const es_term term = es_lend(argument);
    struct esi_process *self = esi_enter();
    borrower_forget_one_stopped(self);
    const es_pid pid = borrower_spawn(self, function, term);
    esi_leave();
    return ESI_LOGGED(pid);
}

/* ---- the child owns the descriptor ---- */

es_pid esi_spawn_owner(const es_spawn_options *options, int fd, void (*function)(es_term),
                       es_literal argument)
{
    const es_term term = es_lend(argument);
    struct esi_process *self = esi_enter();
    esi_charge(self, SPAWN_REDUCTIONS);
    const es_pid pid =
        esi_spawn_serving(self, options, function, term, 0, child_prepare, fd >= 0 ? &fd : NULL);
    esi_leave();
    return ESI_LOGGED(pid);
}
