/* exchange/keeper.c - writes the changes of the store to its file. See keeper.h.
 *
 * Changes that come together are written together. When the file is much longer than the table, another process
 * writes the table to a new file. Calls wait for the keeper, so it goes on with the old file meanwhile, and adds
 * those changes to the new one at the end. A keeper begins with a new file: its predecessor's mailbox is lost. */
#include "keeper.h"
#include "exchange.h"
#include "handover.h"
#include "site.h"

ES_ATOMS(keeper, changed, written, datagram, keep, fetch, board, folder, rewrite);

enum {
    TOGETHER_MAX = 256,
    COMPLAIN_MS = 60000,
    RETRY_MS = 1000,
    ASK_MS = 1000,
    AGAIN_MS = 10,
    WRITE_MS = 400
};
enum { GROWTH = 3, SLACK_BYTES = 1 << 20 };

typedef struct {
    int fd;                           /* < 0: the file lacks changes, and must be replaced */
    int64_t free_bytes;               /* how much may be appended until it is replaced */
    es_pid writer;                    /* writes the new file */
    es_table unwritten, since_writer; /* their keys are the names that have changed */
    int64_t retry_at_ms, silent_until_ms;
    int message_count, waiting_count; /* since the last write */
    bool needs_sync;
    es_term waiting[TOGETHER_MAX]; /* {datagram, Name, Ip, Port, Bytes}, or whom to answer */
} keeper_state;

/* ---- a new file ---- */

static void keeper_close(keeper_state *self)
{
    if (self->fd >= 0)
        es_close(self->fd);
    self->fd = -1;
}

static void keeper_complain(keeper_state *self, es_bin cause)
{
    self->retry_at_ms = exchange_now_ms() + RETRY_MS;
    if (exchange_now_ms() < self->silent_until_ms)
        return;
    self->silent_until_ms = exchange_now_ms() + COMPLAIN_MS;
    es_log(ES_LOG_ERROR,
           "%.*s: a restart may forget registrations and calls until the directory can be written",
           (int)cause.size, (const char *)cause.data);
}

static es_bin bytes_of(const char *text)
{
    return es_bytes(text, strlen(text));
}

static void keeper_write_table(void)
{
    char path[SITE_PATH_MAX];
    site_path("store.new", path);
    if (!store_write(path, es_from_atom(exchange_store)))
        es_exit(ES_TUPLE(es_am_shutdown, es_last_detail()));
}

static void keeper_start_writer(keeper_state *self)
{
    if (es_pid_is_none(self->writer))
        self->writer = es_spawn_link(keeper_write_table);
}

/* False: es_last_detail() has the cause. */
static bool keeper_replace_file(keeper_state *self)
{
    char path[SITE_PATH_MAX], new_path[SITE_PATH_MAX];
    es_file_info file;
    site_path("store", path);
    site_path("store.new", new_path);
    const int fd = es_file_open(new_path, O_WRONLY | O_APPEND, 0);
    if (fd < 0)
        return false;
    keeper_close(self);
    self->fd = fd;
    const int folder_fd = es_file_open(site->folder, O_RDONLY, 0);
    const bool is_replaced = folder_fd >= 0 &&
                             store_append(fd, es_from_atom(exchange_store), self->since_writer) >= 0 &&
                             es_file_sync(fd) == ES_OK && es_file_stat(new_path, &file) == ES_OK &&
                             es_file_rename(new_path, path) == ES_OK && es_file_sync(folder_fd) == ES_OK;
    if (folder_fd >= 0)
        es_close(folder_fd);
    if (is_replaced)
        self->free_bytes = GROWTH * file.size_bytes + SLACK_BYTES;
    else
        keeper_close(self);
    return is_replaced;
}

static void keeper_on_writer_exit(keeper_state *self, es_term reason)
{
    es_bin cause = bytes_of("the process that writes the store has exited");
    (void)!es_match(reason, ES_TUPLE(es_am_shutdown, &cause));
    if (!es_is(reason, es_am_normal))
        keeper_complain(self, cause);
    else if (!handover_is_old() && !keeper_replace_file(self))
        keeper_complain(self, bytes_of(es_last_detail()));
    self->writer = ES_NO_PID;
    es_table_clear(self->since_writer);
}

