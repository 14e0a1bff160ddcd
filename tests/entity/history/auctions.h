/* auctions.h - clients of the entities of examples/auction, and the check of the accounts after all auctions.
 *
 * Each auction has a seller of its own, and all share a few bidders. An amount tells for which auction it was bid, by
 * whom, and whether the deadline had passed. Two amounts add up to more than any one. So a seller's balance shows which
 * bid has won, and how often it was paid. */
#ifndef HISTORY_AUCTIONS_H
#define HISTORY_AUCTIONS_H

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include "../../../examples/auction/market.h"

/* The key of a seller is that of the auction. The keys of the bidders follow. */
enum { AUCTIONS_MAX = 1000, BIDDERS = 64, AUCTIONS_A_BIDDER = 16, KEPT_MAX_MS = 2000 };
#define AMOUNT_MIN (INT64_C(1) << 40)

/* What the clients know. All nodes share this memory. */
struct market {
    _Atomic(uint32_t) count; /* of auctions */
    _Atomic(uint32_t) bids, accepted, late, late_accepted;
    struct lot {
        _Atomic(int64_t) deadline_ms; /* 0: it is not known to be open */
        _Atomic(int64_t) accepted; /* an amount that was accepted: the highest, unless bids have overlapped */
    } lots[AUCTIONS_MAX];
};

struct offer {
    int64_t serial, auction, bidder;
    bool is_late;
};

static inline int64_t offer_amount(struct offer offer)
{
    const int64_t number = offer.serial * AUCTIONS_MAX + offer.auction;
    return AMOUNT_MIN + (number * BIDDERS + offer.bidder) * 2 + offer.is_late;
}

static inline struct offer offer_of(int64_t amount)
{
    const int64_t rest = (amount - AMOUNT_MIN) / 2;
    const int64_t number = rest / BIDDERS;
    return (struct offer){number / AUCTIONS_MAX, number % AUCTIONS_MAX, rest % BIDDERS, amount % 2};
}

static inline uint32_t market_bidders(const struct market *market)
{
    return 2 + (market->count - 1) / AUCTIONS_A_BIDDER;
}

/* Tries once. Some auctions are deleted at once, while their payment is under way. */
static inline void market_sell(struct market *market, int64_t key, int64_t deadline_ms, int64_t timeout_ms)
{
    const int64_t expiry_ms = deadline_ms + (key % 2 ? (int64_t)(es_random() % KEPT_MAX_MS) : 0);
    es_term answer = es_none();
    es_bin cause;
    const es_err error = es_try_call(ES_ENTITY("auctions", key), ES_TUPLE(sell, key, deadline_ms, expiry_ms),
                                     timeout_ms, &answer);
    if (error == ES_OK && (es_is(answer, ok) || es_match(answer, ES_TUPLE(exists, &deadline_ms))))
        market->lots[key].deadline_ms = deadline_ms;
    else if (error == ES_OK && es_match(answer, ES_TUPLE(es_am_error, &cause)))
        es_log(ES_LOG_WARNING, "auction %d is refused: %.*s", (int)key, (int)cause.size,
               (const char *)cause.data);
    es_drop(answer);
}

/* Bids once, more than all before. The auction is open, or has been. */
static inline void market_bid(struct market *market, int64_t key, int64_t timeout_ms)
{
    struct lot *lot = &market->lots[key];
    const struct offer offer = {market->bids++, key, (int64_t)(es_random() % market_bidders(market)),
                                es_wall_ms() >= lot->deadline_ms};
    const int64_t amount = offer_amount(offer);
    market->late += offer.is_late;
    const es_term request = es_lend(ES_TUPLE(bid, AUCTIONS_MAX + offer.bidder, amount));
    if (es_try_ask(ES_ENTITY("auctions", key), request, timeout_ms, ok) != ES_OK)
        return;
    lot->accepted = amount;
    market->accepted++;
    market->late_accepted += offer.is_late;
}

/* Repeats a call that changes nothing until it is answered. The test's time limit ends a hang. */
static inline es_term market_read(es_term server, es_term request, es_term pattern)
{
    enum { TRY_MS = 5000, PAUSE_MS = 50 };
    for (;;) {
        es_term answer = es_none();
        if (es_try_call(server, request, TRY_MS, &answer) == ES_OK && es_match(answer, pattern))
            return answer;
        es_drop(answer);
        es_sleep(PAUSE_MS);
    }
}

static inline int64_t market_balance(int64_t key)
{
    int64_t amount = 0;
    es_drop(market_read(ES_ENTITY("accounts", key), es_lend(balance), es_lend(ES_T(&amount))));
    return amount;
}

/* Returns what is wrong with the balance of a seller, or NULL. */
static inline const char *market_check_sale(const struct market *market, int64_t key, int64_t paid)
{
    if (paid < market->lots[key].accepted)
        return "an accepted bid or its payment is lost";
    if (paid == 0)
        return NULL;
    if (paid >= 2 * AMOUNT_MIN)
        return "it was paid twice";
    if (offer_of(paid).auction != key)
        return "it got the payment of another auction";
    return offer_of(paid).is_late ? "a late bid has won" : NULL;
}

/* Checks the accounts when all payments are over. Returns the number of sales; or -1, and prints the cause. */
static inline int market_check(const struct market *market)
{
    int64_t owed[BIDDERS] = {0};
    int sales = 0;
    if (market->late_accepted) {
        fprintf(stderr, "%u late bids were accepted\n", market->late_accepted);
        return -1;
    }
    for (int key = 0; key < (int)market->count; key++) {
        const int64_t paid = market_balance(key);
        const char *violation = market_check_sale(market, key, paid);
        if (violation) {
            fprintf(stderr, "auction %d: %s: the seller has %" PRId64 "\n", key, violation, paid);
            return -1;
        }
        if (paid) {
            owed[offer_of(paid).bidder] += paid;
            sales++;
        }
    }
    /* Each bidder has paid what the sellers have got, so the sum of all money is still 0. */
    for (int bidder = 0; bidder < (int)market_bidders(market); bidder++) {
        const int64_t has = market_balance(AUCTIONS_MAX + bidder);
        if (has != -owed[bidder]) {
            fprintf(stderr, "bidder %d has %" PRId64 ", expected %" PRId64 "\n", bidder, has, -owed[bidder]);
            return -1;
        }
    }
    return sales;
}

#endif
