/* exchange/keeper.c - keeps what must outlive those who work with it, on disk if there is a folder.
 *
 * What ets' heir is to a table, this process is to the registrar's bindings, the dialogs that are up, and the
 * board's figures. Changes that come together are written together, and synced once when a telephone waits to
 * hear of one. The file grows by each change, and is written anew when it is much longer than what it says.
 *
 * When the keeper itself has crashed it reads the file, and asks all for what they have: what was in its
 * mailbox is lost. */
#include "exchange.h"
#include "handover.h"
#include "saved.h"
#include "site.h"
#include "store.h"

ES_ATOMS(keep, fetch, registrar, board, hand_over, keeper, folder, rewrite);

enum { TOGETHER_MAX = 256, COMPLAIN_S = 60, WRITTEN_MAX = 16 * STORE_LINE_MAX, ASK_MS = 1000, AGAIN_MS = 10 };

typedef struct {
    struct store store;
    es_term figures;
    int fd;                        /* < 0: there is no folder, or the file could not be written */
    bool is_behind;                /* the file lacks changes: it is written anew */
    int64_t silent_until_ns;       /* no complaints before */
    int told;                      /* who waits to hear that the changes are on disk: */
    es_term waiting[TOGETHER_MAX]; /* {keep, Name, Text, Ip, Port, Datagram} */
    size_t length;
    char bytes[WRITTEN_MAX];
    char path[SITE_PATH_MAX]; /* "": no folder */
} keeper_state;

/* ---- the file ---- */

static void complain(keeper_state *self)
{
    if (es_now_ns() < self->silent_until_ns)
        return;
    self->silent_until_ns = es_now_ns() + COMPLAIN_S * INT64_C(1000000000);
    es_log(ES_LOG_ERROR, "%s: who registers now is forgotten by a restart, until there is room again",
           es_last_detail());
}

/* The whole table in a new file, which takes the old one's place in one step. */
static bool write_anew(keeper_state *self)
{
    size_t length;
    char *bytes = store_write_all(&self->store, &length);
    if (self->fd >= 0)
        es_close(self->fd);
    self->fd = -1;
    self->is_behind = es_file_write_all(self->path, es_bytes(bytes, length)) != ES_OK ||
                      (self->fd = (int)es_file_open(self->path, O_WRONLY | O_APPEND, 0)) < 0;
    es_free(bytes);
    return !self->is_behind;
}

static bool append(keeper_state *self)
{
    return es_file_write(self->fd, self->bytes, self->length) >= 0 &&
           (self->told == 0 || es_file_sync(self->fd) == ES_OK);
}

/* Whether the store is that of a new OS process. Waits until its keeper answers, or this node has its name back:
 * until then a change that is sent there is lost. */
static bool has_successor(void)
{
    while (handover_is_old()) {
        if (es_try_ask(ES_AT(keeper, exchange->node), ES_TUPLE(fetch, board), ASK_MS, ES_ANY) == ES_OK)
            return true;
        es_sleep(AGAIN_MS);
    }
    return false;
}

static void pass_on_changes(const keeper_state *self)
{
    es_bin name, text;
    const char *line = self->bytes, *const last = line + self->length;
    for (const char *end; (end = memchr(line, '\n', (size_t)(last - line))); line = end + 1)
        if (store_read_change(line, (size_t)(end - line), &name, &text))
            es_cast(ES_AT(keeper, exchange->node), ES_TUPLE(keep, name, text));
}

static es_answer write_changes(keeper_state *self)
{
    es_bin bytes;
    unsigned ip, port;
    if (self->path[0] && self->length > 0 && !handover_is_old()) {
        self->is_behind = self->is_behind || store_is_long(&self->store) || !append(self);
        if (self->is_behind && !write_anew(self))
            complain(self);
    }
    /* Also what has just been written: the new OS process may have read the file before. */
    if (self->length > 0 && has_successor())
        pass_on_changes(self);
    self->length = 0;
    while (self->told > 0) {
        es_term change = self->waiting[--self->told];
        if (es_match(change, ES_TUPLE(keep, ES_ANY, ES_ANY, &ip, &port, &bytes)))
            exchange_send((struct sip_address){ip, (uint16_t)port}, (const char *)bytes.data, bytes.size);
        es_drop(change);
    }
    return es_noreply();
}

/* Left out: a torn last line, of which no telephone was told. What was damaged is put aside for people to
 * look at. */
static const char *read_file(keeper_state *self)
{
    es_term all;
    es_bin bytes = {0};
    int64_t line;
    char aside[SITE_PATH_MAX + 8];
    es_err error = es_file_read_all(self->path, &all);
    if (error == ES_ENOTFOUND)
        return NULL;
    if (error != ES_OK)
        return es_last_detail();
    es_get_bin(all, &bytes);
    snprintf(aside, sizeof aside, "%s.damaged", self->path);
    const enum store_finding found = store_read(&self->store, bytes, &line);
    if (found == STORE_TORN)
        es_log(ES_LOG_NOTICE, "%s: the last change was not written to its end, and is left out", self->path);
    if (found == STORE_DAMAGED && es_file_write_all(aside, es_bytes(bytes.data, bytes.size)) == ES_OK)
        es_log(ES_LOG_ERROR, "%s: line %lld is damaged, and left out; the file as it was is %s", self->path,
               (long long)line, aside);
    es_drop(all);
    return found == STORE_FOREIGN ? "the folder's file 'store' is of another version of the exchange: use "
                                    "that one, or move the file away"
                                  : NULL;
}

/* ---- dialogs ---- */

