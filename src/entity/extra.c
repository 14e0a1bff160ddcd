/* extra.c - keeps an entity's alarm, outbox and receipts in memory, and encodes them. */
#include "entity/extra.h"

#include <engset/build.h>
#include <engset/external.h>
#include <engset/memory.h>
#include <sys/param.h>
#include "base/assert.h"

ES_ATOMS(deliver, done, none, dropped, sensitive, unreadable, alarm_ms, alarm_attempts, messages, receipts);
ES_ATOM(close_tag, "close");

enum {
    FORMAT = 1,
    RETRY_DOUBLINGS_MAX = 6,
    HOPELESS_ATTEMPTS = 3,
    MESSAGES_A_STEP = 32, /* outbox/relay.c relies on it that no version has more */
};

/* ---- lists of tuples, whose first element names an entity ---- */

#define NOT_FOUND SIZE_MAX

static size_t list_find(const es_queue *list, es_term name)
{
    for (size_t i = 0; i < es_queue_length(list); i++)
        if (es_equal(es_tuple_get(es_queue_get(list, i), 0), name))
            return i;
    return NOT_FOUND;
}

static es_term *list_slot(es_queue *list, size_t index)
{
    esi_assert(index < list->length);
    return &list->ring[(list->first + index) % list->capacity];
}

static void list_remove(es_queue *list, size_t index)
{
    const es_term removed = *list_slot(list, index);
    for (; index + 1 < es_queue_length(list); index++)
        *list_slot(list, index) = *list_slot(list, index + 1);
    *list_slot(list, index) = removed;
    es_drop(es_queue_pop_back(list));
}

/* `tuple` may have parts of the one that it replaces. NOT_FOUND appends it. */
static void list_put(es_queue *list, size_t index, es_literal tuple)
{
    if (index == NOT_FOUND) {
        es_queue_push(list, tuple);
        return;
    }
    const es_term old = *list_slot(list, index);
    *list_slot(list, index) = es_keep(tuple);
    es_drop(old);
}

static void list_build(es_builder *builder, const es_queue *list)
{
    es_build_list(builder);
    for (size_t i = 0; i < es_queue_length(list); i++)
        es_build(builder, es_queue_get(list, i));
    es_build_end(builder);
}

static bool list_read(es_queue *list, es_term elements, es_literal pattern)
{
    for (es_term element; es_get_cons(elements, &element, &elements);) {
        if (!es_match(element, pattern))
            return false;
        es_queue_push(list, element);
    }
    return es_is_nil(elements);
}

/* ---- links and messages ---- */

struct link {
    es_term receiver, last; /* lent until the link is put again */
    struct esi_retry retry;
};

static struct link link_at(const struct esi_extra *extra, size_t index)
{
    struct link link = {0};
    const bool is_link =
        es_match(es_queue_get(&extra->links, index),
                 ES_TUPLE(&link.receiver, &link.last, &link.retry.attempts, &link.retry.at_ms));
    esi_assert(is_link);
    return link;
}

static void link_put(struct esi_extra *extra, size_t index, struct link link)
{
    list_put(&extra->links, index, ES_TUPLE(link.receiver, link.last, link.retry.attempts, link.retry.at_ms));
    extra->has_changed = true;
}

static es_bin message_bytes(es_term message)
{
    es_bin bytes = {0};
    es_get_bin(es_tuple_get(message, 2), &bytes);
    return bytes;
}

/* The caller owns the result. */
static es_term message_decode(es_term message)
{
    const es_bin bytes = message_bytes(message);
    es_term term;
    return es_binary_to_term(bytes.data, bytes.size, ES_NEW_ATOMS, &term) < 0 ? es_from_atom(unreadable)
                                                                              : term;
}

static void message_remove(struct esi_extra *extra, size_t index)
{
    extra->message_bytes -= message_bytes(es_queue_get(&extra->messages, index)).size;
    list_remove(&extra->messages, index);
}

/* The pause doubles with each attempt after the first. */
static void retry_postpone(struct esi_retry *retry, int64_t now_ms)
{
    const int64_t doublings = MIN(MAX(retry->attempts - 1, 0), RETRY_DOUBLINGS_MAX);
    retry->at_ms = now_ms + MIN((int64_t)ESI_RETRY_MIN_MS << doublings, ESI_RETRY_MAX_MS);
}

/* A time beyond the longest backoff comes from a clock that has since been corrected. */
static int64_t retry_wait_ms(struct esi_retry retry, int64_t now_ms)
{
    return retry.at_ms > now_ms && retry.at_ms <= now_ms + ESI_RETRY_MAX_MS ? retry.at_ms - now_ms : 0;
}

