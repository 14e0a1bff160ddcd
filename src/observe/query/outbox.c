/* outbox.c - the query `entity_work`, for one page of a service's alarms and unsent messages, and the action
 * `entity_resume`. The query reads the store, so it covers all nodes and starts no entity. */
#include <engset/logger.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "base/log.h"
#include "entity/extra.h"
#include "entity/key.h"
#include "entity/outbox/marks.h"
#include "entity/store/writer.h"
#include "observe/delegate.h"
#include "observe/queries.h"
#include "observe/query/optional.h"
#include "proc/process/process.h"
#include "term/parse.h"

ES_ATOMS(pending);

enum {
    TIMEOUT_MS = 5000,
    TIMEOUT_MAX_MS = 3600000,
    NAME_BYTES = 256,
    ROWS_MAX = 64,
    TERM_BYTES = 8 * ESI_KEY_BYTES_MAX + NAME_BYTES, /* any printed key fits */
};

struct row {
    char key[TERM_BYTES], receiver[TERM_BYTES]; /* the latter of the oldest message, or "" */
    struct esi_work work;
    int64_t alarm_attempts;
    bool is_damaged;
};

struct job {
    char service[NAME_BYTES], peer[NAME_BYTES];
    char failure[ESI_DETAIL_BYTES];
    char next[TERM_BYTES]; /* {Shard, Ms, EncodedKey}; "": the end */
    int row_count;
    struct row rows[ROWS_MAX];
};

/* ---- in the process ---- */

static void row_fill(struct row *row, es_bin encoded, es_term record)
{
    struct esi_extra extra = {0};
    const es_term key = esi_entity_key_decode(encoded);
    es_bin bytes;
    es_print(row->key, sizeof row->key, es_is_none(key) ? es_lend(encoded) : key);
    row->is_damaged = !es_get_bin(record, &bytes) || esi_extra_decode(&extra, bytes) != ES_OK;
    if (!row->is_damaged) {
        const es_queue *first = es_queue_length(&extra.messages) > 0 ? &extra.messages : &extra.links;
        row->work = esi_extra_work(&extra, es_wall_ms());
        row->alarm_attempts = extra.alarm_retry.attempts;
        if (es_queue_length(first) > 0)
            es_print(row->receiver, sizeof row->receiver, es_tuple_get(es_queue_get(first, 0), 0));
    }
    esi_extra_fini(&extra);
}

static es_err job_list(struct job *job, struct esi_entities *service, es_term position)
{
    es_term reply = es_none(), page, record;
    es_bin key, text;
    int64_t due_ms;
    int32_t shard;
    if (!es_match(position, ES_TUPLE(&shard, &due_ms, &key)) || shard < 0 || shard >= service->shard_count)
        return es_fail(ES_EINVAL, "the argument after must be the `next` of an earlier reply");
    const es_err error = es_try_call(esi_writer_of(service, shard), ES_TUPLE(pending, shard, due_ms, key),
                                     ES_INFINITY, &reply);
    if (error == ES_OK && es_match(reply, ES_TUPLE(ES_ANY, &text)))
        return es_fail(ES_EBUSY, "%.*s", (int)text.size, (const char *)text.data);
    if (error != ES_OK || !es_match(reply, ES_TUPLE(es_am_ok, &page)))
        return es_fail(ES_EBUSY, "the service has no store open on this node");
    if (shard + 1 < service->shard_count)
        es_print(job->next, sizeof job->next, es_lend(ES_TUPLE(shard + 1, 0, "")));
    while (job->row_count < ROWS_MAX && es_match(page, ES_CONS(ES_TUPLE(&due_ms, &key, &record), &page))) {
        es_print(job->next, sizeof job->next, es_lend(ES_TUPLE(shard, due_ms, key)));
        if (!es_match(record, "")) /* otherwise its work has finished meanwhile */
            row_fill(&job->rows[job->row_count++], key, record);
    }
    return ES_OK;
}

