/* target.c - opens what a handler writes to, a file or the journal. Opens it again when the file was renamed
 * or removed, or the journal was restarted. */
#include <engset/logger.h>

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "log/handler.h"
#include "platform/clock.h"
#include "platform/os.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

#define JOURNAL "/run/systemd/journal/socket"

int esi_log_open(const char *path)
{
    return open(path, O_WRONLY | O_APPEND | O_CREAT | O_CLOEXEC, 0640);
}

int esi_journal_open(const char *path)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    path = path ? path : JOURNAL;
    if (strnlen(path, sizeof address.sun_path) == sizeof address.sun_path) {
        errno = ENAMETOOLONG;
        return -1;
    }
    memcpy(address.sun_path, path, strlen(path) + 1);
    int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0)
        return -1;
    if (connect(descriptor, (const struct sockaddr *)&address, sizeof address) == 0)
        return descriptor;
    int why = errno;
    close(descriptor);
    errno = why;
    return -1;
}

/* ---------------------------------------------------------------- opening again, in the handler's reader */

static void change_to(struct esi_log_handler *o, int descriptor)
{
    close(o->about.descriptor);
    o->about.descriptor = descriptor;
    o->is_torn = false; /* the incomplete line is in the other file */
    o->told_of_path = false;
}

static bool is_moved(const struct esi_log_handler *o)
{
    struct stat here, there;
    if (fstat(o->about.descriptor, &here) != 0)
        return false;
    if (stat(o->target.path, &there) != 0)
        return errno == ENOENT;
    return here.st_ino != there.st_ino || here.st_dev != there.st_dev;
}

/* Returns whether to check the path before the next event, and notes that check. Its two system calls cost
 * more than the write. So one check serves the events that were logged before it: they belong in the file that
 * it finds. A long queue gets further checks, since a tool may soon compress the file that it has renamed. */
static bool target_begin_check(struct esi_log_handler *o)
{
    enum { EVENTS_PER_CHECK_MAX = 32 };
    /* relaxed: only the reader writes `done`, and an older value of `pushed` only causes an earlier check. */
    const uint64_t done = atomic_load_explicit(&o->done, memory_order_relaxed);
    if (done < o->path_checked_until)
        return false;
    const uint64_t pushed = atomic_load_explicit(&o->pushed, memory_order_relaxed);
    o->path_checked_until = pushed < done + EVENTS_PER_CHECK_MAX ? pushed : done + EVENTS_PER_CHECK_MAX;
    return true;
}

/* Reports the failure to the other handlers, once. */
static void tell_stuck(struct esi_log_handler *o, int error)
{
    char text[200 + PATH_MAX];
    if (o->told_of_path)
        return;
    o->told_of_path = true;
    int length = snprintf(
        text, sizeof text,
        "the log's handler %s cannot open %s again: %s; it keeps writing to the old file, and will retry",
        o->id, o->target.path, strerrordesc_np(error));
    struct esi_log_event event = {
        .ns = esi_log_now_ns(), .level = ESI_LOG_ERROR, .message = text, .message_length = (size_t)length};
    esi_handlers_put(&event, o);
}

void esi_handler_follow(struct esi_log_handler *o)
{
    /* acquire: pairs with the release in esi_handler_take_fresh(). */
    int fresh = atomic_exchange_explicit(&o->fresh, -1, memory_order_acquire);
    const bool checks_path = fresh < 0 && o->target.kind == ESI_HANDLER_FILE && target_begin_check(o);
    if (checks_path && is_moved(o)) {
        fresh = esi_log_open(o->target.path);
        if (fresh < 0)
            tell_stuck(o, errno);
    }
    if (fresh >= 0)
        change_to(o, fresh);
}

bool esi_handler_reconnect(struct esi_log_handler *o)
{
    int error = errno;
    bool is_gone = error == ECONNREFUSED || error == ECONNRESET || error == ENOTCONN || error == EPIPE;
    int fresh = is_gone ? esi_journal_open(o->target.path[0] ? o->target.path : NULL) : -1;
    if (fresh >= 0)
        change_to(o, fresh);
    errno = error;
    return fresh >= 0;
}

/* ---------------------------------------------------------------- on request */

es_err es_log_reopen(const char *id)
{
    struct esi_handler_target target;
    struct esi_process *self = esi_enter();
    struct esi_log_handler *o = id ? esi_handler_find(id) : NULL;
    es_err error = o && esi_handler_target(o, &target) ? ES_OK : ES_ENOTFOUND;
    if (self)
        esi_leave();
    if (error != ES_OK || target.kind == ESI_HANDLER_GIVEN)
        return error != ES_OK ? error : ES_EINVAL;
    const char *path = target.path[0] ? target.path : NULL;
    int fresh = target.kind == ESI_HANDLER_FILE ? esi_log_open(path) : esi_journal_open(path);
    if (fresh < 0)
        return ES_EOS;
    self = esi_enter();
    bool is_taken = esi_handler_take_fresh(o, target.claim, fresh);
    if (self)
        esi_leave();
    return is_taken ? ES_OK : ES_ENOTFOUND;
}
