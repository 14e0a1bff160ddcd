/* entities.c - the query `entities`, for one page of rows or one entity, and the action `entity_drop`.
 *
 * A process does the work, and leaves texts for the reply. A row does not record whether its entity calls
 * es_sensitive(). So a watcher that may not act gets no states, and no entity is started for it.
 *
 * I1  A page gets a further row or message only while job_has_space(), so all its texts fit.
 * I2  Offset 0 of the texts is unused, and each text ends below `text_size`. */
#include <engset/logger.h>
#include <engset/proc.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "base/log.h"
#include "entity/key.h"
#include "entity/server/listing.h"
#include "observe/delegate.h"
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "term/parse.h"

ES_ATOMS(pending, drop, not_done, alarm_ms, alarm_attempts, messages, receipts);

enum {
    TIMEOUT_MS = 5000,
    TIMEOUT_MAX_MS = 3600000,
    NAME_BYTES = 256,
    TERM_BYTES = 64 << 10,
    TEXT_BYTES = 1 << 20,
    ITEM_BYTES_MAX = 2 * TERM_BYTES + ESI_DETAIL_BYTES,
    MESSAGES_MAX = 1024,
    MESSAGE_BYTES = 512,
};

/* A text is its offset in `text` of the job; 0: there is none. */
struct row {
    uint32_t key, state, error;
    int32_t stored_version;
};

struct message {
    uint32_t receiver, message;
    int64_t attempts;
};

struct job {
    char service[NAME_BYTES];
    int64_t timeout_ms;
    uint8_t
        position[2 * ESI_KEY_BYTES_MAX]; /* the encoded key after which the page begins, and then its last */
    size_t position_size;
    bool is_restricted;

    uint64_t deadline_ns;
    char failure[ESI_DETAIL_BYTES];
    bool is_sensitive, is_at_end;
    int row_count;
    struct row rows[ESI_LISTING_ROWS_MAX];

    bool hides_messages, has_pending;
    uint32_t pending_error;
    int64_t alarm_ms, alarm_attempts, receipts, message_total;
    int message_count;
    struct message messages[MESSAGES_MAX];

    uint32_t text_size;
    char text[TEXT_BYTES];
};

/* ---- in the process ---- */

static bool job_has_space(const struct job *job)
{
    return TEXT_BYTES - job->text_size > ITEM_BYTES_MAX;
}

static uint32_t job_add_text(struct job *job, const char *text)
{
    const uint32_t offset = job->text_size;
    esi_assert(offset > 0);                              /* I2 */
    esi_assert(offset + ESI_DETAIL_BYTES <= TEXT_BYTES); /* I1 */
    job->text_size +=
        (uint32_t)snprintf(job->text + offset, ESI_DETAIL_BYTES, "%.*s", ESI_DETAIL_BYTES - 1, text) + 1;
    return offset;
}

static uint32_t job_add_term(struct job *job, es_term term, size_t size_max)
{
    esi_assert(job->text_size + size_max <= TEXT_BYTES); /* I1 */
    char *text = job->text + job->text_size;
    const int64_t length = es_print(text, size_max, term);
    if (length < 0)
        es_exit(es_am_system_limit);
    if ((size_t)length >= size_max)
        memcpy(text + strlen(text) - 3, "...", sizeof "...");
    job->text_size += (uint32_t)strlen(text) + 1;
    return (uint32_t)(text - job->text);
}

/* Returns 0 if the server shows no state. */
static uint32_t job_add_state(struct job *job, const struct esi_listing *listing, void *state)
{
    const struct esi_server_calls *calls = listing->server->calls;
    const es_term shown = calls->format_status(state, es_am_normal);
    const uint32_t text = es_is_none(shown) ? 0 : job_add_term(job, shown, TERM_BYTES);
    es_drop(shown);
    return text;
}

static void job_add_row(struct job *job, const struct esi_listing *listing, es_bin encoded, es_term stored)
{
    esi_assert(job->row_count < ESI_LISTING_ROWS_MAX);
    struct row *row = &job->rows[job->row_count++];
    const es_term key = esi_entity_key_decode(encoded);
    row->key = job_add_term(job, es_is_none(key) ? es_lend(encoded) : key, TERM_BYTES);
    if (es_is_none(key)) {
        row->error = job_add_text(job, "these bytes are no key");
        return;
    }
    es_drop(key);
    void *state = es_alloc(listing->type->size);
    const es_err error = esi_listing_decode(listing->type, stored, state, &row->stored_version);
    if (error == ES_EAUTH)
        job->is_sensitive = true;
    else if (error != ES_OK)
        row->error = job_add_text(job, es_last_detail());
    else if (!job->is_restricted && !job->is_sensitive)
        row->state = job_add_state(job, listing, state);
    esi_listing_clear(listing->type, state);
    es_free(state);
}

