/* entity/shard/holding.h - which shards this node holds. It carries out what leases.h decides: it writes the
 * record, tells the host, and exchanges messages with the other nodes.
 *
 * A node is *alone* if the list is empty, a *voter* if it is in the list, and otherwise a *client*.
 * A client polls the voters. When no caller has needed a holder for two leases it is *idle*: it publishes no holder,
 * and polls only to keep its status. The message `refresh` makes it poll at once.
 *
 * In an elastic mode members.h decides instead. It uses the functions for any source of leases, and the list
 * is empty.
 * Call from: the service's process. */
#ifndef ENTITY_SHARD_HOLDING_H
#define ENTITY_SHARD_HOLDING_H

#include "cluster/service/config.h"
#include "entity/shard/leases.h"
#include "entity/shard/record.h"

enum { ESI_CLIENT_POLL_MS = 250, ESI_HOLDING_PROTOCOL = 1 };

struct esi_holding {
    /* The caller sets these, and zeroes the others, before esi_holding_init(). */
    struct esi_service_config config;
    struct esi_entities *record;
    es_pid host;

    struct esi_elastic *elastic; /* NULL: the leases come from the list */
    struct esi_leases leases;    /* .self is ESI_LEASE_NO_NODE unless it is a voter */
    struct esi_held_shard {
        bool is_closing;
        int holder; /* or ESI_LEASE_NO_NODE */
        int last_holder;
    } * shards;
    uint8_t *packet;
    int held, unheld;       /* shards with a lease here, and without a known holder */
    bool has_been_complete; /* each shard has had a known holder at one time */
    int64_t unheld_since_ns, moves, failed_moves;
    int64_t dialed_ns[ESI_LEASE_NODES_MAX], heard_until_ns[ESI_LEASE_NODES_MAX];
    int64_t quorate_since_ns;      /* shards have had no holder although a majority votes */
    int64_t poll_ns, idle_poll_ns; /* when a client asks again, if it has a reason and if it has none */
    int64_t idle_ns;               /* from when it is idle */
    int64_t current_until_ns[ESI_LEASE_NODES_MAX]; /* callers may rely on that node's last answer */
    bool is_idle;
    bool is_voting[ESI_LEASE_NODES_MAX]; /* as a client was told */
    int64_t clients_until_ns;            /* a client has asked lately */
    char mismatch[448];                  /* the last one, as text */
    int64_t mismatch_until_ns, mismatch_log_ns;
};

#define ESI_HOLDING_LOG(h, level, format, ...) \
    es_log(level, "service %s: " format, es_atom_text((h)->config.name), __VA_ARGS__)

void esi_holding_init(struct esi_holding *h);

/* ---- for any source of leases ---- */

/* This node has `shard` under the lease `number`: opens it, and closes it if it `is_stopping`. */
void esi_holding_follow(struct esi_holding *h, int shard, int64_t number, int64_t expires_ns,
                        bool is_stopping);

/* Returns the shard that has closed if `message` is the host's report of that, and otherwise -1. */
int esi_holding_take_closed(struct esi_holding *h, es_term message);

/* Publishes the holders of .shards, which are indexes of `names`, and counts them. */
void esi_holding_publish(struct esi_holding *h, const uint64_t *names, int64_t now_ns);

/* ---- for a list ---- */

/* Takes a message of a peer or of the host. Returns whether esi_holding_decide() is due. */
bool esi_holding_handle(struct esi_holding *h, es_term message);

/* `self`: the position of this node's name in the list. `is_resting`: it is to hold no shard. Returns when to
 * decide again; 0: only after a message. */
int64_t esi_holding_decide(struct esi_holding *h, int self, bool is_resting);

/* Returns the name at a position of the list; without a list, that of this node. */
es_atom esi_holding_node(const struct esi_holding *h, int index);

/* Returns whether another node would take this one's shards. */
bool esi_holding_has_successor(const struct esi_holding *h);

/* Returns whether `node` is in contact, and votes. */
bool esi_holding_is_voting(const struct esi_holding *h, int node);

/* Returns whether callers wait for the first answers of a client that was idle. */
bool esi_holding_is_waking(const struct esi_holding *h);

/* Returns whether shards stay out of reach because a link is cut, and then describes that in `text`. */
bool esi_holding_is_cut_off(const struct esi_holding *h, char *text, size_t size);

#endif
