/* engset/libc.h - errno, pthread_self(), uselocale(), signal masks and abort() as a process needs them.
 *
 * A process may continue in another thread after a wait, and compilers do not know that. engset.h replaces
 * the affected libc functions with those of this header, as engset/mark.h describes. A program calls them by
 * their usual names. pthread_exit() and thrd_exit() are in engset/thread.h. */
#ifndef ENGSET_LIBC_H
#define ENGSET_LIBC_H

#include <locale.h>
#include <pthread.h>
#include <signal.h>
#include <engset/base.h>

ES_BEGIN_DECLS

/* Returns the address of the calling thread's errno, for one use: the next wait may change it. Compilers keep
 * the address of errno in a register for as long as a function runs, so engset.h makes errno a call of this
 * function, which the compiler cannot see through. Any thread. Source: GCC PR 26461. */
ES_API int *es_errno(void) __attribute__((noinline));

/* Returns the calling thread, as pthread_self() returns it. The declaration of pthread_self() lets compilers
 * reuse a result from before a wait, so engset.h replaces it with this function. Any thread. */
ES_API pthread_t es_pthread_self(void) __attribute__((noinline));

/* As uselocale(), pthread_sigmask() and sigprocmask(); engset.h substitutes these functions for them. The
 * locale and signal mask that a process sets belong to that process. They move with it to the thread in which
 * it continues after a wait, and the next process on its old thread does not see them.
 *
 * A process begins with the mask of the thread that started the node. The threads and programs that it starts
 * inherit its mask, and raise() obeys it. Its worker thread still blocks each signal from outside until the
 * process unblocks it explicitly; see docs/threads/libc.md.
 *
 * No mask blocks the signal with which the runtime terminates a process that does not return, nor the fault
 * signals (SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT): a blocked fault signal would terminate
 * the whole program. The functions fail with ENOMEM besides their usual errors. In a thread that is not a
 * process they behave as usual. Any thread. */
#if defined(_POSIX_C_SOURCE) && _POSIX_C_SOURCE >= 200809L /* these types exist */
ES_API locale_t es_uselocale(locale_t locale);
ES_API int es_pthread_sigmask(int how, const sigset_t *set, sigset_t *old);
ES_API int es_sigprocmask(int how, const sigset_t *set, sigset_t *old);
#endif

/* Called by abort() and a failed assert(): terminates the calling process with {signal, sigabrt, Where}. In a
 * thread that is not a process it aborts the OS process. Any thread. */
ES_API ES_NORETURN void es_abort(void);
ES_API ES_NORETURN void esi_assert_failed(const char *condition, const char *file, int line,
                                          const char *function);

ES_END_DECLS
#endif
