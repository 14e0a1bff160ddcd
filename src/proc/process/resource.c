/* resource.c - es_own(), es_own_fd(), es_close() and es_defer(): the functions that a process calls to have a
 * resource freed. own.c frees them.
 *
 * A process may be killed in the blocking call that makes or frees a resource. It records the resource, or
 * forgets it, before it ends. */
#include "proc/process/own.h"

#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <string.h>
#include "platform/os.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"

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
    return error;
}

es_err es_disown(void *resource)
{
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return ES_ENOPROC;
    es_err error =
        esi_disown(self, resource, NULL) ? ES_OK : esi_fail(self, ES_ENOTFOUND, "disown: it is not owned");
    esi_leave_unscheduled();
    return error;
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

static void close_owned(void *resource)
{
    esi_enter();
    esi_close_fd((int)(intptr_t)resource);
    esi_leave();
}

es_err esi_own_fd(struct esi_process *self, int fd)
{
    return esi_own(self, (void *)(intptr_t)fd, close_owned);
}

bool esi_disown_fd(struct esi_process *self, int fd)
{
    return esi_disown(self, (void *)(intptr_t)fd, close_owned);
}

int esi_owned_fd(const struct esi_owned *owned)
{
    return owned->destructor == close_owned ? (int)(intptr_t)owned->resource : -1;
}

es_err es_own_fd(int fd)
{
    struct esi_process *self = esi_enter_unscheduled();
    if (!self)
        return ES_ENOPROC;
    if (fd < 0)
        esi_badarg(esi_enter(), "own_fd");
    bool is_open = fcntl(fd, F_GETFD) >= 0;
    es_err error = is_open ? esi_own_fd(self, fd) : ES_EINVAL;
    if (error != ES_OK)
        esi_fail(self, error, "own_fd: descriptor %d: %s", fd,
                 is_open ? es_strerror(error) : "it is not open");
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
    struct esi_process *self = esi_enter();
    if (!self)
        return; /* it runs only at the end of the block */
    struct esi_process_extra *extra = esi_process_extra(self);
    if (!extra) {
        esi_leave();
        defer->function(defer->argument);
        esi_end_with(esi_enter(), es_from_atom(es_am_system_limit));
    }
    defer->outer = extra->defers;
    extra->defers = defer;
    esi_leave();
}

void esi_defer_run(struct esi_defer *defer)
{
    void (*function)(void *) = defer->function;
    struct esi_process *self = esi_enter();
    if (self) {
        /* Blocks are left from the innermost one outwards. Records that a longjmp skipped come before this
         * one and are skipped here too. */
        if (function)
            self->extra->defers = defer->outer;
        defer->function = NULL;
        esi_leave();
    }
    if (function)
        function(defer->argument);
}
