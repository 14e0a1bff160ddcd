/* deadlock/read_process_wait.h - reads what a sleeping process waits for, and what it keeps others waiting
 * for.
 *
 * A process records nothing for this when it waits. The reader suspends the process as proc/schedule/sweep.c
 * does: it clears the mark WAITING of the inbox. Senders then take the process for awake and do not schedule
 * it, so the reader can use its private data.
 *
 * A wait names a key: the id of a process, or a resource. A resource is a mutex, a barrier, an es_par or a
 * shared end. It does not lead to its holders; each process names the resources that it holds. */
#ifndef DEADLOCK_READ_PROCESS_WAIT_H
#define DEADLOCK_READ_PROCESS_WAIT_H

#include "proc/fault/error_trace.h"
#include "proc/process/process.h"

#define ESI_KEY_RESOURCE (UINT64_C(1) << 63)

enum esi_wait_kind {
    ESI_WAIT_OTHER, /* for a message, a descriptor or a time */
    ESI_WAIT_CALL,
    ESI_WAIT_START, /* for a process that another caller starts under a name */
    ESI_WAIT_MAILBOX,
    ESI_WAIT_SEND,
    ESI_WAIT_RECEIVE,
    ESI_WAIT_PAR,
    ESI_WAIT_BARRIER,
    ESI_WAIT_MUTEX
};

/* Why another process than the known partner may end a wait. Each value includes those before it. */
enum esi_doubt {
    ESI_DOUBT_NONE,
    ESI_DOUBT_OWN, /* the waiting process itself has used the other end last */
    ESI_DOUBT_UNUSED,
    ESI_DOUBT_SHARED
};

struct esi_awaited {
    enum esi_wait_kind kind;
    enum esi_doubt doubt;
    uint64_t key;     /* 0: the wait may end without a partner. The timeout of a call does not count */
    uint64_t partner; /* the server, the receiver, or the owner of the other end; 0: unknown */
    uint64_t holder;  /* of a mutex, as in proc/process/mutex.h */
    bool is_conversation;
    uint32_t *cycle_mark; /* proc/process/cycle.h; valid while the process is suspended */
};

/* Does the process `id` seem to sleep in a call, or in any wait for another process? Hints. Any thread. */
bool esi_waits_may_call(uint64_t id);
bool esi_waits_may_wait(uint64_t id);

/* One reader at a time suspends processes: a second one would take them for awake. Under this lock a reader
 * allocates, and takes the locks of channels, registries and run queues. It neither logs nor reads files. */
void esi_waits_lock(void);
void esi_waits_unlock(void);

/* Suspends the process `id` until esi_waits_resume(). NULL: it does not sleep, is already suspended, or ends.
 * With the lock, in the runtime or in a thread that the node outlives. */
struct esi_process *esi_waits_suspend(uint64_t id);
void esi_waits_resume(struct esi_process *p);

/* The caller of the following functions has suspended `p`. */

/* Returns the number of alternatives of which any ends the wait: 1, or the channels of an es_alt. */
int esi_waits_count(const struct esi_process *p);
struct esi_awaited esi_waits_get(struct esi_process *p, int alternative);

/* Calls `visit` with each resource whose waiters need `p` to go on. */
void esi_waits_each_held(struct esi_process *p, void (*visit)(void *context, uint64_t key, uint64_t holder),
                         void *context);

/* Reads the return addresses on the stack, also of a process that hibernates. */
void esi_waits_unwind(struct esi_process *p, struct esi_error_trace *out);

#endif