/* ---- the whole ---- */

static bool extra_read(struct esi_extra *extra, es_term term)
{
    es_term message_list, link_list, dedup_list;
    uint32_t attempts;
    int64_t number;
    es_bin bytes;
    if (!es_match(term, ES_TUPLE(FORMAT, &extra->alarm_ms, &attempts, &extra->alarm_retry.at_ms,
                                 &message_list, &link_list, &dedup_list)))
        return false;
    extra->alarm_retry.attempts = attempts;
    if (!list_read(&extra->messages, message_list, ES_TUPLE(ES_TUPLE(&bytes, ES_ANY), ES_ANY, &bytes)) ||
        !list_read(&extra->links, link_list,
                   ES_TUPLE(ES_TUPLE(&bytes, ES_ANY), ES_ANY, &attempts, &number)) ||
        !list_read(&extra->dedups, dedup_list, ES_TUPLE(ES_ANY, ES_ANY)))
        return false;
    for (size_t i = 0; i < es_queue_length(&extra->messages); i++)
        extra->message_bytes += message_bytes(es_queue_get(&extra->messages, i)).size;
    return extra->alarm_ms >= 0;
}

es_err esi_extra_decode(struct esi_extra *extra, es_bin bytes)
{
    es_term term = es_none();
    const int64_t used = es_binary_to_term(bytes.data, bytes.size, ES_NEW_ATOMS, &term);
    if (used == ES_ENOMEM || used == ES_ELIMIT)
        return (es_err)used;
    const bool is_valid = used == (int64_t)bytes.size && extra_read(extra, term);
    es_drop(term);
    return is_valid ? ES_OK
                    : es_fail(ES_EINVAL, "its record in engset_extras is damaged, or needs a later Engset");
}

bool esi_extra_is_empty(const struct esi_extra *extra)
{
    return !extra->alarm_ms && es_queue_length(&extra->links) == 0 && es_queue_length(&extra->dedups) == 0;
}

es_term esi_extra_encode(const struct esi_extra *extra)
{
    if (esi_extra_is_empty(extra))
        return es_keep(es_bytes("", 0));
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build(builder, FORMAT);
    es_build(builder, extra->alarm_ms);
    es_build(builder, extra->alarm_retry.attempts);
    es_build(builder, extra->alarm_retry.at_ms);
    list_build(builder, &extra->messages);
    list_build(builder, &extra->links);
    list_build(builder, &extra->dedups);
    es_build_end(builder);
    const es_term term = es_builder_finish(builder);
    const es_term bytes = es_term_to_binary(term, 0);
    es_drop(term);
    return bytes;
}

void esi_extra_fini(struct esi_extra *extra)
{
    es_queue_clear(&extra->messages);
    es_queue_clear(&extra->links);
    es_queue_clear(&extra->dedups);
}

static int64_t alarm_wait_ms(const struct esi_extra *extra, int64_t now_ms)
{
    const int64_t backoff_ms = retry_wait_ms(extra->alarm_retry, now_ms);
    return MAX(extra->alarm_ms - now_ms, backoff_ms);
}

int64_t esi_extra_due_ms(const struct esi_extra *extra)
{
    if (es_queue_length(&extra->links) > 0 || extra->alarm_retry.attempts > 0)
        return ESI_ALWAYS_DUE;
    return extra->alarm_ms;
}

struct esi_work esi_extra_work(const struct esi_extra *extra, int64_t now_ms)
{
    struct esi_work work = {.wait_ms = -1,
                            .alarm_ms = extra->alarm_ms,
                            .message_count = (int64_t)es_queue_length(&extra->messages)};
    if (esi_extra_due_ms(extra) != ESI_ALWAYS_DUE && !esi_extra_alarm_is_due(extra, now_ms))
        return work;
    work.wait_ms = ESI_RETRY_MAX_MS;
    if (extra->alarm_ms)
        work.wait_ms = MIN(work.wait_ms, alarm_wait_ms(extra, now_ms));
    for (size_t i = 0; i < es_queue_length(&extra->links); i++) {
        const int64_t wait_ms = retry_wait_ms(link_at(extra, i).retry, now_ms);
        if (wait_ms > 0)
            work.wait_ms = MIN(work.wait_ms, wait_ms);
    }
    for (size_t i = 0; i < es_queue_length(&extra->messages) && !work.posted_ms; i++)
        es_match(es_tuple_get(es_queue_get(&extra->messages, i), 1),
                 ES_TUPLE(ES_ANY, ES_TUPLE(ES_ANY, &work.posted_ms)));
    return work;
}

