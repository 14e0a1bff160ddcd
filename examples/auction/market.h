/* market.h - the two kinds of entities: an auction for each item, and an account for each member. */
#include <engset.h>

ES_ATOMS(sell, bid, show, pay, credit, balance, ok, exists, too_low, running, closed, unknown);

typedef struct {
    es_term seller, bids; /* [{Bidder, Amount}], the highest first */
    int64_t highest;
    int64_t deadline_ms, expiry_ms; /* 0: there is no such auction */
    bool is_closed;
} auction;
ES_STRUCT(auction, seller, bids, highest, deadline_ms, expiry_ms, is_closed);

/* The times are absolute, so a late retry cannot open an auction again that has expired. */
static es_answer auction_open(auction *self, es_term seller, int64_t deadline_ms, int64_t expiry_ms)
{
    if (self->deadline_ms)
        return es_reply(ES_TUPLE(exists, self->deadline_ms));
    if (es_wall_ms() >= deadline_ms)
        return es_reply(closed);
    if (es_entity_set_alarm(deadline_ms) != ES_OK)
        return es_reply(ES_TUPLE(es_am_error, es_last_detail()));
    *self = (auction){es_keep(seller), es_keep(ES_NIL), .deadline_ms = deadline_ms, .expiry_ms = expiry_ms};
    return es_reply(ok);
}

static es_answer auction_bid(auction *self, es_term bidder, int64_t amount)
{
    /* An alarm whose callback has crashed comes again later, and bids are served meanwhile. */
    if (self->is_closed || es_wall_ms() >= self->deadline_ms)
        return es_reply(closed);
    if (amount <= self->highest)
        return es_reply(ES_TUPLE(too_low, self->highest));
    const es_term earlier = self->bids;
    self->bids = es_keep(ES_CONS(ES_TUPLE(bidder, amount), earlier));
    es_drop(earlier);
    self->highest = amount;
    return es_reply(ok);
}

static es_answer auction_call(auction *self, es_term request, es_from from)
{
    es_term member;
    int64_t amount, deadline_ms, expiry_ms;
    (void)from;
    if (es_match(request, ES_TUPLE(sell, &member, &deadline_ms, &expiry_ms)))
        return auction_open(self, member, deadline_ms, expiry_ms);
    if (!self->deadline_ms)
        return es_reply(unknown);
    if (es_match(request, ES_TUPLE(bid, &member, &amount)))
        return auction_bid(self, member, amount);
    if (es_is(request, show))
        return es_reply(ES_TUPLE(self->is_closed ? closed : running, self->bids));
    return es_unknown(request);
}

/* The first alarm closes the auction, and the second deletes it. If es_must() fails, nothing is stored or sent, and
 * the alarm is repeated. */
static es_answer auction_info(auction *self, es_term message)
{
    es_term winner;
    if (!es_is(message, es_am_alarm))
        return es_unknown(message);
    if (self->is_closed) {
        es_must(es_entity_delete());
        return es_ok();
    }
    self->is_closed = true;
    if (es_match(self->bids, ES_CONS(ES_TUPLE(&winner, ES_ANY), ES_ANY)))
        es_must(es_entity_post(ES_ENTITY("accounts", winner), ES_TUPLE(pay, self->seller, self->highest)));
    es_must(es_entity_set_alarm(self->expiry_ms));
    return es_ok();
}
ES_SERVER(auction_server, auction, .call = auction_call, .info = auction_info, .state = ES_STATE(auction));

typedef struct {
    int64_t balance; /* may be negative */
} account;
ES_STRUCT(account, balance);

/* Each posted message takes effect once, so the account needs no ids and no receipts. */
static es_answer account_cast(account *self, es_term message)
{
    es_term seller;
    int64_t amount;
    if (es_match(message, ES_TUPLE(pay, &seller, &amount))) {
        self->balance -= amount;
        es_must(es_entity_post(ES_ENTITY("accounts", seller), ES_TUPLE(credit, amount)));
    } else if (es_match(message, ES_TUPLE(credit, &amount))) {
        self->balance += amount;
    } else {
        return es_unknown(message);
    }
    return es_ok();
}

static es_answer account_call(account *self, es_term request, es_from from)
{
    (void)from;
    return es_is(request, balance) ? es_reply(self->balance) : es_unknown(request);
}
ES_SERVER(account_server, account, .call = account_call, .cast = account_cast, .state = ES_STATE(account));