static bool is_too_old(const struct store_entry *entry, const void *now_s)
{
    return saved_is_dialog(entry->line) &&
           saved_dialog_since_s(store_entry_text(entry)) + exchange->times.call_max_ms / 1000 <=
               *(const int64_t *)now_s;
}

static bool is_partner(const struct store_entry *entry, const void *of)
{
    return entry && entry != of && saved_is_dialog(entry->line) &&
           saved_are_of_one_call(store_entry_text(entry), store_entry_text(of));
}

static const struct store_entry *dialog_with(keeper_state *self, const char *call_id)
{
    char name[SAVED_NAME_MAX];
    saved_dialog_name(call_id, name);
    return store_find(&self->store, es_bytes(name, strlen(name)));
}

/* The other dialog of the call, or NULL. Its Call-ID follows from `call_id`, unless the call was
 * transferred. */
static const struct store_entry *partner_of(keeper_state *self, const struct store_entry *dialog,
                                            const char *call_id)
{
    char other[SIP_CALL_ID_MAX];
    const struct store_entry *found =
        strlen(call_id) > strlen("b.") ? dialog_with(self, call_id + strlen("b.")) : NULL;
    for (int i = 0; !is_partner(found, dialog) && leg_call_id(call_id, i, other); i++)
        found = dialog_with(self, other);
    return is_partner(found, dialog) ? found : store_search(&self->store, is_partner, dialog);
}

static es_bin line_of(const struct store_entry *entry)
{
    return entry ? es_bytes(entry->line, strlen(entry->line)) : es_bytes("", 0);
}

/* {Line, Line of the partner}; the line of a dialog that is not there is empty. */
static es_answer answer_dialogs(keeper_state *self, es_bin wanted)
{
    char call_id[SIP_CALL_ID_MAX];
    snprintf(call_id, sizeof call_id, "%.*s", (int)wanted.size, (const char *)wanted.data);
    const struct store_entry *dialog = dialog_with(self, call_id);
    return es_reply(ES_TUPLE(line_of(dialog), line_of(dialog ? partner_of(self, dialog, call_id) : NULL)));
}

/* ---- what it is told ---- */

static void ask_for_all(void)
{
    int64_t count;
    es_pid *legs = exchange_members(exchange_legs, &count);
    for (int64_t i = 0; i < count; i++)
        es_send(legs[i], hand_over);
    es_free(legs);
    es_cast(registrar, hand_over);
    es_cast(board, hand_over);
}

static es_answer keeper_init(keeper_state *self, es_term args)
{
    (void)args;
    es_trap_exit(true); /* so that the supervisor's wish to end comes behind the last changes */
    self->fd = -1;
    self->figures = es_keep(es_bytes("", 0));
    if (site_path("store", self->path)) {
        const char *what = read_file(self);
        store_sweep(&self->store, is_too_old, &(int64_t){site_wall_ms() / 1000});
        if (what || (!handover_is_old() && !write_anew(self))) {
            es_log(ES_LOG_ERROR, "%s", what ? what : es_last_detail());
            return es_stop(ES_TUPLE(es_am_error, folder));
        }
    }
    ask_for_all();
    return es_ok();
}

static es_answer on_change(keeper_state *self, es_term message, es_bin name, es_bin text)
{
    if (store_change(&self->store, name, text))
        self->length += store_write_change(&self->store, name, self->bytes + self->length);
    if (es_tuple_size(message) > 3)
        self->waiting[self->told++] = es_keep(message);
    return self->told == TOGETHER_MAX || self->length + STORE_LINE_MAX > WRITTEN_MAX
               ? write_changes(self)
               : es_with_timeout(es_noreply(), 0);
}

static es_answer keeper_cast(keeper_state *self, es_term message)
{
    es_bin name, text;
    if (es_is(message, rewrite)) {
        if (self->path[0] && !write_anew(self))
            complain(self);
        return es_with_timeout(es_noreply(), 0);
    }
    if (es_match(message, ES_TUPLE(keep, board, &text))) {
        es_drop(self->figures);
        self->figures = es_keep(text);
        return es_with_timeout(es_noreply(), 0);
    }
    if (es_match(message, ES_TUPLE(keep, &name, &text)) ||
        es_match(message, ES_TUPLE(keep, &name, &text, ES_ANY, ES_ANY, ES_ANY)))
        return on_change(self, message, name, text);
    return es_unknown(message);
}

static es_answer keeper_call(keeper_state *self, es_term request, es_from from)
{
    es_bin call_id;
    size_t length;
    (void)from;
    if (es_match(request, ES_TUPLE(fetch, board)))
        return es_with_timeout(es_reply(self->figures), 0);
    if (es_match(request, ES_TUPLE(fetch, &call_id)))
        return es_with_timeout(answer_dialogs(self, call_id), 0);
    if (!es_match(request, ES_TUPLE(fetch, registrar)))
        return es_unknown(request);
    char *all = store_list(&self->store, "user ", &length);
    es_answer answer = es_reply(es_bytes(all, length));
    es_free(all);
    return es_with_timeout(answer, 0);
}

static void keeper_terminate(keeper_state *self, es_term reason)
{
    (void)reason;
    write_changes(self);
}

ES_SERVER(keeper_server, keeper_state, .init = keeper_init, .cast = keeper_cast, .call = keeper_call,
          .timeout = write_changes, .terminate = keeper_terminate);

/* ---- telling it ---- */

void keeper_keep(const char *name, const char *text)
{
    es_cast(keeper, ES_TUPLE(keep, name, text));
}

void keeper_keep_and_tell(const char *name, const char *text, struct sip_address to, const char *bytes,
                          size_t length)
{
    es_cast(keeper, ES_TUPLE(keep, name, text, to.ip, to.port, es_bytes(bytes, length)));
}