static es_err job_fetch(struct job *job, const struct esi_listing *listing, es_bin after, int count,
                        es_term *page)
{
    const es_err error =
        esi_listing_fetch(listing->service, after, count, esi_ms_until(job->deadline_ns), page);
    job->is_sensitive = listing->service->is_sensitive;
    return error;
}

/* The rows for whose texts there is no space begin the next page. */
static es_err job_list(struct job *job, const struct esi_listing *listing)
{
    es_term page = es_nil(), row;
    es_bin key;
    const es_err error =
        job_fetch(job, listing, es_bytes(job->position, job->position_size), ESI_LISTING_ROWS_MAX, &page);
    job->is_at_end = es_is_nil(page);
    while (es_match(page, ES_CONS(ES_TUPLE(&key, &row), &page))) {
        if (job->row_count == ESI_LISTING_ROWS_MAX || !job_has_space(job))
            break;
        job_add_row(job, listing, key, row);
        if (key.size > sizeof job->position) {
            /* No entity has such a key. Pass all keys that begin as this one does. */
            memset(job->position, UINT8_MAX, sizeof job->position);
            memcpy(job->position, key.data, ESI_KEY_BYTES_MAX);
            job->position_size = sizeof job->position;
        } else {
            memcpy(job->position, key.data, key.size);
            job->position_size = key.size;
        }
    }
    return error;
}

/* No encoding begins with another one. So no key lies between `key` and the same bytes with a lower end. */
static es_err job_look_up(struct job *job, const struct esi_listing *listing, es_bin key)
{
    es_term page = es_nil(), row;
    size_t size = key.size;
    esi_assert(size > 0);
    esi_assert(size <= sizeof job->position);
    memcpy(job->position, key.data, size);
    if (job->position[size - 1] == 0)
        size--;
    else
        job->position[size - 1]--;
    const es_err error = job_fetch(job, listing, es_bytes(job->position, size), 1, &page);
    if (es_match(page, ES_CONS(ES_TUPLE(key, &row), ES_ANY)))
        job_add_row(job, listing, key, row);
    return error;
}

/* The process keeps `*value` to its end. */
static es_err job_ask_host(const struct job *job, const struct esi_listing *listing, es_atom kind,
                           es_term key, es_term argument, es_term *value)
{
    const int64_t left_ms = esi_ms_until(job->deadline_ns);
    es_term answer = es_nil();
    es_bin text;
    char cause[ESI_DETAIL_BYTES / 2];
    /* Half of the time is left for the row. */
    const es_err error =
        es_try_call(listing->service->host, ES_TUPLE(kind, key, argument, left_ms / 2), left_ms, &answer);
    if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_ok, value)))
        return ES_OK;
    if (error == ES_OK && es_match(answer, ES_TUPLE(not_done, &text)))
        return es_fail(ES_EBUSY, "%.*s", (int)text.size, (const char *)text.data);
    es_print(cause, sizeof cause, answer);
    return es_fail(ES_ECLOSED, "the entity did not reply: %s", error == ES_OK ? cause : es_strerror(error));
}

static int64_t map_get_int(es_term map, es_atom name)
{
    int64_t value = 0;
    es_get_int64(es_map_get(map, es_from_atom(name)), &value);
    return value;
}

static void job_add_pending(struct job *job, es_term found)
{
    es_term list = es_map_get(found, es_from_atom(messages)), receiver, message;
    int64_t attempts;
    job->has_pending = true;
    job->alarm_ms = map_get_int(found, alarm_ms);
    job->alarm_attempts = map_get_int(found, alarm_attempts);
    job->receipts = map_get_int(found, receipts);
    while (es_match(list, ES_CONS(ES_TUPLE(&receiver, &attempts, &message), &list))) {
        job->message_total++;
        if (job->message_count == MESSAGES_MAX || !job_has_space(job))
            continue;
        struct message *out = &job->messages[job->message_count++];
        out->attempts = attempts;
        out->receiver = job_add_term(job, receiver, TERM_BYTES);
        out->message = job->hides_messages ? 0 : job_add_term(job, message, MESSAGE_BYTES);
    }
}

/* The messages of a server that shows no state are hidden too. Without a row, its zeroed state decides. */
static bool job_must_hide_messages(struct job *job, const struct esi_listing *listing)
{
    if (job->is_sensitive || listing->service->is_sensitive)
        return true;
    if (job->row_count > 0)
        return !job->rows[0].state;
    return !job_add_state(job, listing, es_alloc(listing->type->size));
}

