/* proc/mailbox/signal.h - sends signals, and runs the function that handles each kind of signal.
 *
 * Each action of one process on another is a block with a `kind` in the other's inbox. The receiver handles
 * its signals itself, in the order of arrival, when it takes its inbox: kind->arrive. If the receiver has
 * ended, the code that notices this calls kind->nobody. This is the sender whose push finds the inbox closed,
 * the process that ends, or a process that gets a block for its predecessor in the same slot. Higher modules
 * define the kinds; this module does not know them. */
#ifndef PROC_MAILBOX_SIGNAL_H
#define PROC_MAILBOX_SIGNAL_H

#include "proc/mailbox/message.h"

struct esi_process;

struct esi_signal_kind {
    const char *name; /* for traces */

    /* `self` received `signal` and owns it now: it frees the block, or turns it into a message by
     * esi_mailbox_append(). Runs on behalf of `self`, on its stack, a scheduler's or a sender's. It must not
     * wait and must not run user code. To end the process, it calls esi_process_doom(). */
    void (*arrive)(struct esi_process *self, struct esi_message *signal);

    /* The receiver does not exist. Owns `signal`. NULL: the block is only freed. May send signals; must not
     * wait. Any thread. */
    void (*nobody)(struct esi_message *signal);

    /* Could this signal end `self`, which does not trap exits? Pure: it only reads. A signal handler calls it
     * when `self` does not return to the runtime. NULL: never. */
    bool (*must_end)(struct esi_process *self, const struct esi_message *signal);
};

/* Sends `signal`, whose field `kind` is set, to the local process with the id `to`, and takes ownership of
 * it. False: there is no such process, and kind->nobody has run. Any thread. */
bool esi_signal_send(uint64_t to, struct esi_message *signal);

/* As esi_signal_send(), but if the receiver sleeps, arrive() runs at once in the calling thread. Only for a
 * signal whose arrive() takes no locks, and sends at most signals that send no others on arrival (a call that
 * its caller's end abandons, proc/call/call.h). */
bool esi_signal_send_direct(uint64_t to, struct esi_message *signal);

/* Puts a message or signal into the inbox of the process `to` and wakes the process. False: there is no such
 * process, and the caller still owns the block. */
bool esi_signal_push(uint64_t to, struct esi_message *block);

/* As esi_signal_push(), for a caller that has looked up the slot: `p` is esi_process_slot(to), or NULL. */
bool esi_signal_push_at(struct esi_process *p, uint64_t to, struct esi_message *block);

/* Moves blocks from the inbox of `self` into its mailbox and handles signals on the way. Handles at most
 * `budget` blocks, which are charged as reductions. True: all blocks were taken. On behalf of `self`. */
bool esi_signals_take(struct esi_process *self, int budget);

/* Takes all blocks from the inbox without handling them: `self` is doomed, and answers them at its end. On
 * behalf of `self`. */
void esi_signals_set_aside(struct esi_process *self);

/* Appends all blocks that have arrived to `taken`, in order, and handles none. On behalf of `self`. */
void esi_signals_gather(struct esi_process *self);

/* Is there a signal that must end `self`, among the blocks taken and those in the inbox? Takes the inbox to
 * see this, but handles no block. Async-signal-safe. It serves to kill a process that does not return to the
 * runtime, and is called in that process's thread while user code runs. */
bool esi_signals_must_end(struct esi_process *self);

/* Set and clear the hint of esi_process_has_exit_signal(), which makes the watchdog check `p`. Clear it before you
 * read the inbox, so that a later signal sets it again. Async-signal-safe. */
void esi_exit_signal_note(struct esi_process *p);
void esi_exit_signal_forget(struct esi_process *p);

/* Answers, or frees, a block whose receiver does not exist. */
void esi_signal_answer_for_nobody(struct esi_message *block);

#endif
