/* resource.c - es_own(), es_own_fd(), es_close() and es_defer(): the functions that a process calls to have a
 * resource freed. own.c frees them.
 *
 * A process may be killed in the blocking call that makes or frees a resource. It records the resource, or
 * forgets it, before it ends. */
#include "proc/process/own.h"

#include <dirent.h>
#include <errno.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include "base/shadow.h"
#include "platform/os.h"
#include "proc/node/fork.h"
#include "proc/node/hooks.h"
#include "proc/process/charge.h"
#include "proc/process/defer.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"

/* ---- destructors ---- */

es_err es_own(void *resource, void (*destructor)(void *resource))
{
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return ES_ENOPROC;
    if (!destructor)
        esi_badarg(esi_enter(), "own");
    es_err error = esi_own(self, resource, destructor);
    if (error != ES_OK)
        esi_fail(self, error, "own: %s", es_strerror(error));
    esi_leave_unscheduled();
    if (esi_counts_all_memory(self)) {
        esi_memory_enforce(esi_enter());
        esi_leave();
    }
    return error;
}

/* Gives up a block or a stream of .owns_allocations. False: `self` does not own it. */
static bool allocation_disown(struct esi_process *self, void *resource)
{
    struct esi_allocations *owner = self->extra ? self->extra->owner : NULL;
    const enum esi_owned_kind kind = owner ? esi_shadow.disown(owner, resource) : ESI_OWNED_NOTHING;
    if (kind == ESI_OWNED_FILE)
        esi_disown_fd(self, fileno_unlocked(resource));
    if (kind == ESI_OWNED_DIRECTORY)
        esi_disown_fd(self, dirfd(resource));
    return kind != ESI_OWNED_NOTHING;
}

es_err es_disown(void *resource)
{
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return ES_ENOPROC;
    const bool was_registered = esi_disown(self, resource, NULL);
    const bool was_allocated = allocation_disown(self, resource);
    const es_err error =
        was_registered || was_allocated ? ES_OK : esi_fail(self, ES_ENOTFOUND, "disown: it is not owned");
    esi_leave_unscheduled();
    return error;
}

/* relaxed: this thread has written `current`. */
bool es_was_interrupted(void)
{
    const struct esi_worker *w = esi_worker_self();
    const struct esi_process *self = w ? atomic_load_explicit(&w->current, memory_order_relaxed) : NULL;
    return self && self->was_interrupted;
}

/* ---- descriptors ---- */

/* The processes that wait for `fd` are told before its number can be used again. In the runtime: no kill
 * comes between. */
int esi_close_fd(int fd)
{
    if (esi_descriptor_hooks.closing)
        esi_descriptor_hooks.closing(fd);
    int result = esi_os_close(fd);
    if (esi_descriptor_hooks.closed)
        esi_descriptor_hooks.closed();
    return result;
}

void esi_close_claim(esi_claim claim)
{
    if (esi_claim_end_checked(claim))
        esi_close_fd(esi_claim_fd(claim));
}

/* The resource is a claim. A process has at most one for each number. */
static void close_owned(void *resource)
{
    esi_enter();
    esi_close_claim((uintptr_t)resource);
    esi_leave();
}

/* The claim of `self` to `fd`, valid or void; 0: it has none. */
static esi_claim claim_find(struct esi_process *self, int fd)
{
    if (!self->extra)
        return 0;
    ESI_LIST_EACH(it, &self->extra->owned)
    {
        const struct esi_owned *owned = ESI_CONTAINER_OF(it, struct esi_owned, in_owned);
        if (owned->destructor == close_owned && esi_claim_fd((uintptr_t)owned->resource) == fd)
            return (uintptr_t)owned->resource;
    }
    return 0;
}

esi_claim esi_take_claim(struct esi_process *self, int fd)
{
    const esi_claim claim = claim_find(self, fd);
    if (!claim)
        return 0;
    esi_disown(self, (void *)(uintptr_t)claim, close_owned);
    if (esi_claim_is_valid(claim))
        return claim;
    esi_close_claim(claim); /* closes nothing */
    return 0;
}

es_err esi_own_claim(struct esi_process *self, esi_claim claim)
{
    const int fd = esi_claim_fd(claim);
    if (!esi_claim_is_valid(claim)) {
        esi_close_claim(claim); /* closes nothing */
        return ES_OK;
    }
    if (esi_fd_has_void_claims(fd))
        esi_disown_fd(self, fd); /* or a process that calls close(2) in a loop would collect them */
    esi_claim_set_owner(claim, self->id);
    if (self->extra && self->extra->owner) /* a destructor or a stream may still need it: allocations.h */
        return esi_own_last(self, (void *)(uintptr_t)claim, close_owned);
    return esi_own(self, (void *)(uintptr_t)claim, close_owned);
}

es_err esi_own_fd(struct esi_process *self, int fd)
{
    esi_claim claim;
    es_err error = esi_claim_make(fd, &claim);
    if (error != ES_OK)
        return error;
    error = esi_own_claim(self, claim);
    if (error != ES_OK)
        esi_claim_end(claim);
    return error;
}

bool esi_disown_fd(struct esi_process *self, int fd)
{
    const esi_claim claim = esi_take_claim(self, fd);
    return claim && esi_claim_end(claim);
}

bool esi_owns_fd(struct esi_process *self, int fd)
{
    const esi_claim claim = claim_find(self, fd);
    return claim && esi_claim_is_valid(claim);
}

int esi_owned_fd(const struct esi_owned *owned)
{
    const esi_claim claim = (uintptr_t)owned->resource;
    return owned->destructor == close_owned && esi_claim_is_valid(claim) ? esi_claim_fd(claim) : -1;
}

es_err es_own_fd(int fd)
{
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return ES_ENOPROC;
    if (fd < 0)
        esi_badarg(esi_enter(), "own_fd");
    const es_err error = esi_own_fd(self, fd);
    if (error != ES_OK)
        esi_fail(self, error, "own_fd: descriptor %d: %s", fd,
                 error == ES_EINVAL ? "it is not open" : es_strerror(error));
    else if (esi_claim_hooks.owned)
        esi_claim_hooks.owned(fd, self->id);
    esi_leave_unscheduled();
    return error;
}

/* In the runtime, so that no kill comes between esi_disown_fd() and esi_close_fd(). */
es_err es_close(int fd)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return ES_ENOPROC;
    es_err error = ES_OK;
    if (!esi_disown_fd(self, fd))
        error = esi_fail(self, ES_ENOTFOUND, "close: descriptor %d is not this process's", fd);
    else if (esi_close_fd(fd) != 0)
        error = esi_fail(self, ES_EOS, "close: descriptor %d: %s", fd, strerror(*es_errno()));
    esi_leave();
    return error;
}

/* ---- defers ---- */

void esi_defer_push(struct esi_defer *defer)
{
    struct esi_process *self = esi_fork_is_copy() ? NULL : esi_enter();
    if (!self)
        return; /* it runs only at the end of the block */
    const bool is_added = esi_defers_add(self, defer);
    esi_leave();
    if (is_added)
        return;
    defer->function(defer->argument);
    esi_end_with(esi_enter(), es_from_atom(es_am_system_limit));
}

void esi_defer_run(struct esi_defer *defer)
{
    struct esi_process *self = esi_fork_is_copy() ? NULL : esi_enter();
    if (self) {
        esi_defers_remove(self, defer);
        esi_leave();
    }
    if (defer->function)
        defer->function(defer->argument);
}
