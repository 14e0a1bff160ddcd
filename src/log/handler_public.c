/* handler_public.c - adds and removes log handlers. A handler that is a function runs in a process of its
 * own. A fault in it ends only that process. */
#include <engset/logger.h>

#include <engset/link.h>
#include <engset/proc.h>
#include <engset/receive.h>
#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "log/handler.h"
#include "platform/clock.h"
#include "platform/os.h"
#include "proc/node/status.h"
#include "proc/process/own.h"
#include "proc/process/process.h"
#include "proc/schedule/enter.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(log_event);

/* ---------------------------------------------------------------- handlers that write */

/* Closes the descriptor if the library opened it and no handler can be claimed for it. */
static es_err add_writer(const char *id, es_log_level level, const struct esi_handler_about *about)
{
    struct esi_log_handler *handler;
    struct esi_process *self = esi_enter();
    es_err error = esi_handler_claim(id, about, &handler);
    if (error == ES_OK)
        esi_handler_open(handler, (int)level);
    else if (about->owns_descriptor)
        close(about->descriptor);
    if (self)
        esi_leave();
    return error;
}

es_err es_log_add_descriptor(const char *id, es_log_level level, es_log_format format, int descriptor)
{
    return add_writer(
        id, level,
        &(struct esi_handler_about){.write = esi_write_lines, .format = format, .descriptor = descriptor});
}

/* The path stays valid when the program changes its directory. False: errno gives the reason. */
static bool handler_public_make_absolute(const char *path, char out[PATH_MAX])
{
    size_t length = 0;
    if (path[0] != '/') {
        if (!getcwd(out, PATH_MAX - 1))
            return false;
        length = strlen(out);
        out[length++] = '/';
    }
    if (length + strlen(path) >= PATH_MAX) {
        *es_errno() = ENAMETOOLONG;
        return false;
    }
    strcpy(out + length, path);
    return true;
}

es_err es_log_add_file(const char *id, es_log_level level, es_log_format format, const char *path)
{
    char absolute[PATH_MAX];
    esi_os_keep_standard();
    int descriptor = handler_public_make_absolute(path, absolute) ? esi_log_open(absolute) : -1;
    if (descriptor < 0)
        return ES_EOS;
    return add_writer(id, level,
                      &(struct esi_handler_about){.write = esi_write_lines,
                                                  .format = format,
                                                  .descriptor = descriptor,
                                                  .owns_descriptor = true,
                                                  .kind = ESI_HANDLER_FILE,
                                                  .path = absolute});
}

es_err es_log_add_journal(const char *id, es_log_level level, const char *path)
{
    esi_os_keep_standard();
    int descriptor = esi_journal_open(path);
    if (descriptor < 0)
        return ES_EOS;
    return add_writer(id, level,
                      &(struct esi_handler_about){.write = esi_write_journal,
                                                  .descriptor = descriptor,
                                                  .owns_descriptor = true,
                                                  .kind = ESI_HANDLER_JOURNAL,
                                                  .path = path});
}

/* ---------------------------------------------------------------- handlers that are functions */

static const char *text_of(const struct esi_text *text)
{
    return text->bytes ? text->bytes : "";
}

/* The event in the form of the public interface. `fields` provides the memory for its fields. */
static es_log_event public_event(const struct esi_log_event *e, es_log_field fields[ESI_LOG_FIELDS])
{
    for (int i = 0; i < e->field_count; i++)
        fields[i] = (es_log_field){e->fields[i].key, e->fields[i].value};
    return (es_log_event){
        .level = (es_log_level)e->level,
        .time_ns = (int64_t)e->ns,
        .message = e->message,
        .code = e->code ? e->code : "",
        .file = e->file ? e->file : "",
        .line = e->line,
        .pid = text_of(&e->who.pid),
        .name = text_of(&e->who.name),
        .label = text_of(&e->who.label),
        .application = text_of(&e->who.application),
        .fields = fields,
        .field_count = e->field_count,
    };
}

static bool handler_public_next_event(struct esi_log_handler *handler, bool *is_over)
{
    struct esi_process *self = esi_enter();
    bool is_there = esi_handler_next(handler, is_over);
    esi_charge(self, 1);
    esi_leave();
    return is_there;
}

static es_err handler_public_handle(struct esi_log_handler *handler)
{
    es_log_field fields[ESI_LOG_FIELDS];
    es_log_event event = public_event(&handler->record.event, fields);
    es_err error = handler->about.handle(&event, handler->about.handle_state);
    esi_enter();
    esi_handler_done(handler, error == ES_OK);
    esi_leave();
    return error;
}

/* Exit hook: removes the handler from the log, however its process ended. */
static void leave_log(void *handler)
{
    struct esi_log_handler *o = handler;
    bool was_asked = o->state == ESI_HANDLER_CLOSING;
    char id[ESI_LOG_ID_BYTES];
    memcpy(id, o->id, sizeof id);
    esi_enter();
    esi_handler_give(o);
    esi_leave();
    if (!was_asked && !esi_node_is_over())
        es_log(ES_LOG_ERROR, "the log's handler %s exited and is removed", id);
}