es_term esi_extra_describe(const struct esi_extra *extra, bool is_sensitive)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (size_t i = 0; i < es_queue_length(&extra->messages); i++) {
        const es_term entry = es_queue_get(&extra->messages, i);
        const size_t index = list_find(&extra->links, es_tuple_get(entry, 0));
        const int64_t attempts = index == NOT_FOUND ? 0 : link_at(extra, index).retry.attempts;
        const es_term message = is_sensitive ? es_from_atom(sensitive) : message_decode(entry);
        es_build(builder, ES_TUPLE(es_tuple_get(entry, 0), attempts, message));
        es_drop(message);
    }
    es_build_end(builder);
    const es_term list = es_builder_finish(builder);
    /* clang-format off */
    const es_term map = es_keep(ES_MAP(alarm_ms, extra->alarm_ms,
                                       alarm_attempts, extra->alarm_retry.attempts,
                                       messages, list,
                                       receipts, es_queue_length(&extra->dedups)));
    /* clang-format on */
    es_drop(list);
    return map;
}

/* ---- the alarm ---- */

/* The same time again keeps the back-off, but not the mark of another version. */
void esi_extra_set_alarm(struct esi_extra *extra, int64_t wall_ms)
{
    if (wall_ms == extra->alarm_ms && !extra->is_ringing && !esi_extra_is_wake_only(extra))
        return;
    extra->is_ringing = false;
    extra->alarm_ms = wall_ms;
    extra->alarm_retry = (struct esi_retry){0};
    extra->has_changed = true;
}

/* Before the first attempt the time of the retry is unused. */
enum { WAKE_ONLY_MS = 1 };

void esi_extra_set_wake_up(struct esi_extra *extra, int64_t wall_ms)
{
    esi_assert(wall_ms != 0);
    if (wall_ms == extra->alarm_ms && esi_extra_is_wake_only(extra))
        return;
    esi_extra_set_alarm(extra, wall_ms);
    extra->alarm_retry = (struct esi_retry){.at_ms = WAKE_ONLY_MS};
    extra->has_changed = true;
}

bool esi_extra_is_wake_only(const struct esi_extra *extra)
{
    return extra->alarm_retry.attempts == 0 && extra->alarm_retry.at_ms == WAKE_ONLY_MS;
}

bool esi_extra_alarm_is_due(const struct esi_extra *extra, int64_t now_ms)
{
    return extra->alarm_ms && alarm_wait_ms(extra, now_ms) == 0;
}

void esi_extra_begin_alarm(struct esi_extra *extra, int64_t now_ms)
{
    extra->alarm_retry.attempts++;
    retry_postpone(&extra->alarm_retry, now_ms);
    extra->has_changed = true;
}

/* ---- the outbox ---- */

es_err esi_outbox_add(struct esi_extra *extra, struct esi_outbox_post post, int64_t now_ms)
{
    const es_term receiver = post.receiver;
    const es_bin message = post.message;
    const size_t index = list_find(&extra->links, receiver);
    size_t link_count = es_queue_length(&extra->links);
    if (index == NOT_FOUND)
        link_count++;
    const size_t message_count = es_queue_length(&extra->messages) + 1;
    const size_t halves = 2 + (size_t)post.reserve;
    const size_t count_max = halves * ESI_OUTBOX_MESSAGES_MAX / 2,
                 bytes_max = halves * ESI_OUTBOX_BYTES_MAX / 2;
    if (MAX(link_count, message_count) > count_max ||
        extra->message_bytes + message.size > bytes_max + message_count * ESI_STAMP_BYTES)
        return es_fail(
            ES_EFULL,
            "the outbox is full: it would have %zu messages of %zu bytes for %zu receivers, and may have %zu "
            "and %zu bytes. Post less, or see what holds them up with `engset entities`",
            message_count, extra->message_bytes + message.size, link_count, count_max, bytes_max);
    struct link link = index == NOT_FOUND ? (struct link){.receiver = receiver, .retry.at_ms = now_ms}
                                          : link_at(extra, index);
    /* After a failover two nodes may have had the same run. */
    const es_literal serial = ES_TUPLE(post.count, now_ms);
    if (index != NOT_FOUND && es_compare(es_lend(ES_TUPLE(post.run, serial)), link.last) <= 0) {
        es_get_int64(es_tuple_get(link.last, 0), &post.run);
        post.run++;
    }
    const es_term number = es_lend(ES_TUPLE(post.run, serial));
    link.last = number;
    link_put(extra, index, link);
    es_queue_push(&extra->messages, ES_TUPLE(receiver, number, message));
    extra->message_bytes += message.size;
    return ES_OK;
}