/* The entity is asked first: that starts it, and so shows whether it is sensitive. */
static es_err job_describe(struct job *job, const struct esi_listing *listing, es_term key)
{
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    es_term found = es_none();
    const int64_t size = esi_entity_key_encode(key, bytes);
    if (size < 0)
        return ES_EINVAL;
    if (!job->is_restricted && job_ask_host(job, listing, pending, key, es_nil(), &found) != ES_OK)
        job->pending_error = job_add_text(job, es_last_detail());
    const es_err error = job_look_up(job, listing, es_bytes(bytes, (size_t)size));
    if (error == ES_OK && es_is_map(found)) {
        job->hides_messages = job_must_hide_messages(job, listing);
        job_add_pending(job, found);
    }
    return error;
}

/* The operator must learn whether to repeat it: a second drop takes the next message. */
static es_err job_drop(struct job *job, const struct esi_listing *listing, es_term key, es_term receiver)
{
    es_term message = es_none();
    const es_err error = job_ask_host(job, listing, drop, key, receiver, &message);
    if (error == ES_EBUSY)
        return es_fail(error, "nothing was dropped: %s", es_last_detail());
    if (error != ES_OK)
        return es_fail(error, "it is unknown whether a message was dropped: %s", es_last_detail());
    if (es_is(message, es_am_none))
        return es_fail(ES_ENOTFOUND, "the entity has no %s",
                       es_is(receiver, es_am_alarm) ? "alarm" : "unsent message for that receiver");
    return ES_OK;
}

/* `operands` is [], {Key} or {Key, Receiver}. */
static void job_run(void *block, es_term operands)
{
    struct job *job = block;
    struct esi_listing listing;
    es_term key, receiver;
    es_label("engset entities");
    es_sensitive(true);
    job->deadline_ns = esi_deadline_in_ms(job->timeout_ms);
    job->text_size = 1;
    es_err error = esi_listing_find(job->service, &listing);
    if (error == ES_OK && es_match(operands, ES_TUPLE(&key, &receiver)))
        error = job_drop(job, &listing, key, receiver);
    else if (error == ES_OK && es_match(operands, ES_TUPLE(&key)))
        error = job_describe(job, &listing, key);
    else if (error == ES_OK)
        error = job_list(job, &listing);
    if (error != ES_OK)
        (void)snprintf(job->failure, sizeof job->failure, "%s", es_last_detail());
}

/* ---- on the query's thread ---- */

static bool position_read(struct job *job, const char *hex)
{
    const size_t length = strlen(hex);
    if (length % 2 || length / 2 > sizeof job->position || hex[strspn(hex, "0123456789abcdef")])
        return false;
    job->position_size = length / 2;
    for (size_t i = 0; i < job->position_size; i++)
        job->position[i] = (uint8_t)strtol((char[]){hex[2 * i], hex[2 * i + 1], 0}, NULL, 16);
    return true;
}

static void position_put(struct esi_query *q, const char *key, const struct job *job)
{
    char hex[2 * sizeof job->position + 1] = "";
    for (size_t i = 0; i < job->position_size; i++)
        (void)snprintf(hex + 2 * i, 3, "%02x", job->position[i]);
    esi_put_text(q, key, job->is_at_end ? NULL : hex);
}

/* Returns the finished job, which the caller frees. NULL: the query has failed. */
static struct job *job_perform(struct esi_query *q, es_term operands)
{
    struct job *job = calloc(1, sizeof *job);
    if (!job) {
        esi_query_fail(q, "the node has no memory for a page of entities");
        return NULL;
    }
    (void)snprintf(job->service, sizeof job->service, "%s", esi_query_text(q, "service", ""));
    job->timeout_ms = esi_query_int(q, "timeout_ms", TIMEOUT_MS);
    job->is_restricted = esi_query_restriction(q) != NULL;
    if (job->timeout_ms < 0 || job->timeout_ms > TIMEOUT_MAX_MS)
        esi_query_fail(q, "the timeout must be between 0 and %d ms", TIMEOUT_MAX_MS);
    if (!position_read(job, esi_query_text(q, "after", "")))
        esi_query_fail(q, "the argument after must be the `next` of an earlier reply");
    es_err error = ES_OK;
    if (!esi_query_has_failed(q))
        error = esi_query_delegate(
            q, (struct esi_delegation){job_run, job, sizeof *job, operands, job->timeout_ms, false});
    if (error == ES_ETIMEOUT)
        esi_query_fail(q, "the request was not finished: the server's format_status has crashed, or the node "
                          "is stuck or stopping. See engset crashes");
    else if (error != ES_OK)
        esi_query_fail(q, "the request has no process: %s", es_strerror(error));
    else if (job->failure[0])
        esi_query_fail(q, "%s", job->failure);
    if (!esi_query_has_failed(q))
        return job;
    free(job);
    return NULL;
}

