/* tests/boundary/library.h - a shared library that knows nothing of Engset. */
#ifndef TESTS_BOUNDARY_LIBRARY_H
#define TESTS_BOUNDARY_LIBRARY_H

#include <locale.h>
#include <pthread.h>
#include <signal.h>

#pragma GCC visibility push(default)

/* Calls `callback`; the second holds a mutex meanwhile. */
void library_call(void (*callback)(void));
void library_call_locked(void (*callback)(void));

/* Calls `callback`, and returns whether pthread_self() is the same afterwards. */
int library_call_on_thread(void (*callback)(void));

/* Is the mutex of library_call_locked() free? */
int library_is_unlocked(void);

/* Calls `callback` with `locale` set. */
void library_call_in_locale(locale_t locale, void (*callback)(void));

/* Calls accept() until it fails with another error than EINTR, and returns that error. */
int library_accept(int fd);

/* Returns once `*flag` is not 0, whatever signals arrive. */
void library_await(_Atomic(int) *flag);

/* The same after it has incremented `*count`. From then on a kill cannot find the caller in its own code. */
void library_count_and_await(_Atomic(int) *count, _Atomic(int) *flag);

/* Waits for `condition` until `*flag` is not 0. */
void library_await_condition(pthread_cond_t *condition, pthread_mutex_t *held, _Atomic(int) *flag);

/* Reads eight bytes. Returns 0 or errno. */
int library_read(int fd);

/* Calls `callback` with the signals of `set` blocked, and restores the mask. */
void library_call_blocking(const sigset_t *set, void (*callback)(void));

/* Writes a byte with SIGPIPE blocked, and unblocks it if it was not blocked before. Returns 0 or errno. */
int library_write_without_sigpipe(int fd);

/* Runs `function` in a new thread, and waits for its end. */
void library_run_thread(void *(*function)(void *));

/* Writes to `address`. */
void library_touch(char *address);

/* The same below 2 * `depth` further frames. */
void library_touch_deeply(char *address, int depth);

/* Returns the name of the function of libc that has this address, or "unknown". */
const char *library_name_of(const void *function);

#pragma GCC visibility pop

#endif
