/* cluster/conn/control.h - the table of the control messages between nodes, and the kinds of frames.
 *
 * Source: "Erlang Distribution Protocol", section "Protocol between Connected Nodes". */
#ifndef CLUSTER_CONN_CONTROL_H
#define CLUSTER_CONN_CONTROL_H

#include "cluster/conn/handshake.h"

/* A monitor needs both flags: erl_interface offers the first, and supports no monitors. */
#define ESI_NODE_MONITORS (ESI_NODE_MONITOR | ESI_NODE_MONITOR_NAME)

/* A new control message needs a row here, a handler in dispatch.c, and the code that sends it. A row is
 * X(name, number, traced, size, sender, needs, handler); struct esi_control_info explains the columns. */
#define ESI_CONTROLS(X)                                                         \
    /* {1, From, To} */                                                         \
    X(ESI_CONTROL_LINK, 1, 0, 3, 1, 0, dispatch_between)                        \
    /* {2, '', To} message */                                                   \
    X(ESI_CONTROL_SEND, 2, 12, 3, 0, 0, dispatch_send)                          \
    /* {3, From, To, Reason} */                                                 \
    X(ESI_CONTROL_EXIT, 3, 13, 4, 1, 0, dispatch_between)                       \
    /* {4, From, To}; it has no answer */                                       \
    X(ESI_CONTROL_OLD_UNLINK, 4, 0, 3, 1, 0, dispatch_old_unlink)               \
    /* {6, From, '', Name} message */                                           \
    X(ESI_CONTROL_REG_SEND, 6, 16, 4, 1, 0, dispatch_reg_send)                  \
    /* {7, Leader, To} */                                                       \
    X(ESI_CONTROL_GROUP_LEADER, 7, 0, 3, 1, 0, dispatch_leader)                 \
    /* {8, From, To, Reason} */                                                 \
    X(ESI_CONTROL_EXIT2, 8, 18, 4, 1, 0, dispatch_between)                      \
    /* {19, From, To, Ref}; To is a pid or a name */                            \
    X(ESI_CONTROL_MONITOR, 19, 0, 4, 1, ESI_NODE_MONITORS, dispatch_between)    \
    /* {20, From, To, Ref} */                                                   \
    X(ESI_CONTROL_DEMONITOR, 20, 0, 4, 1, ESI_NODE_MONITORS, dispatch_between)  \
    /* {21, From, To, Ref, Reason} */                                           \
    X(ESI_CONTROL_MONITOR_EXIT, 21, 0, 5, 1, 0, dispatch_down)                  \
    /* {22, From, To} message */                                                \
    X(ESI_CONTROL_SEND_SENDER, 22, 23, 3, 1, 0, dispatch_send)                  \
    /* {24, From, To} reason */                                                 \
    X(ESI_CONTROL_PAYLOAD_EXIT, 24, 25, 3, 1, 0, dispatch_between)              \
    /* {26, From, To} reason */                                                 \
    X(ESI_CONTROL_PAYLOAD_EXIT2, 26, 27, 3, 1, 0, dispatch_between)             \
    /* {28, From, To, Ref} reason */                                            \
    X(ESI_CONTROL_PAYLOAD_MONITOR_EXIT, 28, 0, 4, 1, 0, dispatch_down)          \
    /* {29, Ref, From, Leader, {M, F, Arity}, Options} arguments */             \
    X(ESI_CONTROL_SPAWN_REQUEST, 29, 30, 6, 2, ESI_NODE_SPAWN, dispatch_spawn)  \
    /* {31, Ref, To, Flags, Pid} */                                             \
    X(ESI_CONTROL_SPAWN_REPLY, 31, 32, 5, 4, 0, dispatch_spawned)               \
    /* {33, From, Alias} message */                                             \
    X(ESI_CONTROL_ALIAS_SEND, 33, 34, 3, 1, 0, dispatch_alias_send)             \
    /* {35, Id, From, To} */                                                    \
    X(ESI_CONTROL_UNLINK, 35, 0, 4, 2, ESI_NODE_UNLINK_ID, dispatch_unlink)     \
    /* {36, Id, From, To} */                                                    \
    X(ESI_CONTROL_UNLINK_ACK, 36, 0, 4, 2, ESI_NODE_UNLINK_ID, dispatch_unlink) \
    /* {37, Flags, From, To} message or reason; OTP 28 */                       \
    X(ESI_CONTROL_ALTERNATIVE, 37, 0, 0, 2, ESI_NODE_ALIAS, dispatch_alternative)

#define ESI_CONTROL_NAME(name, number, ...) name = (number),
enum esi_control { ESI_CONTROLS(ESI_CONTROL_NAME) };

struct esi_control_info {
    uint8_t traced; /* the number of the same message with a seq_trace token; 0: none */
    uint8_t size;   /* of the tuple, without a token; 0: the handler checks it */
    uint8_t sender; /* the element with the pid whose long messages it waits for; 0: all earlier ones */
    uint64_t needs; /* signal/peer_capabilities.c replaces the message if the peer lacks one of these flags */
};

#define ESI_CONTROL_INFO(name, number, traced, size, sender, needs, handler) \
    [name] = {traced, size, sender, needs},

/* Returns the row of `number`; all zero if there is none. */
static inline const struct esi_control_info *esi_control_get(int64_t number)
{
    static const struct esi_control_info rows[] = {ESI_CONTROLS(ESI_CONTROL_INFO)};
    return &rows[(uint64_t)number < sizeof rows / sizeof *rows ? number : 0];
}

/* The flags of ESI_CONTROL_ALTERNATIVE. Without TO_ALIAS and TO_NAME, To is a pid. A node ignores flags that
 * it does not know. */
enum {
    ESI_ALTERNATIVE_PRIORITY = 1,
    ESI_ALTERNATIVE_TRACED = 2, /* a token follows */
    ESI_ALTERNATIVE_TO_ALIAS = 4,
    ESI_ALTERNATIVE_TO_NAME = 8,
    ESI_ALTERNATIVE_EXIT = 16 /* an exit signal with that reason, not a message */
};

/* The second byte of a frame with a list of atoms, after ESI_EXTERNAL_VERSION. */
enum {
    ESI_FRAME_WHOLE = 68, /* atoms control [payload] */
    ESI_FRAME_FIRST = 69, /* sequence:8 fragment:8 atoms control, then the first bytes of the payload */
    ESI_FRAME_NEXT = 70   /* sequence:8 fragment:8 bytes of the payload; the last fragment is number 1 */
};

/* The maximum of payload bytes in one fragment, as in OTP. */
enum { ESI_FRAGMENT_BYTES = 65536 };

/* The first byte of a frame without a header of atoms: then the control message and the payload follow, each
 * with its version byte. */
enum { ESI_PASS_THROUGH = 112 };

#endif
