/* cluster/conn/handshake.h - the handshake between two nodes: each learns the other's name, and proves that
 * it knows the cookie.
 *
 * Version 6 of Erlang's distribution protocol, which OTP 25 and later speak. These functions only compute:
 * the caller reads each message, without its length of 2 bytes, and sends what is in `out`. Source: "Erlang
 * Distribution Protocol", section "Distribution Handshake". */
#ifndef CLUSTER_CONN_HANDSHAKE_H
#define CLUSTER_CONN_HANDSHAKE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "cluster/conn/md5.h"

enum { ESI_NODE_NAME_MAX = 255, ESI_HANDSHAKE_MAX = 2 + 1 + 8 + 4 + 4 + 2 + ESI_NODE_NAME_MAX };

/* The capability flags of a node. A connection has those that both sides have. */
#define ESI_NODE_PUBLISHED    UINT64_C(1)           /* visible to others in nodes() */
#define ESI_NODE_MONITOR      UINT64_C(8)           /* ESI_CONTROL_MONITOR of a pid */
#define ESI_NODE_MONITOR_NAME UINT64_C(0x20)        /* the same of a name */
#define ESI_NODE_UNLINK_ID    UINT64_C(0x2000000)   /* ESI_CONTROL_UNLINK, and its answer */
#define ESI_NODE_SPAWN        UINT64_C(0x100000000) /* ESI_CONTROL_SPAWN_REQUEST */
#define ESI_NODE_ALIAS        UINT64_C(0x800000000) /* ESI_CONTROL_ALIAS_SEND */
#define ESI_NODE_DEMANDED     UINT64_C(0x1070f94)   /* OTP 25 demands each of these */
#define ESI_NODE_ALL_OF_25    UINT64_C(0x4000000)   /* the same in one flag */
#define ESI_NODE_ATOM_CACHE   UINT64_C(0x2000)   /* frames have a list of atoms: cluster/conn/atom_cache.h */
#define ESI_NODE_SEND_SENDER  UINT64_C(0x80000)  /* ESI_CONTROL_SEND_SENDER */
#define ESI_NODE_EXIT_PAYLOAD UINT64_C(0x400000) /* an exit reason follows its control message */
#define ESI_NODE_FRAGMENTS    UINT64_C(0x800000) /* long messages are fragmented */
#define ESI_NODE_NAME_ME      UINT64_C(0x200000000)  /* a request: the connecting node asks for a name */
#define ESI_NODE_ALTERNATIVE  UINT64_C(0x2000000000) /* ESI_CONTROL_ALTERNATIVE; OTP 28 */
/* The flags that this node offers: the capabilities above, and long pids. */
#define ESI_NODE_OURS UINT64_C(0x2d07df3fbc)
/* Engset's own flags, well above those of OTP, which ignores them: cluster/conn/urgent_reader.h. */
#define ESI_NODE_TAKES_URGENT (UINT64_C(1) << 56) /* the node accepts urgent connections */
#define ESI_NODE_IS_URGENT    (UINT64_C(1) << 57) /* a request: this is one */

/* The placeholder before the @ for a node that asks for a name. The assigned name has the same length. */
#define ESI_NODE_UNNAMED "dyn_00000000_0000"

enum esi_handshake_state {
    ESI_HANDSHAKE_NEW,    /* before esi_handshake_begin() */
    ESI_HANDSHAKE_STATUS, /* the connecting node waits for these three */
    ESI_HANDSHAKE_CHALLENGE,
    ESI_HANDSHAKE_ACK,
    ESI_HANDSHAKE_NAME, /* the accepting node waits for these three */
    ESI_HANDSHAKE_ALIVE,
    ESI_HANDSHAKE_REPLY,
    ESI_HANDSHAKE_ASKS, /* the accepting node must decide: esi_handshake_admit() */
    ESI_HANDSHAKE_DONE,
    ESI_HANDSHAKE_FAILED, /* `error` has the reason */
};

/* The status with which the accepting node replies to the peer's name. */
enum esi_handshake_status {
    ESI_HANDSHAKE_OK,
    ESI_HANDSHAKE_OK_SIMULTANEOUS, /* simultaneous connect: the accepting node abandons its attempt */
    ESI_HANDSHAKE_NOK,             /* simultaneous connect: the accepting node's attempt continues */
    ESI_HANDSHAKE_NOT_ALLOWED,
    ESI_HANDSHAKE_IS_ALIVE, /* there is a connection already */
};

struct esi_handshake {
    /* Set by the caller of esi_handshake_begin(). The strings are lent. The cookies are read only during
     * esi_handshake_take(), so they may change between its calls. */
    const char *local_name, *cookie;
    const char *const *other_cookies; /* that an accepting node allows too; NULL, or ends with NULL */
    uint64_t local_flags;
    uint32_t local_creation, local_challenge; /* the challenge cannot be guessed */
    const char *wanted; /* the name of the node to connect to; NULL: this node accepts */

    /* The connecting node sets this before each esi_handshake_take(). True: it has admitted an incoming
     * connection from the peer, which replaces this one. */
    bool is_given_up;

    enum esi_handshake_state state;
    const char *error;
    bool is_refused_as_busy; /* simultaneous connect: the peer's attempt continues */
    /* The connecting node has sent only its host. Before esi_handshake_admit() the accepting node replaces
     * ESI_NODE_UNNAMED in peer_name, and sets peer_creation. */
    bool wants_name;
    char peer_name[ESI_NODE_NAME_MAX + 1];
    uint64_t peer_flags;
    uint32_t peer_creation, peer_challenge;
    uint8_t expected_ack[ESI_MD5_BYTES]; /* by the cookie that the connecting node has proved */

    uint8_t out[2 * ESI_HANDSHAKE_MAX]; /* messages to send, with their lengths */
    size_t out_size;
};

/* Starts the handshake. All fields are zero, except those that the caller sets. */
void esi_handshake_begin(struct esi_handshake *h);

/* Takes the next message of the other node. */
void esi_handshake_take(struct esi_handshake *h, const uint8_t *message, size_t size);

/* Answers the name of the connecting node, in the state ESI_HANDSHAKE_ASKS. */
void esi_handshake_admit(struct esi_handshake *h, enum esi_handshake_status status);

/* Returns true if `name` is a node name: two nonempty parts, separated by one @. */
bool esi_node_name_is_valid(const char *name, size_t length);

#endif