/* Replaces the file now, if it lacks changes. */
static void keeper_catch_up(keeper_state *self)
{
    es_term reason;
    if (self->fd >= 0)
        return;
    keeper_start_writer(self);
    if (es_pid_is_none(self->writer))
        return;
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, self->writer, &reason))
            keeper_on_writer_exit(self, reason);
    }
}

/* ---- changes ---- */

static bool keeper_has_file(void)
{
    return site->folder[0] && !handover_is_old();
}

static void keeper_append(keeper_state *self)
{
    const int64_t size =
        self->fd < 0 ? 0 : store_append(self->fd, es_from_atom(exchange_store), self->unwritten);
    if (size < 0 || (size > 0 && self->needs_sync && es_file_sync(self->fd) != ES_OK))
        keeper_close(self);
    self->free_bytes -= size;
    if (self->needs_sync)
        keeper_catch_up(self);
    if ((self->fd < 0 || self->free_bytes < 0) && exchange_now_ms() >= self->retry_at_ms)
        keeper_start_writer(self);
}

/* Whether the file is that of a new OS process. Waits until its keeper answers, or this node has its name back:
 * until then a change that is sent there is lost. */
static bool keeper_has_successor(void)
{
    while (handover_is_old()) {
        if (es_try_ask(ES_AT(keeper, exchange->node), ES_TUPLE(fetch, board), ASK_MS, ES_ANY) == ES_OK)
            return true;
        es_sleep(AGAIN_MS);
    }
    return false;
}

static es_answer keeper_flush(keeper_state *self)
{
    es_bin name, bytes;
    struct sip_address to;
    if (keeper_has_file())
        keeper_append(self);
    /* Also what has just been written: the new OS process may have read the file before. */
    const bool is_passed_on = self->message_count > 0 && keeper_has_successor();
    es_table_each(self->unwritten, &name, ES_ANY) {
        if (is_passed_on)
            es_cast(
                ES_AT(keeper, exchange->node),
                ES_TUPLE(keep, name, es_table_lookup(exchange_store, name, &bytes) ? bytes : bytes_of("")));
        es_table_delete(self->unwritten, name);
    }
    for (int i = 0; i < self->waiting_count; i++) {
        if (es_match(self->waiting[i], ES_TUPLE(datagram, ES_ANY, &to.ip, &to.port, &bytes)))
            exchange_send(to, (const char *)bytes.data, bytes.size);
        else
            es_reply_to(self->waiting[i], es_am_ok);
        es_drop(self->waiting[i]);
    }
    self->message_count = self->waiting_count = 0;
    self->needs_sync = false;
    return es_noreply();
}

/* The timeout comes when no other message waits. */
static es_answer keeper_flush_soon(keeper_state *self)
{
    return ++self->message_count == TOGETHER_MAX ? keeper_flush(self) : es_with_timeout(es_noreply(), 0);
}

/* ---- the server ---- */

static es_answer keeper_cast(keeper_state *self, es_term message)
{
    es_bin name, text;
    if (es_is(message, rewrite)) {
        keeper_close(self);
        self->needs_sync = true;
        return keeper_flush(self);
    }
    if (es_match(message, ES_TUPLE(keep, &name, &text))) { /* from the OS process before this one */
        store_change(es_from_atom(exchange_store), name, text);
    } else if (es_match(message, ES_TUPLE(datagram, &name, ES_ANY, ES_ANY, ES_ANY))) {
        self->waiting[self->waiting_count] = es_keep(message);
        self->waiting_count++;
        self->needs_sync = true;
    } else if (!es_match(message, ES_TUPLE(changed, &name))) {
        return es_unknown(message);
    }
    if (es_table_insert(self->unwritten, name, true) != ES_OK ||
        (!es_pid_is_none(self->writer) && es_table_insert(self->since_writer, name, true) != ES_OK))
        return es_stop(es_am_system_limit);
    return keeper_flush_soon(self);
}

