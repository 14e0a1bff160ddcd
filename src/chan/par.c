/* par.c - es_par: branches that use the stack of the process which starts them.
 *
 * The process counts in frame_refs how many of its es_par have branches. As long as that is not 0, its
 * stack is neither hibernated nor used from the top again, also if the process is killed or has a fault:
 * the scheduler then calls branches_end() and waits for the last of them. */
#include "chan/par.h"

#include <engset/par.h>
#include <pthread.h>
#include "base/assert.h"
#include "base/list.h"
#include "chan/barrier.h"
#include "link/exit_signal.h"
#include "proc/node/hooks.h"
#include "platform/clock.h"
#include "proc/process/borrowers.h"
#include "proc/process/end.h"
#include "proc/process/end_state.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/wait.h"

/* One es_par that runs. The starter makes and frees it. */
struct esi_par {
    struct esi_par *outer; /* of the same process */
    struct esi_process *starter;
    es_barrier barrier;       /* NULL: none */
    bool is_paused;           /* the starter takes no part in it */
    bool is_joining;          /* the starter waits for the branches */
    uint32_t cycle_mark;      /* proc/process/cycle.h */
    pthread_spinlock_t lock;  /* guards what follows */
    struct esi_list branches; /* those that run */
    bool is_over;             /* one has failed, or the block is left: all are killed */
    struct branch *starting;  /* the one that the starter starts now; only the starter uses this */
    es_term reason;           /* of the first one that failed: by esi_keep_outside() */
};

/* The attachment of a branch. */
struct branch {
    struct esi_attachment attachment;
    struct esi_par *par;
    struct esi_list in_par;
    uint64_t id;
    struct esi_message
        *kill_signal; /* the signal that kills it, made before it is needed; NULL: it was sent */
};

/* ---- the branches ---- */

static void kill_branch(struct branch *branch)
{
    struct esi_message *kill_signal = branch->kill_signal;
    branch->kill_signal = NULL;
    if (kill_signal)
        esi_signal_send_direct(branch->id, kill_signal);
}

/* With the lock. A branch that is started now finds `is_over`. */
static void kill_all(struct esi_par *par)
{
    par->is_over = true;
    ESI_LIST_EACH(it, &par->branches)
    {
        kill_branch(ESI_CONTAINER_OF(it, struct branch, in_par));
    }
}

/* With the lock. Returns what the caller drops without it: `reason`, of esi_keep_outside(), if another branch
 * has failed before. */
static es_term fail(struct esi_par *par, es_term reason)
{
    if (par->is_over)
        return reason;
    esi_assert(es_is_none(par->reason));
    par->reason = reason;
    kill_all(par);
    return es_none();
}

static void free_branch(struct branch *branch)
{
    if (branch->kill_signal)
        esi_message_free(branch->kill_signal);
    esi_attachment_free(branch, sizeof *branch);
}

static void branch_ended(struct esi_process *self, struct esi_attachment *attachment, es_term reason)
{
    struct branch *branch = ESI_CONTAINER_OF(attachment, struct branch, attachment);
    struct esi_par *par = branch->par;
    struct esi_process *starter = par->starter;
    bool has_failed = !es_is(reason, es_am_normal);
    es_term kept = es_none();
    if (self->is_counted_child)
        esi_borrower_add_zombie(starter, self->id);
    if (has_failed && esi_keep_outside(reason, &kept) != ES_OK) /* without the lock, as it may be long */
        kept = es_from_atom(es_am_system_limit);
    pthread_spin_lock(&par->lock);
    esi_list_remove(&branch->in_par);
    if (has_failed)
        kept = fail(par, kept);
    bool is_last = esi_list_is_empty(&par->branches);
    pthread_spin_unlock(&par->lock);
    /* The starter may have freed `par` by now. */
    free_branch(branch);
    esi_drop_outside(kept);
    if (is_last)
        esi_wake_sleeper(starter);
}

static const struct esi_attachment_kind branch_kind = {"branch", ESI_ATTACHMENT_BRANCH, branch_ended};

/* ---- the block ---- */

static bool has_branches(struct esi_par *par)
{
    pthread_spin_lock(&par->lock);
    bool has = !esi_list_is_empty(&par->branches);
    pthread_spin_unlock(&par->lock);
    return has;
}

/* Returns the reason of the first failed branch, or es_none(), in memory of esi_keep_outside(). */
static es_term free_par(struct esi_process *self, struct esi_par *par)
{
    esi_assert(esi_list_is_empty(&par->branches));
    esi_assert(self->frame_refs > 0);
    es_term reason = par->reason;
    if (par->starting) /* the starter ended while it started it */
        free_branch(par->starting);
    if (par->is_paused)
        esi_barrier_pause(par->barrier, false);
    self->extra->pars = par->outer;
    self->frame_refs--;
    pthread_spin_destroy(&par->lock);
    esi_block_free(par, sizeof *par);
    return reason;
}

static bool branches_end(struct esi_process *starter)
{
    bool has_any = false;
    for (struct esi_par *par = starter->extra->pars; par; par = par->outer) {
        pthread_spin_lock(&par->lock);
        kill_all(par);
        has_any |= !esi_list_is_empty(&par->branches);
        pthread_spin_unlock(&par->lock);
    }
    while (!has_any && starter->extra->pars)
        esi_drop_outside(free_par(starter, starter->extra->pars));
    return !has_any;
}

static struct esi_par *new_par(struct esi_process *self)
{
    struct esi_process_extra *extra = esi_process_extra(self);
    struct esi_par *par = extra ? esi_block_alloc(sizeof *par) : NULL;
    if (!par)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    *par = (struct esi_par){.outer = extra->pars, .starter = self, .reason = es_none()};
    pthread_spin_init(&par->lock, PTHREAD_PROCESS_PRIVATE);
    esi_list_init(&par->branches);
    extra->pars = par;
    self->frame_refs++;
    return par;
}

