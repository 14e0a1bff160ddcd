/* base/probe.h - trace points: the runtime reports its events to a registered function, the tap.
 *
 * esi_probe(SEND, from, to, bytes) costs one load and one predicted branch if no tap is registered, and does
 * not evaluate its arguments. The comment at each trace point gives the meaning of a, b and c. */
#ifndef BASE_PROBE_H
#define BASE_PROBE_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

enum esi_probe_kind {
    ESI_PROBE_SPAWN,
    ESI_PROBE_EXIT,
    ESI_PROBE_SEND,
    ESI_PROBE_DELIVER,
    ESI_PROBE_SCHEDULE,
    ESI_PROBE_WAKE,
    ESI_PROBE_STEAL,
    ESI_PROBE_HANDOVER,
    ESI_PROBE_TIMER,
    ESI_PROBE_CLOCK,
    ESI_PROBE_LINK,
    ESI_PROBE_MONITOR,
    ESI_PROBE_FAULT,
    ESI_PROBE_RANDOM,
    ESI_PROBE_POST,        /* as SEND, for a call and other messages that take a path of their own */
    ESI_PROBE_REMOTE,      /* a message has come: the other node's atom, the receiver's id, the block */
    ESI_PROBE_REPLY,       /* the server's id or 0, the caller's id, the term; 0: the call has failed */
    ESI_PROBE_UNLINK,      /* as LINK: the two pids as terms */
    ESI_PROBE_EXIT_SIGNAL, /* the receiver's id, the term {'EXIT', From, Reason} */
    ESI_PROBE_KINDS        /* how many there are */
};

/* The tap. It is called in the thread in which the event happens, at any point of the runtime: it must not
 * call the runtime, and must not wait for a process. */
typedef void esi_tap_function(enum esi_probe_kind kind, uint64_t a, uint64_t b, uint64_t c);

/* The registered tap; NULL: none. Set it by atomic_store() with release order. A thread may still call the
 * old tap for a moment after it was replaced, so the code and data of a tap are never unmapped. */
extern _Atomic(esi_tap_function *) esi_tap;

#define esi_probe(KIND, a, b, c)                                                                     \
    do {                                                                                             \
        /* acquire: pairs with the release that registers the tap. The data of the tap are there. */ \
        esi_tap_function *tap_ = atomic_load_explicit(&esi_tap, memory_order_acquire);               \
        if (__builtin_expect(tap_ != NULL, 0))                                                       \
            tap_(ESI_PROBE_##KIND, (uint64_t)(a), (uint64_t)(b), (uint64_t)(c));                     \
    } while (0)

/* Returns the kind in lower case, "spawn"; "unknown" for an invalid one. Static text. Any thread. */
const char *esi_probe_name(enum esi_probe_kind kind);

#endif