/* By {fetch, board} the keeper of each version asks whether its successor is up. */
static es_answer keeper_call(keeper_state *self, es_term request, es_from from)
{
    if (!es_is(request, written) && !es_match(request, ES_TUPLE(fetch, board)))
        return es_unknown(request);
    self->waiting[self->waiting_count] = es_keep(from);
    self->waiting_count++;
    return keeper_flush_soon(self);
}

static es_answer keeper_info(keeper_state *self, es_term message)
{
    es_term reason;
    if (!es_match(message, ES_TUPLE(es_am_EXIT, self->writer, &reason)))
        return es_unknown(message);
    keeper_on_writer_exit(self, reason);
    return keeper_flush(self);
}

static es_answer keeper_init(keeper_state *self, es_term args)
{
    (void)args;
    es_trap_exit(true); /* also so that the supervisor's shutdown comes behind the last changes */
    self->fd = -1;
    if (es_table_new(NULL, &self->unwritten) != ES_OK || es_table_new(NULL, &self->since_writer) != ES_OK)
        return es_stop(es_am_system_limit);
    if (!keeper_has_file())
        return es_ok();
    keeper_catch_up(self);
    return self->fd >= 0 ? es_ok() : es_stop(ES_TUPLE(es_am_error, folder));
}

static void keeper_terminate(keeper_state *self, es_term reason)
{
    self->needs_sync = true;
    if (es_is(reason, es_am_shutdown))
        keeper_flush(self);
}

ES_SERVER(keeper_server, keeper_state, .init = keeper_init, .cast = keeper_cast, .call = keeper_call,
          .info = keeper_info, .timeout = keeper_flush, .terminate = keeper_terminate);

/* ---- for other processes ---- */

/* A damaged file is put aside for people to look at. */
const char *keeper_open(void)
{
    char path[SITE_PATH_MAX], aside[SITE_PATH_MAX];
    es_term all;
    es_bin bytes = {0};
    int64_t line;
    if (es_table_new(&(es_table_options){.name = exchange_store, .access = ES_TABLE_PUBLIC}, NULL) != ES_OK)
        return es_last_detail();
    const es_err error = site_path("store", path) ? es_file_read_all(path, &all) : ES_ENOTFOUND;
    if (error != ES_OK)
        return error == ES_ENOTFOUND ? NULL : es_last_detail();
    es_get_bin(all, &bytes);
    site_path("store.damaged", aside);
    const enum store_finding found = store_read(es_from_atom(exchange_store), bytes, &line);
    if (found == STORE_TORN)
        es_log(ES_LOG_NOTICE, "%s: the last change was only partly written, and is ignored", path);
    if (found == STORE_DAMAGED) {
        es_close(es_file_open(aside, O_WRONLY | O_CREAT, 0600)); /* the copy keeps this mode */
        es_log(ES_LOG_ERROR, "%s: line %lld is damaged, and is ignored; the original file is %s", path,
               (long long)line, es_file_write_all(aside, bytes) == ES_OK ? aside : "lost");
    }
    es_drop(all);
    return found == STORE_FOREIGN ? "the folder's file 'store' has a changed first line, or is from a newer "
                                    "version: use that version, or move the file away"
                                  : NULL;
}

void keeper_keep(const char *name, const char *text)
{
    store_change(es_from_atom(exchange_store), bytes_of(name), bytes_of(text));
    if ((site->folder[0] || handover_is_old()) && es_cast(keeper, ES_TUPLE(changed, name)) == ES_ENOMEM)
        es_exit(es_am_system_limit);
}

void keeper_await_write(void)
{
    if (keeper_has_file())
        (void)!es_try_ask(keeper, written, WRITE_MS, ES_ANY);
}

void keeper_keep_and_tell(const char *name, const char *text, struct sip_address to, const char *bytes,
                          size_t length)
{
    store_change(es_from_atom(exchange_store), bytes_of(name), bytes_of(text));
    es_cast(keeper, ES_TUPLE(datagram, name, to.ip, to.port, es_bytes(bytes, length)));
}