es_term esi_outbox_due_receivers(const struct esi_extra *extra, int64_t now_ms)
{
    es_builder *builder = es_builder_new();
    es_build_list(builder);
    for (size_t i = 0; i < es_queue_length(&extra->links); i++) {
        const struct link link = link_at(extra, i);
        if (retry_wait_ms(link.retry, now_ms) == 0)
            es_build(builder, link.receiver);
    }
    es_build_end(builder);
    return es_builder_finish(builder);
}

/* Returns whether there was one. */
static bool outbox_remove_acknowledged(struct esi_extra *extra, es_term receiver, es_term acknowledged)
{
    for (bool is_any = false;; is_any = true) {
        const size_t index = es_is_nil(acknowledged) ? NOT_FOUND : list_find(&extra->messages, receiver);
        if (index == NOT_FOUND ||
            es_compare(es_tuple_get(es_queue_get(&extra->messages, index), 1), acknowledged) > 0)
            return is_any;
        message_remove(extra, index);
    }
}

static es_term outbox_step_deliver(const struct esi_extra *extra, struct link link)
{
    es_builder *builder = es_builder_new();
    es_build_tuple(builder);
    es_build(builder, deliver);
    es_build(builder, link.retry.attempts);
    es_build_list(builder);
    for (size_t i = 0, count = 0; i < es_queue_length(&extra->messages) && count < MESSAGES_A_STEP; i++) {
        const es_term message = es_queue_get(&extra->messages, i);
        if (!es_equal(es_tuple_get(message, 0), link.receiver))
            continue;
        es_build(builder, ES_TUPLE(es_tuple_get(message, 1), es_tuple_get(message, 2)));
        count++;
    }
    es_build_end(builder);
    es_build_end(builder);
    return es_builder_finish(builder);
}

es_term esi_outbox_next(struct esi_extra *extra, struct esi_outbox_report report, int64_t now_ms)
{
    const size_t index = list_find(&extra->links, report.receiver);
    if (index == NOT_FOUND)
        return es_from_atom(done);
    struct link link = link_at(extra, index);
    if (outbox_remove_acknowledged(extra, report.receiver, report.acknowledged))
        link.retry.attempts = 0;
    const bool has_messages = list_find(&extra->messages, report.receiver) != NOT_FOUND;
    if (!has_messages && es_equal(link.last, report.closed)) {
        list_remove(&extra->links, index);
        extra->has_changed = true;
        return es_from_atom(done);
    }
    if (report.is_first)
        link.retry.attempts++;
    retry_postpone(&link.retry, now_ms);
    const es_term step = has_messages ? outbox_step_deliver(extra, link)
                                      : es_keep(ES_TUPLE(close_tag, link.retry.attempts, link.last));
    link_put(extra, index, link);
    return step;
}

es_term esi_outbox_drop(struct esi_extra *extra, es_term receiver, int64_t now_ms)
{
    const size_t index = list_find(&extra->messages, receiver);
    const size_t link_index = list_find(&extra->links, receiver);
    if (link_index == NOT_FOUND)
        return es_from_atom(none);
    if (index == NOT_FOUND && link_at(extra, link_index).retry.attempts < HOPELESS_ATTEMPTS)
        return es_from_atom(none);
    if (index == NOT_FOUND) {
        list_remove(&extra->links, link_index);
        extra->has_changed = true;
        return es_from_atom(dropped);
    }
    message_remove(extra, index);
    struct link link = link_at(extra, link_index);
    link.retry = (struct esi_retry){.at_ms = now_ms};
    link_put(extra, link_index, link);
    return es_from_atom(dropped);
}

/* ---- deduplication records ---- */

es_term esi_dedup_get(const struct esi_extra *extra, es_term sender)
{
    const size_t index = list_find(&extra->dedups, sender);
    return index == NOT_FOUND ? es_none() : es_tuple_get(es_queue_get(&extra->dedups, index), 1);
}

void esi_dedup_set(struct esi_extra *extra, es_term sender, es_term number)
{
    list_put(&extra->dedups, list_find(&extra->dedups, sender), ES_TUPLE(sender, number));
    extra->has_changed = true;
}

void esi_dedup_close(struct esi_extra *extra, es_term sender, es_term number)
{
    const es_term recorded = esi_dedup_get(extra, sender);
    if (!es_is_none(recorded) && es_compare(recorded, number) <= 0)
        list_remove(&extra->dedups, list_find(&extra->dedups, sender));
    extra->has_changed = true;
}
