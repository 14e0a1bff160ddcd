/* cluster/conn/control.h - the numbers of the control messages between nodes.
 *
 * Source: "Erlang Distribution Protocol", section "Protocol between Connected Nodes". */
#ifndef CLUSTER_CONN_CONTROL_H
#define CLUSTER_CONN_CONTROL_H

enum esi_control {
    ESI_CONTROL_LINK = 1,                  /* {1, From, To} */
    ESI_CONTROL_SEND = 2,                  /* {2, '', To} message */
    ESI_CONTROL_EXIT = 3,                  /* {3, From, To, Reason} */
    ESI_CONTROL_OLD_UNLINK = 4,            /* {4, From, To}; it has no answer */
    ESI_CONTROL_REG_SEND = 6,              /* {6, From, '', Name} message */
    ESI_CONTROL_GROUP_LEADER = 7,          /* {7, Leader, To} */
    ESI_CONTROL_EXIT2 = 8,                 /* {8, From, To, Reason} */
    ESI_CONTROL_MONITOR = 19,              /* {19, From, To, Ref}; To is a pid or a name */
    ESI_CONTROL_DEMONITOR = 20,            /* {20, From, To, Ref} */
    ESI_CONTROL_MONITOR_EXIT = 21,         /* {21, From, To, Ref, Reason} */
    ESI_CONTROL_SEND_SENDER = 22,          /* {22, From, To} message */
    ESI_CONTROL_PAYLOAD_EXIT = 24,         /* {24, From, To} reason */
    ESI_CONTROL_PAYLOAD_EXIT2 = 26,        /* {26, From, To} reason */
    ESI_CONTROL_PAYLOAD_MONITOR_EXIT = 28, /* {28, From, To, Ref} reason */
    ESI_CONTROL_SPAWN_REQUEST = 29,        /* {29, Ref, From, Leader, {M, F, Arity}, Options} arguments */
    ESI_CONTROL_SPAWN_REPLY = 31,          /* {31, Ref, To, Flags, Pid} */
    ESI_CONTROL_ALIAS_SEND = 33,           /* {33, From, Alias} message */
    ESI_CONTROL_UNLINK = 35,               /* {35, Id, From, To} */
    ESI_CONTROL_UNLINK_ACK = 36,           /* {36, Id, From, To} */
    ESI_CONTROL_ALTERNATIVE = 37,          /* {37, Flags, From, To} message or reason; OTP 28 */
};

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

/* How many bytes of a payload one frame has. As in OTP. */
enum { ESI_FRAGMENT_BYTES = 65536 };

/* The first byte of a frame without a header of atoms: then the control message and the payload follow, each
 * with its version byte. */
enum { ESI_PASS_THROUGH = 112 };

#endif