/* The process gets one message when events wait. It then takes all of them, one by one. */
static void handler_main(struct esi_log_handler *handler)
{
    bool is_over = false;
    /* the handler does not end with the application that added it */
    es_set_group_leader(es_self(), es_self());
    esi_start_marks(false); /* what the callback starts is the program's */
    es_err error = esi_own_private(handler, leave_log);
    if (error != ES_OK) {
        leave_log(handler);
        return;
    }
    es_label("log %.24s", handler->id);
    while (!is_over && error == ES_OK) {
        es_receive {
            es_case(log_event) {
            }
        }
        while (error == ES_OK && handler_public_next_event(handler, &is_over))
            error = handler_public_handle(handler);
    }
    if (error != ES_OK)
        es_log(ES_LOG_ERROR, "the log's handler %s returned %s", handler->id, es_strerror(error));
}

es_err es_log_add_handler(const char *id, es_log_level level,
                          es_err (*handle_event)(const es_log_event *event, void *state), void *state)
{
    struct esi_log_handler *handler;
    struct esi_process *self = esi_enter();
    es_err error = esi_handler_claim(
        id, &(struct esi_handler_about){.handle = handle_event, .handle_state = state, .descriptor = -1},
        &handler);
    if (self)
        esi_leave();
    if (error != ES_OK)
        return error;
    uint64_t claim = handler->target.claim;
    es_pid pid = es_spawn(handler_main, handler);
    self = esi_enter();
    if (es_pid_is_none(pid))
        esi_handler_give(handler);
    else
        esi_handler_open_for(handler, claim, (int)level, pid.id);
    if (self)
        esi_leave();
    return es_pid_is_none(pid) ? es_last_error() : ES_OK;
}

/* ---------------------------------------------------------------- all handlers */

enum { GONE_MS = 1000 };

static void wait_1_ms(struct esi_process *self)
{
    if (self)
        es_sleep(1);
    else
        nanosleep(&(struct timespec){.tv_nsec = 1000000}, NULL);
}

/* Closes the handler. Returns the pid of its process if the handler is a function, otherwise 0. */
static uint64_t shut(struct esi_log_handler *handler, bool *is_read)
{
    uint64_t pid = handler->pid;
    *is_read = esi_handler_shut(handler);
    return pid;
}

static bool is_gone(struct esi_log_handler *handler, bool is_enough)
{
    struct esi_process *self = esi_enter();
    bool gone = esi_handler_is_gone(handler, is_enough);
    if (self)
        esi_leave();
    return gone;
}

es_err es_log_remove_handler(const char *id)
{
    bool is_read = false;
    uint64_t pid = 0;
    struct esi_process *self = esi_enter();
    struct esi_log_handler *handler = id ? esi_handler_find(id) : NULL;
    es_err error = ES_OK;
    if (!handler)
        error = ES_ENOTFOUND;
    else if (self && handler->pid == self->id)
        error = ES_EBUSY;
    else
        pid = shut(handler, &is_read);
    if (self)
        esi_leave();
    for (int i = 0; is_read && i <= GONE_MS && !is_gone(handler, i == GONE_MS); i++)
        wait_1_ms(self);
    if (pid) /* in case the function hangs */
        es_send_exit((es_pid){.id = pid}, es_am_kill);
    return error;
}

es_err es_log_handler_counts(const char *id, es_log_counts *out)
{
    struct esi_process *self = esi_enter();
    struct esi_log_handler *o = id ? esi_handler_find(id) : NULL;
    if (o) {
        /* relaxed: the counts are only displayed */
        uint64_t done = atomic_load_explicit(&o->done, memory_order_relaxed);
        *out = (es_log_counts){.handled = (int64_t)atomic_load_explicit(&o->handled, memory_order_relaxed),
                               .dropped = (int64_t)atomic_load_explicit(&o->dropped, memory_order_relaxed),
                               .lost = (int64_t)atomic_load_explicit(&o->lost, memory_order_relaxed),
                               .waiting =
                                   (int64_t)(atomic_load_explicit(&o->pushed, memory_order_relaxed) - done)};
    }
    if (self)
        esi_leave();
    return o ? ES_OK : ES_ENOTFOUND;
}

es_err es_log_flush(int64_t timeout_ms)
{
    uint64_t marks[ESI_LOG_HANDLERS];
    if (timeout_ms < 0 && timeout_ms != ES_INFINITY)
        return ES_EINVAL;
    int64_t waited_ms = 0;
    for (int i = 0; i < ESI_HANDLERS_WAITS; i++) {
        struct esi_process *self = esi_enter();
        esi_handlers_mark(marks, true);
        if (self)
            esi_leave();
        for (; !esi_handlers_reached(marks); waited_ms++) {
            if (waited_ms > timeout_ms && timeout_ms != ES_INFINITY)
                return i == 0 ? ES_ETIMEOUT : ES_OK;
            wait_1_ms(self);
        }
    }
    return ES_OK;
}