static void job_put_text(struct esi_query *q, const char *key, const struct job *job, uint32_t offset)
{
    if (offset)
        esi_assert(offset < job->text_size); /* I2 */
    esi_put_text(q, key, offset ? job->text + offset : NULL);
}

static void job_put_rows(struct esi_query *q, const struct job *job)
{
    esi_put_bool(q, "is_sensitive", job->is_sensitive);
    esi_put_text(q, "restriction", esi_query_restriction(q));
    esi_put_list(q, "entities");
    for (const struct row *row = job->rows; row < job->rows + job->row_count; row++) {
        esi_put_object(q, NULL);
        job_put_text(q, "key", job, row->key);
        job_put_text(q, "state", job, row->state);
        esi_put_int_if(q, "stored_version", row->stored_version, row->stored_version);
        job_put_text(q, "error", job, row->error);
        esi_put_end(q);
    }
    esi_put_end(q);
}

static void job_put_pending(struct esi_query *q, const struct job *job)
{
    job_put_text(q, "pending_error", job, job->pending_error);
    if (!job->has_pending) {
        esi_put_text(q, "pending", NULL);
        return;
    }
    esi_put_object(q, "pending");
    esi_put_int_if(q, "alarm_ms", job->alarm_ms, job->alarm_ms);
    esi_put_int(q, "alarm_attempts", job->alarm_attempts);
    esi_put_int(q, "receipts", job->receipts);
    esi_put_int(q, "message_count", job->message_total);
    esi_put_list(q, "messages");
    for (const struct message *m = job->messages; m < job->messages + job->message_count; m++) {
        esi_put_object(q, NULL);
        job_put_text(q, "receiver", job, m->receiver);
        esi_put_int(q, "attempts", m->attempts);
        job_put_text(q, "message", job, m->message);
        esi_put_end(q);
    }
    esi_put_end(q);
    esi_put_end(q);
}

/* False: the query has failed. The caller frees `*out` in any case. */
static bool operand_parse(struct esi_query *q, const char *name, struct esi_parse_result *out)
{
    const char *text = esi_query_text(q, name, "");
    if (esi_parse_settings(text, strlen(text), out) != ES_OK)
        esi_query_fail(q, "cannot read the %s at column %zu: %s (%s)", name, out->column, out->expected,
                       out->code);
    else if (es_is_none(out->term))
        esi_query_fail(q, "the %s is empty: write it as in Erlang", name);
    return !esi_query_has_failed(q);
}

void esi_answer_entities(struct esi_query *q)
{
    struct esi_parse_result key = {0};
    struct job *job = NULL;
    const bool has_key = esi_query_text(q, "key", NULL) != NULL;
    if (!has_key)
        job = job_perform(q, es_nil());
    else if (operand_parse(q, "key", &key))
        job = job_perform(q, es_lend(ES_TUPLE(key.term)));
    esi_parse_free(&key);
    if (!job)
        return;
    job_put_rows(q, job);
    if (has_key)
        job_put_pending(q, job);
    else
        position_put(q, "next", job);
    free(job);
}

static void drop_perform(struct esi_query *q, es_term key, es_term receiver)
{
    char key_text[NAME_BYTES], receiver_text[NAME_BYTES];
    es_term receiver_key;
    es_atom atom;
    es_bin service;
    es_print(key_text, sizeof key_text, key);
    if (es_is(receiver, es_am_alarm)) {
        esi_log(ESI_LOG_NOTICE, "drop the alarm of entity %s of %.200s, asked by %s", key_text,
                esi_query_text(q, "service", ""), esi_query_who(q));
        free(job_perform(q, es_lend(ES_TUPLE(key, receiver))));
        return;
    }
    if (es_match(receiver, ES_TUPLE(&atom, &receiver_key))) {
        service = es_bytes(es_atom_text(atom), es_atom_length(atom));
    } else if (!es_match(receiver, ES_TUPLE(&service, &receiver_key))) {
        esi_query_fail(q, "the receiver must be {Service, Key}, such as {accounts, 7}");
        return;
    }
    es_print(receiver_text, sizeof receiver_text, receiver);
    esi_log(ESI_LOG_NOTICE, "drop a message of entity %s of %.200s for %s, asked by %s", key_text,
            esi_query_text(q, "service", ""), receiver_text, esi_query_who(q));
    free(job_perform(q, es_lend(ES_TUPLE(key, ES_TUPLE(service, receiver_key)))));
}

void esi_answer_entity_drop(struct esi_query *q)
{
    struct esi_parse_result key = {0}, receiver = {0};
    if (operand_parse(q, "key", &key) && operand_parse(q, "receiver", &receiver))
        drop_perform(q, key.term, receiver.term);
    esi_parse_free(&receiver);
    esi_parse_free(&key);
}
