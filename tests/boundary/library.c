/* library.c - calls back, reads and compares pointers. One copy is linked, and one is loaded. */
#include "library.h"

#include <errno.h>
#include <pthread.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;

void library_call(void (*callback)(void))
{
    callback();
    __asm__ volatile("" ::: "memory"); /* no tail call */
}

void library_call_locked(void (*callback)(void))
{
    pthread_mutex_lock(&mutex);
    callback();
    pthread_mutex_unlock(&mutex);
}

int library_call_on_thread(void (*callback)(void))
{
    pthread_t (*volatile const self)(void) = pthread_self; /* or the compiler calls it once */
    const pthread_t before = self();
    callback();
    return pthread_equal(self(), before);
}

int library_is_unlocked(void)
{
    if (pthread_mutex_trylock(&mutex) != 0)
        return 0;
    pthread_mutex_unlock(&mutex);
    return 1;
}

void library_call_in_locale(locale_t locale, void (*callback)(void))
{
    const locale_t before = uselocale(locale);
    callback();
    uselocale(before);
}

int library_accept(int fd)
{
    while (accept(fd, NULL, NULL) < 0 && errno == EINTR)
        continue;
    return errno;
}

void library_await(_Atomic(int) *flag)
{
    const struct timespec pause = {.tv_nsec = 1000000};
    while (!*flag)
        nanosleep(&pause, NULL);
}

void library_count_and_await(_Atomic(int) *count, _Atomic(int) *flag)
{
    ++*count;
    library_await(flag);
}

void library_await_condition(pthread_cond_t *condition, pthread_mutex_t *held, _Atomic(int) *flag)
{
    while (!*flag)
        pthread_cond_wait(condition, held);
}

int library_read(int fd)
{
    uint64_t word;
    const ssize_t count = read(fd, &word, sizeof word);
    return count < 0 ? errno : 0;
}

void library_call_blocking(const sigset_t *set, void (*callback)(void))
{
    sigset_t before;
    pthread_sigmask(SIG_BLOCK, set, &before);
    callback();
    pthread_sigmask(SIG_SETMASK, &before, NULL);
}

int library_write_without_sigpipe(int fd)
{
    sigset_t only, before;
    sigemptyset(&only);
    sigaddset(&only, SIGPIPE);
    sigprocmask(SIG_BLOCK, &only, &before);
    const int error = write(fd, "x", 1) < 0 ? errno : 0;
    if (!sigismember(&before, SIGPIPE))
        sigprocmask(SIG_UNBLOCK, &only, NULL);
    return error;
}

void library_run_thread(void *(*function)(void *))
{
    pthread_t thread;
    if (pthread_create(&thread, NULL, function, NULL) == 0)
        pthread_join(thread, NULL);
}

void library_touch(char *address)
{
    *(volatile char *)address = 1;
}

/* Two functions, since a report shows a recursive call only once. */
static __attribute__((noinline)) void library_descend(char *address, int depth)
{
    library_touch_deeply(address, depth - 1);
    __asm__ volatile("" ::: "memory");
}

__attribute__((noinline)) void library_touch_deeply(char *address, int depth)
{
    if (depth > 0)
        library_descend(address, depth);
    else
        library_touch(address);
    __asm__ volatile("" ::: "memory");
}

const char *library_name_of(const void *function)
{
    if (function == (const void *)fread)
        return "fread";
    if (function == (const void *)fwrite)
        return "fwrite";
    if (function == (const void *)free)
        return "free";
    return "unknown";
}
