/* exchange/routes.h - which process has which Call-ID, and where it stands. A table that grows with the calls,
 * in memory of the calling process; no messages, no clock.
 *
 * Several processes may have the same Call-ID (a call and its incoming leg; a leg and the one that says
 * goodbye in its place): of the legs the one that came last is found, and the call only when there is no leg
 * yet. */
#ifndef EXCHANGE_ROUTES_H
#define EXCHANGE_ROUTES_H

#include <engset.h>
#include "dialog.h"
#include "slab.h"

struct route {
    struct route *next_of_id, *next_of_pid; /* in its buckets */
    uint64_t pid;                           /* its id: it is of this node */
    uint64_t call;         /* of a leg: the id of the call that ends with it; 0: none that is known */
    struct parcel *invite; /* of an incoming leg: what it has not answered yet. The caller's */
    uint16_t card_size;    /* of a leg's card, or a call's record; 0: there is none */
    uint8_t state;         /* the card's; LEG_NEW: there is none. Of a call: LEG_OVER when it is over */
    bool is_call;          /* the call itself, not a leg */
    char call_id[];        /* a leg's card begins with it; see leg_card_fold() */
};

static inline es_pid route_pid(const struct route *route)
{
    return (es_pid){.id = route->pid};
}

/* All zero: empty. */
struct routes {
    struct route **by_id, **by_pid; /* buckets */
    size_t buckets, count;
    struct slab slab; /* of the routes */
};

/* Adds one. False: the Call-ID is too long. */
bool routes_add(struct routes *r, es_bin call_id, es_pid pid, bool is_call);

/* The leg that came last under `call_id`, else the call, or NULL. Lent until the next change. */
const struct route *routes_find(const struct routes *r, const char *call_id);

/* The route of `pid`, or NULL. Lent until the next change; `call`, `invite`, and the state of a call are for the
 * caller to write. */
struct route *routes_of(const struct routes *r, es_pid pid);

/* The leg of that call with that Call-ID, or NULL. Lent until the next change. */
const struct route *routes_leg(const struct routes *r, es_pid call, const char *call_id);

/* Keeps the card of a leg in place of the one before. Gives its route, which may have moved. */
struct route *routes_keep_card(struct routes *r, struct route *route, const struct leg_card *card);

/* The same for the record of a call, which stands behind its Call-ID. */
struct route *routes_keep_record(struct routes *r, struct route *route, es_bin record);

/* That record, lent until the next change. Empty: there is none. */
es_bin route_record(const struct route *route);

/* Reads that card. False: there is none. */
bool route_card(const struct route *route, struct leg_card *out);

/* Forgets the route of `pid`, if there is one. */
void routes_remove(struct routes *r, es_pid pid);

#endif