static void job_run(void *block, es_term position)
{
    struct job *job = block;
    struct esi_entities *service = esi_entities_find(es_bytes(job->service, strlen(job->service)));
    es_err error;
    es_label("engset entities");
    es_sensitive(true);
    if (!service)
        error = es_fail(ES_EINVAL, "this node runs no service of entities \"%.200s\"", job->service);
    else if (!esi_writers_can_migrate(service))
        error = es_fail(ES_EINVAL,
                        "%.100s has no store with alarms and messages on this node: ask one of its `nodes`",
                        job->service);
    else
        error = job->peer[0] ? esi_marks_reset(service, job->peer) : job_list(job, service, position);
    if (error != ES_OK)
        (void)snprintf(job->failure, sizeof job->failure, "%s", es_last_detail());
}

/* ---- on the query's thread ---- */

static void job_put_page(struct esi_query *q, const struct job *job)
{
    esi_assert(job->row_count <= ROWS_MAX);
    esi_put_list(q, "work");
    for (const struct row *row = job->rows; row < job->rows + job->row_count; row++) {
        esi_put_object(q, NULL);
        esi_put_text(q, "key", row->key);
        esi_put_int_if(q, "alarm_ms", row->work.alarm_ms, row->work.alarm_ms);
        esi_put_int(q, "alarm_attempts", row->alarm_attempts);
        esi_put_int(q, "message_count", row->work.message_count);
        esi_put_int_if(q, "posted_ms", row->work.posted_ms, row->work.posted_ms);
        esi_put_text(q, "receiver", row->receiver[0] ? row->receiver : NULL);
        esi_put_text(q, "error", row->is_damaged ? "its record in engset_extras is damaged" : NULL);
        esi_put_end(q);
    }
    esi_put_end(q);
    esi_put_text(q, "next", job->next[0] ? job->next : NULL);
}

static void job_perform(struct esi_query *q, const char *peer, es_term position)
{
    const int64_t timeout_ms = esi_query_int(q, "timeout_ms", TIMEOUT_MS);
    if (timeout_ms < 0 || timeout_ms > TIMEOUT_MAX_MS) {
        esi_query_fail(q, "the timeout must be between 0 and %d ms", TIMEOUT_MAX_MS);
        return;
    }
    struct job *job = calloc(1, sizeof *job);
    if (!job) {
        esi_query_fail(q, "the node has no memory for a page of entities");
        return;
    }
    (void)snprintf(job->service, sizeof job->service, "%s", esi_query_text(q, "service", ""));
    (void)snprintf(job->peer, sizeof job->peer, "%s", peer);
    const es_err error = esi_query_delegate(
        q, (struct esi_delegation){job_run, job, sizeof *job, position, timeout_ms, false});
    if (error != ES_OK)
        esi_query_fail(q, "the request has not finished: %s. See engset services", es_strerror(error));
    else if (job->failure[0])
        esi_query_fail(q, "%s", job->failure);
    else if (!peer[0])
        job_put_page(q, job);
    free(job);
}

void esi_answer_entity_work(struct esi_query *q)
{
    struct esi_parse_result position = {0};
    const char *text = esi_query_text(q, "after", "{0, 0, <<>>}");
    const bool is_valid =
        esi_parse_settings(text, strlen(text), &position) == ES_OK && !es_is_none(position.term);
    if (esi_query_restriction(q))
        esi_query_fail(q, "only a watcher that may act sees alarms and messages: %s",
                       esi_query_restriction(q));
    else
        job_perform(q, "", is_valid ? position.term : es_nil());
    esi_parse_free(&position);
}

void esi_answer_entity_resume(struct esi_query *q)
{
    const char *peer = esi_query_text(q, "peer", "");
    if (!peer[0]) {
        esi_query_fail(q, "the argument peer must name the other service");
        return;
    }
    esi_log(ESI_LOG_NOTICE, "resume delivery between %.200s and %.200s, asked by %s",
            esi_query_text(q, "service", ""), peer, esi_query_who(q));
    job_perform(q, peer, es_nil());
}
