/* proc/mailbox/inbox.h - the word through which other threads reach a process.
 *
 *   0         closed: no process lives in this slot. New memory and returned memory read as 0, too.
 *   EMPTY     open, no blocks, the owner is awake (it runs, or will run without a wake-up)
 *   WAITING   open, no blocks, the owner sleeps: the thread that changes the word must make it runnable
 *   other     the newest of a chain of blocks through `next`; the oldest's `next` is NULL
 *
 *   at the same time     push  take  park  wake  close
 *   push (any thread)    yes   yes   yes   yes   yes
 *   wake (any thread)    yes   yes   yes   yes   yes
 *   take, park, close    one of them at a time: the owner, or the scheduler that holds it
 *
 * I1  A chain is reached only through the word. push() never reads through the top, so there is no ABA
 *     problem.
 * I2  Exactly one thread changes WAITING to another value. Only that thread makes the owner runnable, once.
 * I3  After close() the word stays 0 until open(). Every push in between fails.
 *
 * Memory: a block's fields are written before the push (release) and read after the take (acquire). A push()
 * that finds the inbox closed (acquire) sees what the owner wrote before close() (release). */
#ifndef PROC_MAILBOX_INBOX_H
#define PROC_MAILBOX_INBOX_H

#include <stdatomic.h>
#include <stdbool.h>
#include "proc/mailbox/message.h"

enum { ESI_INBOX_CLOSED = 0, ESI_INBOX_EMPTY = 1, ESI_INBOX_WAITING = 2 };

typedef _Atomic(uintptr_t) esi_inbox;

enum esi_push { ESI_PUSH_CLOSED, ESI_PUSH_DONE, ESI_PUSH_WAKE };

/* Puts the chain from `block` through `next` to `oldest` into the inbox, in one step. CLOSED: the caller
 * still owns the chain, and `oldest->next` is undefined. WAKE: the chain is in the inbox, and the caller must
 * make the owner runnable. */
static inline enum esi_push esi_inbox_push_chain(esi_inbox *inbox, struct esi_message *block,
                                                 struct esi_message *oldest)
{
    /* acquire, here and on failure below: a push that finds the inbox closed sees what the owner wrote
     * before. Pairs with close(). */
    uintptr_t top = atomic_load_explicit(inbox, memory_order_acquire);
    do {
        if (top == ESI_INBOX_CLOSED)
            return ESI_PUSH_CLOSED;
        oldest->next = top <= ESI_INBOX_WAITING ? NULL : (struct esi_message *)top;
        /* Takes effect when it succeeds. release would be enough for the take() that gets the block. seq_cst:
         * a sender sets a signal's flag after the push, and the owner reads the flag after park(). All
         * threads must see both in the same order. */
    } while (!atomic_compare_exchange_weak_explicit(inbox, &top, (uintptr_t)block, memory_order_seq_cst,
                                                    memory_order_acquire));
    return top == ESI_INBOX_WAITING ? ESI_PUSH_WAKE : ESI_PUSH_DONE;
}

/* The same for one block. */
static inline enum esi_push esi_inbox_push(esi_inbox *inbox, struct esi_message *block)
{
    return esi_inbox_push_chain(inbox, block, block);
}

/* Is there a block to take? A hint: the owner's next park() decides. */
static inline bool esi_inbox_has_any(esi_inbox *inbox)
{
    return atomic_load_explicit(inbox, memory_order_relaxed) > ESI_INBOX_WAITING;
}

/* Does the owner sleep? A hint; esi_inbox_wake() decides. */
static inline bool esi_inbox_is_waiting(esi_inbox *inbox)
{
    return atomic_load_explicit(inbox, memory_order_relaxed) == ESI_INBOX_WAITING;
}

/* Takes all blocks, newest first; NULL if there are none. Call from: the owner, awake. */
static inline struct esi_message *esi_inbox_take(esi_inbox *inbox)
{
    if (!esi_inbox_has_any(inbox))
        return NULL;
    /* acquire: pairs with the push() of every block in the chain. Each later push continues the release
     * sequence of the older ones. Only the owner takes or closes, so the word still holds a chain. */
    return (struct esi_message *)atomic_exchange_explicit(inbox, ESI_INBOX_EMPTY, memory_order_acquire);
}

/* Marks the owner as asleep. False: a block has arrived, and the owner stays awake. Call it when the owner's
 * stack is no longer in use. seq_cst: pairs with wake(), and with the flags that a waking thread sets before
 * it calls wake() (see proc/schedule/wake.c). */
static inline bool esi_inbox_park(esi_inbox *inbox)
{
    uintptr_t expected = ESI_INBOX_EMPTY;
    bool is_parked = atomic_compare_exchange_strong_explicit(inbox, &expected, ESI_INBOX_WAITING,
                                                             memory_order_seq_cst, memory_order_relaxed);
    if (!is_parked)
        esi_check(expected > ESI_INBOX_WAITING); /* the owner was awake, and the inbox open */
    return is_parked;
}

/* Wakes the owner if it sleeps. True: the caller must make it runnable. seq_cst on failure, too: a thread
 * sets a flag and then finds the owner awake. It relies on the owner to see the flag when the owner parks. */
static inline bool esi_inbox_wake(esi_inbox *inbox)
{
    uintptr_t expected = ESI_INBOX_WAITING;
    return atomic_compare_exchange_strong_explicit(inbox, &expected, ESI_INBOX_EMPTY, memory_order_seq_cst,
                                                   memory_order_seq_cst);
}

/* Opens the inbox for a new owner, which is awake. release: a thread that reads the open word sees the
 * owner's fields. */
static inline void esi_inbox_open(esi_inbox *inbox)
{
    esi_check(atomic_load_explicit(inbox, memory_order_relaxed) == ESI_INBOX_CLOSED);
    atomic_store_explicit(inbox, ESI_INBOX_EMPTY, memory_order_release);
}

/* Closes the inbox and takes its blocks, newest first. Call from: the owner, awake. acquire: as in take().
 * release: pairs with push(). seq_cst: a thread that sets ESI_FLAG_KNOWN reads the inbox after it; the owner
 * reads the flags after this exchange. */
static inline struct esi_message *esi_inbox_close(esi_inbox *inbox)
{
    uintptr_t top = atomic_exchange_explicit(inbox, ESI_INBOX_CLOSED, memory_order_seq_cst);
    esi_check(top != ESI_INBOX_WAITING);
    return top <= ESI_INBOX_WAITING ? NULL : (struct esi_message *)top;
}

#endif
