/* platform/thread.h - OS threads for the runtime.
 *
 * They have no asynchronous signals, a name, and an alternate signal stack, so that a handler also runs when
 * a process has used up its own stack. Their scheduling policy is the node's (priority.h). */
#ifndef PLATFORM_THREAD_H
#define PLATFORM_THREAD_H

#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>
#include <engset/base.h>

struct esi_thread {
    pthread_t handle;
    pid_t id;    /* as esi_thread_id() */
    void *stack; /* the mapping of esi_thread_open_distinct(), or NULL */
    size_t stack_bytes;
};

/* Removes from `mask` the signals that a fault raises in the thread that caused it: if they were blocked, the
 * fault would end the OS process without a report. Any thread. */
void esi_thread_spare_faults(sigset_t *mask);

/* Runs `run(argument)` in a new thread called `name` (cut to 15 bytes), with an alternate signal stack and
 * every asynchronous signal blocked but those in `*unblocked` (NULL: none). SIGSEGV, SIGBUS, SIGFPE, SIGILL,
 * SIGTRAP, SIGSYS and SIGABRT are never blocked. On ES_OK it must be joined. ES_ENOMEM, ES_ELIMIT (no more
 * threads), ES_EOS. Any thread. */
ES_CHECKED es_err esi_thread_open(void (*run)(void *argument), void *argument, const char *name,
                                  const sigset_t *unblocked, struct esi_thread *out);

/* The same with a small stack, which matters under mlockall(). Only for a thread that runs none of the
 * program's code. */
ES_CHECKED es_err esi_thread_open_small(void (*run)(void *argument), void *argument, const char *name,
                                        const sigset_t *unblocked, struct esi_thread *out);

/* As esi_thread_open(), for a thread whose pthread_t differs from those of the last 16,000 such threads. A
 * lock of stdio knows its owner by that address, and glibc gives the address of a joined thread to the next
 * new one. */
ES_CHECKED es_err esi_thread_open_distinct(void (*run)(void *argument), void *argument, const char *name,
                                           const sigset_t *unblocked, struct esi_thread *out);

/* Returns the address space that the stack of such a thread takes. */
size_t esi_thread_distinct_bytes(void);

/* Waits until the thread ends. */
void esi_thread_join(struct esi_thread *thread);

/* Joins the thread if it has ended. False: it has not. */
bool esi_thread_try_join(struct esi_thread *thread);

/* Returns the kernel's number of the calling thread. */
pid_t esi_thread_id(void);

struct esi_altstack {
    char *mapping;
    size_t mapped_bytes;
    stack_t before;
};

/* Gives the calling thread an alternate signal stack of sysconf(_SC_SIGSTKSZ) + 16 KiB (64 KiB with
 * sanitizers), with a guard page. `*altstack` keeps the previous one for esi_thread_altstack_remove().
 * ES_ENOMEM. */
ES_CHECKED es_err esi_thread_altstack_install(struct esi_altstack *altstack);

/* Called when a thread ends that still has its alternate stack: by pthread_exit(), or because it was
 * cancelled, in the middle of its work. It runs in that thread, on its own stack. Set it before there are
 * such threads; NULL: no call. */
extern void (*esi_thread_on_loss)(void);

/* Undoes install, in the same thread and not on that stack. */
void esi_thread_altstack_remove(struct esi_altstack *altstack);

/* RUNNABLE: it runs, or waits for a core. UNKNOWN: /proc is not mounted, no descriptor is free, or the thread
 * has ended. */
enum esi_thread_state { ESI_THREAD_UNKNOWN, ESI_THREAD_RUNNABLE, ESI_THREAD_BLOCKED };

/* Returns the state of the thread `tid` of this OS process. Reads /proc, which takes some microseconds. */
enum esi_thread_state esi_thread_state_of(pid_t tid);

/* Does that thread sleep in futex(2)? A program that is not dumpable may read this, but not the arguments of
 * the call. False also if this cannot be found out. */
bool esi_thread_waits_in_futex(pid_t tid);

/* Gives the calling thread a table of descriptors of its own, with only the first three. The threads that it opens
 * share that one. False: the kernel has refused, or the program runs under heaptrack. */
bool esi_thread_unshare_descriptors(void);

/* Does a number mean another descriptor in this thread than in the node? Async-signal-safe. */
bool esi_thread_has_own_descriptors(void);

#endif
