/* proc/libc/process_mask.h - the signal mask that a process would have as a thread of the program.
 *
 * A worker thread blocks all signals from outside, so that they interrupt no process. The kernel's mask is
 * therefore not the one that the process's code may see or pass on. This module keeps that second mask. It begins
 * as the mask of the thread that started the node, and follows pthread_sigmask() and sigprocmask().
 *
 * I1  In a worker thread the kernel blocks neither the signals of faults nor the kill signal.
 * I2  It blocks each other signal, unless the running process has accepted the signal and does not block it.
 *
 * Both are suspended in a signal handler, and while a mask is exposed. All functions are async-signal-safe,
 * preserve errno, and concern the calling thread. */
#ifndef PROC_LIBC_PROCESS_MASK_H
#define PROC_LIBC_PROCESS_MASK_H

#include <signal.h>
#include <stdbool.h>
#include <stdint.h>
#include "platform/signal_set.h"

/* All zero: the mask with which a process begins. */
struct esi_process_mask {
    esi_signal_set changed;  /* the signals in which it differs from the program's mask */
    esi_signal_set accepted; /* those that it has asked to receive from outside */
};

/* The node starts: takes the kernel's mask as that of the program. */
void esi_process_mask_start(void);

/* The calling thread of the runtime runs functions of the program from now on, and has such a mask too. */
void esi_process_mask_adopt_thread(void);
bool esi_process_mask_is_adopted(void);

/* Returns the mask. In a thread without one, it returns that of the program. */
esi_signal_set esi_process_mask_get(void);

/* Does the caller have such a mask? False: the kernel's mask is its own. That is so in the runtime, in the
 * program's threads and its loop, with -static, and in a child. A child of vfork() shares our memory, so its first
 * call of this function gives the mask to the kernel. */
bool esi_process_mask_applies(void);

/* For a child of fork(): gives `mask` to the kernel for good. */
void esi_process_mask_end(esi_signal_set mask);

/* Changes the mask as pthread_sigmask() does, and returns the one before. `how` is valid, and the mask applies. */
esi_signal_set esi_process_mask_change(int how, esi_signal_set set);

/* Gives the mask to the kernel, for a call that passes the kernel's mask on to `heir`. Does nothing if no mask applies.
 * esi_process_mask_hide() gets the result. The process must not wait in between.
 *
 * Unless the process has accepted them, these signals stay blocked: those that the node's starter has blocked since the
 * start; and for a thread SIGPIPE and SIGXFSZ, if they would end the OS process or are pending. */
enum esi_mask_heir { ESI_HEIR_THREAD, ESI_HEIR_PROGRAM };
esi_signal_set esi_process_mask_expose(enum esi_mask_heir heir);
void esi_process_mask_hide(esi_signal_set kernel_mask);

/* Returns the mask for a call like ppoll(): `given`, which may be NULL, or a copy in `buffer` that also blocks those
 * signals. A signal of the starter that has a handler is left to `given`. */
const sigset_t *esi_process_mask_for_wait(const sigset_t *given, sigset_t *buffer);

/* A thread to which no mask applies has changed its mask in the kernel. */
void esi_process_mask_note_kernel_change(void);

/* Lets the kernel deliver the signal `number` if only the worker thread blocks it. esi_process_mask_hide() gets the
 * result. */
esi_signal_set esi_process_mask_expose_one(int number);

/* Put the mask of a process on its worker thread, and take it off. */
void esi_process_mask_put(uint64_t process_id, struct esi_process_mask mask);
struct esi_process_mask esi_process_mask_take(uint64_t process_id);

#endif
