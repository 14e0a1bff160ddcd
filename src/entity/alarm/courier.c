/* courier.c - carries posted messages from the outbox of one entity to another entity, which applies each once. The
 * model is models/outbox.pml.
 *
 * The two may be in different databases. A courier may pause for any time, and several may work for one pair. The
 * receiver keeps a receipt with the last number that it has applied, and so knows a duplicate. The problem is to drop
 * that receipt while a duplicate may still be on its way. The answer is a handshake, as at the start of a connection:
 *
 *   1  open     The receiver gives a token.
 *   2  fetch    The sender forgets what has been applied, commits, and gives the messages that are left.
 *   3  deliver  Without a receipt, the receiver applies a message only if the token is still good. Back to 2.
 *   4  close    No message is left. The receiver voids the tokens so far, and drops the receipt. Back to 2, where the
 *               sender forgets the receiver.
 *
 * So a courier that has a message either got its token before the close, or has fetched after the sender has forgotten
 * all that the receipt covered. */
#include "entity/alarm/courier.h"

#include <engset/logger.h>
#include <stdio.h>
#include "base/log.h"
#include "entity/server/route.h"
#include "entity/store/writer.h"

ES_ATOMS(fetch, deliver, stale, done);
ES_ATOM(open_tag, "open");
ES_ATOM(close_tag, "close");

enum { CALL_MS = 5000, STALE_MAX = 8, REPORTED_ATTEMPTS = 2, NAME_BYTES = 64 };

struct courier {
    es_term sender, receiver;
    /* It owns these three. [] is none. */
    es_term token, applied, closed;
    bool has_fetched;
    bool has_news; /* the sender does not know `applied` */
    int stale_count;
    int64_t attempts;
    char cause[ESI_DETAIL_BYTES]; /* of a failure at the receiver; "": none */
};

static void term_replace(es_term *owned, es_term value)
{
    es_drop(*owned);
    *owned = es_keep(value);
}

/* Returns the reply, which the caller owns; none: it has failed, and .cause is set. */
static es_term courier_ask_receiver(struct courier *c, es_literal request)
{
    es_term answer = es_none();
    es_bin text;
    if (esi_route_call_internal(c->receiver, es_lend(request), CALL_MS, &answer) != ES_OK)
        snprintf(c->cause, sizeof c->cause, "%s", es_last_detail());
    else if (es_match(answer, ES_TUPLE(es_am_error, &text)))
        snprintf(c->cause, sizeof c->cause, "%.*s", (int)text.size, (const char *)text.data);
    else
        return answer;
    es_drop(answer);
    return es_none();
}

static void courier_open(struct courier *c)
{
    const es_term answer = courier_ask_receiver(c, ES_T(open_tag));
    es_term token;
    if (es_match(answer, ES_TUPLE(es_am_ok, &token)))
        term_replace(&c->token, token);
    es_drop(answer);
}

/* Returns the next step, which the caller owns; none: the call has failed. */
static es_term courier_fetch(struct courier *c)
{
    es_term step = es_none();
    const es_literal request = ES_TUPLE(fetch, c->receiver, c->applied, c->closed, (bool)!c->has_fetched);
    if (esi_route_call_internal(c->sender, es_lend(request), CALL_MS, &step) != ES_OK) {
        es_drop(step);
        return es_none();
    }
    c->has_fetched = true;
    c->has_news = false;
    es_get_int64(es_tuple_get(step, 1), &c->attempts);
    return step;
}

/* A new token is good only for messages that are fetched after it. */
static void courier_deliver(struct courier *c, es_term messages)
{
    es_term message, number, bytes;
    while (es_get_cons(messages, &message, &messages) && es_match(message, ES_TUPLE(&number, &bytes))) {
        const es_term answer = courier_ask_receiver(c, ES_TUPLE(deliver, c->sender, number, bytes, c->token));
        const bool is_applied = es_is(answer, es_am_ok);
        const bool is_stale = es_is(answer, stale);
        es_drop(answer);
        if (is_stale) {
            c->stale_count++;
            courier_open(c);
        }
        if (!is_applied)
            return;
        term_replace(&c->applied, number);
        c->has_news = true;
        c->stale_count = 0;
    }
}

/* It needs no token, so it is tried also if the receiver has given none. Returns whether it has succeeded. */
static bool courier_close(struct courier *c, es_term number)
{
    const es_term answer = courier_ask_receiver(c, ES_TUPLE(close_tag, c->sender, number));
    const bool is_closed = es_is(answer, es_am_ok);
    es_drop(answer);
    if (is_closed)
        term_replace(&c->closed, number);
    return is_closed;
}

/* Returns whether another step is to follow. After a failure the sender still learns what has been applied. */
static bool courier_step(struct courier *c, es_term step)
{
    es_term content;
    if (es_match(step, ES_TUPLE(close_tag, ES_ANY, &content)))
        return courier_close(c, content);
    if (c->cause[0] || c->stale_count == STALE_MAX || !es_match(step, ES_TUPLE(deliver, ES_ANY, &content)))
        return false;
    courier_deliver(c, content);
    return !c->cause[0] || c->has_news;
}

static __attribute__((noinline)) void courier_report(const struct courier *c, struct esi_entities *service,
                                                     uint64_t hash)
{
    char sender[ESI_REPEATED_KEY_BYTES], receiver[ESI_REPEATED_KEY_BYTES], text[ESI_REPEATED_TEXT_BYTES];
    es_bin name = {0};
    es_print(sender, sizeof sender, es_tuple_get(c->sender, 1));
    es_print(receiver, sizeof receiver, es_tuple_get(c->receiver, 1));
    es_get_bin(es_tuple_get(c->receiver, 0), &name);
    snprintf(
        text, sizeof text,
        "a message of the entity %s for %s of %.*s has failed %lld times, and is repeated; `engset entities` "
        "shows and drops it. The cause: %.160s",
        sender, receiver, (int)(name.size < NAME_BYTES ? name.size : NAME_BYTES), (const char *)name.data,
        (long long)c->attempts, c->cause);
    esi_health_note_repeated(esi_writers_health(service), hash, text);
    esi_log_limited(1, ESI_LOG_WARNING, "service %s: %s", es_atom_text(service->name), text);
}

void esi_courier_run(struct esi_entities *service, es_term sender, es_term receiver, uint64_t hash)
{
    struct courier c = {
        .sender = sender, .receiver = receiver, .token = es_nil(), .applied = es_nil(), .closed = es_nil()};
    bool is_done = false;
    courier_open(&c);
    for (bool goes_on = true; goes_on;) {
        const es_term step = courier_fetch(&c);
        is_done = es_is(step, done);
        goes_on = courier_step(&c, step);
        es_drop(step);
    }
    if (is_done)
        esi_health_note_done(esi_writers_health(service), hash);
    else if (c.cause[0] && c.attempts >= REPORTED_ATTEMPTS)
        courier_report(&c, service, hash);
    es_drop(c.token);
    es_drop(c.applied);
    es_drop(c.closed);
}
