/* cluster/node/identity.h - the name, cookie and options with which this node has joined the cluster. */
#ifndef CLUSTER_NODE_IDENTITY_H
#define CLUSTER_NODE_IDENTITY_H

#include <engset/term.h>
#include <engset/cluster.h>
#include "cluster/conn/handshake.h"
#include "cluster/node/address.h"
#include "cluster/node/keyring.h"
#include "cluster/security/encryption.h"

/* Each membership has its own struct esi_self, so that a handshake that began in an earlier membership can
 * still read the old one. A handshake ends long before the node has joined this many times. */
enum { ESI_IDENTITIES = 4 };

enum { ESI_TICK_MS = 60000, ESI_BUSY_BYTES = 1 << 20 }; /* defaults of es_join_options */

/* This node in the cluster. */
struct esi_self {
    char name[ESI_NODE_NAME_MAX + 1];
    struct esi_keyring keyring; /* not in core files. A member reads it by esi_rotation_copy() */
    struct {
        int64_t overlap_ms; /* 0: the cookie file is not reread */
        uint64_t changes;
        char path[PATH_MAX];
    } rotation;
    uint32_t creation;
    uint64_t token; /* authenticates a request to net_sup: no other node knows it */
    bool allows_cleartext;
    bool allows_weak_cookie;
    esi_encrypt encrypt; /* NULL: the connections are not encrypted */
    bool is_hidden;
    bool never_mapper;
    bool only_messages; /* es_join_options.messages_only */
    bool is_wide;       /* the node listens at an address other than loopback */
    int peer_port;      /* where all other nodes listen; 0: ask the port mapper */
    int64_t busy_bytes; /* senders wait while a connection has more bytes queued */
    int64_t tick_ms;    /* a peer that is silent for this time is down */
    _Atomic(bool) has_ignored_outside, has_called_outside; /* security/cleartext.c has logged its warning */

    struct esi_addresses addresses; /* where the node listens */
};

/* Returns the identity of the current membership, or else of the latest. Any thread. */
struct esi_self *esi_self(void);

/* These return tick_ms and busy_bytes of esi_self(). Before the node joins a cluster they return the
 * defaults, since a connection to an isolated child may already exist. Any thread. */
int64_t esi_tick_ms(void);
int64_t esi_busy_bytes(void);

/* esi_self_renew() starts a new identity for es_node_join(). All its fields are zero except the cookie, which
 * esi_self_set_next_cookie() has stored. */
void esi_self_set_next_cookie(const char *cookie);
void esi_self_renew(void);

/* Returns a copy of the cookie of ENGSET_NODE. The copy is not in core files, and is valid until the next
 * call. */
const char *esi_self_keep_cookie(const char *cookie);

/* True while this node is in a cluster. Otherwise signals to other nodes have no effect. */
extern _Atomic(bool) esi_is_member;

/* Returns a random creation, for a node that gets none from a port mapper. Callers: as esi_secret_bytes(). */
uint32_t esi_creation_new(void);

/* Fills `out` with unpredictable bytes. Any thread, outside the runtime. */
void esi_secret_bytes(void *out, size_t size);

#endif
