/* cluster/node/identity.h - what this node is in the cluster. */
#ifndef CLUSTER_NODE_IDENTITY_H
#define CLUSTER_NODE_IDENTITY_H

#include <engset/term.h>
#include <engset/cluster.h>
#include "cluster/node/address.h"
#include "cluster/node/cookie.h"
#include "cluster/security/encryption.h"
#include "cluster/conn/handshake.h"

/* Each membership has its own struct esi_self, so that a handshake that began in the one before can still
 * read that. A handshake ends long before the node has joined this many times. */
enum { ESI_LIVES = 4 };

enum { ESI_TICK_MS = 60000, ESI_BUSY_BYTES = 1 << 20 }; /* where es_join_options has 0 */

/* This node in the cluster. */
struct esi_self {
    char name[ESI_NODE_NAME_MOST + 1];
    char cookie[ESI_COOKIE_MOST + 1]; /* not in core files */
    uint32_t creation;
    uint64_t token; /* in a request to net_sup: no other node knows it */
    bool allows_cleartext;
    esi_encrypt encrypt; /* NULL: the connections are not encrypted */
    bool is_hidden;
    bool never_mapper;
    bool only_messages; /* of other nodes */
    bool is_wide;       /* it listens at more than the loopback address */
    int peer_port;      /* where all other nodes listen; 0: the port mapper tells it */
    int64_t busy_bytes; /* if more waits for a connection, senders wait, too */
    int64_t tick_ms;    /* a peer that is silent for this time is down */
    _Atomic(bool) has_ignored_outside, has_called_outside; /* security/cleartext.c has warned of it */

    struct esi_addresses addresses; /* where it listens */
};

/* Returns that of the current or the latest membership. Any thread. */
struct esi_self *esi_self(void);

/* Its tick_ms and busy_bytes. They have defaults before the node joins a cluster: the connection to an
 * isolated child can exist by then. Any thread. */
int64_t esi_tick_ms(void);
int64_t esi_busy_bytes(void);

/* Makes a new one for es_node_join(), all zero but for the cookie, which esi_self_wish_cookie() has stored.
 * */
void esi_self_wish_cookie(const char *cookie);
void esi_self_renew(void);

/* Returns a copy of the cookie of ENGSET_NODE, which is not in core files. It holds until the next call. */
const char *esi_self_keep_cookie(const char *cookie);

/* Is this node in a cluster? If not, signals to other nodes have no effect. */
extern _Atomic(bool) esi_is_member;

/* Returns a random number for a life of a node that no port mapper numbers. As esi_secret_bytes(). */
uint32_t esi_creation_new(void);

/* Fills `out` with bytes that nobody can guess. Any thread, outside the runtime. */
void esi_secret_bytes(void *out, size_t size);

#endif