static struct branch *new_branch(struct esi_process *self, struct esi_par *par)
{
    struct branch *branch = esi_attachment_new(sizeof *branch);
    if (!branch)
        return NULL;
    branch->par = par;
    esi_list_init(&branch->in_par);
    if (esi_kill_new(self->id, &branch->kill_signal) == ES_OK)
        return branch;
    esi_attachment_free(branch, sizeof *branch);
    return NULL;
}

/* The last step before the branch `self` runs: from here on it can be killed, and counts. */
static es_err branch_register(struct esi_process *self, void *context)
{
    struct branch *branch = context;
    struct esi_par *par = branch->par;
    struct esi_chan_waiter *waiter = par->barrier ? esi_chan_waiter_of(self) : NULL;
    es_err error = ES_OK;
    if (par->barrier)
        error = waiter ? esi_barrier_enrol_as(par->barrier, waiter) : ES_ENOMEM;
    if (error != ES_OK)
        return error;
    pthread_spin_lock(&par->lock);
    if (par->is_over)
        error = ES_ECLOSED;
    else
        esi_list_push_back(&par->branches, &branch->in_par);
    branch->id = self->id;
    pthread_spin_unlock(&par->lock);
    return error;
}

/* Cleans up after a branch that was not started: there was no memory, or another branch has failed. */
static void was_not_started(struct esi_par *par)
{
    pthread_spin_lock(&par->lock);
    if (par->starting && esi_list_is_linked(&par->starting->in_par))
        esi_list_remove(&par->starting->in_par);
    (void)fail(par, es_from_atom(es_am_system_limit)); /* no effect if another one failed */
    pthread_spin_unlock(&par->lock);
    if (par->starting)
        free_branch(par->starting);
}

void esi_par_branch(struct esi_par_block *block, void (*function)(void), esi_argument argument)
{
    struct esi_process *self = esi_enter();
    struct esi_par *par = block->par;
    struct branch *branch = par->starting = new_branch(self, par);
    es_pid pid = ES_NO_PID;
    if (branch) /* ends the caller if the argument cannot be copied */
        pid = esi_spawn_branch(self, function, argument, &branch->attachment, &branch_kind, branch_register,
                               branch);
    if (es_pid_is_none(pid))
        was_not_started(par);
    par->starting = NULL; /* it may have ended already */
    esi_charge(self, 20);
    esi_leave();
}

/* All branches are started: waits for them. */
static void join(struct esi_process *self, struct esi_par_block *block)
{
    if (block->barrier && esi_barrier_has(self, block->barrier)) { /* it may have resigned */
        esi_barrier_pause(block->barrier, true);
        block->par->is_paused = true;
    }
    const uint64_t since = esi_since_now();
    block->par->is_joining = true;
    while (has_branches(block->par))
        esi_wait_since(self, ESI_NO_DEADLINE, since);
    es_term reason = free_par(self, block->par), copy = es_from_atom(es_am_normal);
    block->par = NULL;
    if (!es_is_none(reason)) {
        es_err error = esi_keep_begin(self, reason, &copy);
        esi_drop_outside(reason);
        if (error != ES_OK)
            copy = es_from_atom(es_am_system_limit);
        esi_keep_finish(self, copy);
        if (!block->reason)
            esi_end_with(self, copy);
    }
    if (block->reason)
        *block->reason = copy;
}

bool esi_par_next(struct esi_par_block *block)
{
    struct esi_process *self = esi_enter();
    if (!self)
        esi_needs_process("es_par");
    if (esi_process_is_ending(self)) /* a destructor must not wait */
        esi_badarg(self, "par");
    bool begins = !block->par;
    if (begins && block->barrier && !esi_barrier_has(self, block->barrier))
        esi_badarg(self, "par");
    if (begins) {
        block->par = new_par(self);
        block->par->barrier = block->barrier;
    } else {
        join(self, block);
    }
    esi_leave();
    return begins;
}

static void par_abandon(struct esi_process *self)
{
    struct esi_par *par = self->extra->pars;
    pthread_spin_lock(&par->lock);
    kill_all(par);
    pthread_spin_unlock(&par->lock);
    while (has_branches(par))
        esi_wait(self, ESI_NO_DEADLINE);
    esi_drop_outside(free_par(self, par));
}

void esi_par_end(struct esi_par_block *block)
{
    if (!block->par)
        return;
    struct esi_process *self = esi_enter();
    while (self->extra->pars != block->par) /* an unnoticed jump has left these */
        par_abandon(self);
    par_abandon(self);
    esi_leave();
}

const struct esi_par *esi_par_awaited(struct esi_process *p, uint32_t **cycle_mark)
{
    struct esi_par *par = p->extra ? p->extra->pars : NULL;
    if (!par || !par->is_joining)
        return NULL;
    *cycle_mark = &par->cycle_mark;
    return par;
}

const struct esi_par *esi_par_of_branch(struct esi_process *p)
{
    struct esi_attachment *attachment = esi_attachment_find(p, ESI_ATTACHMENT_BRANCH, 0);
    return attachment ? ESI_CONTAINER_OF(attachment, struct branch, attachment)->par : NULL;
}

bool esi_par_pauses(const struct esi_process *p, const struct esi_chan *barrier)
{
    const struct esi_par *par = p->extra ? p->extra->pars : NULL;
    return par && par->is_paused && esi_chan_of(par->barrier) == barrier;
}

__attribute__((constructor(150))) static void par_register(void)
{
    esi_branches_end_hook = branches_end;
    esi_par_abandon_hook = par_abandon;
}
