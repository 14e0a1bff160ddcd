/* all_threads.c - runs a function once in each thread, while all others stand still.
 *
 * Each other thread gets a signal, and waits in its handler. Threads of libraries often block all signals. glibc
 * lets none block the signal with which it carries out setuid(), so this file borrows that one. glibc sends it
 * with SI_TKILL and ignores any other, so a late signal of this file does no harm.
 *
 * I1  The function runs only when all other threads have stopped. None can then start another one, so each thread
 *     runs it once, or inherits what it has done.
 * I2  A stopped thread may hold any lock. Until it continues, the caller takes none and allocates nothing.
 * I3  A thread that has not stopped may wait for a lock of one that has, with the signal blocked: glibc does so
 *     when a thread starts. So an attempt that makes no progress lets all continue, and the next one begins anew.
 *
 * All atomic operations are seq_cst. */
#include "platform/all_threads.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/futex.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdbool.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>
#include "base/alloc.h"
#include "base/assert.h"
#include "platform/bare.h"
#include "platform/thread.h"

#undef errno /* this code never moves to another thread */
#define errno (*__errno_location())

enum { SIGNAL_SETXID = 33, TIDS_MAX = 1 << 22 /* the kernel's PID_MAX_LIMIT */ };

/* An attempt ends after so many pauses in which no thread has stopped. The number doubles with each attempt. */
enum { PAUSE_NS = 1000000, FIRST_PAUSES = 64, ATTEMPTS = 7 };

enum stopped_state { STOPPED_WAITS, STOPPED_RUNS, STOPPED_LEAVES };

/* Lies on the stack of a stopped thread until its state is STOPPED_LEAVES. */
struct stopped {
    struct stopped *next;
    pid_t tid;
    _Atomic(uint32_t) state; /* a futex */
};

static struct {
    pthread_mutex_t lock; /* one caller at a time; no other lock is taken under it */
    struct esi_kernel_action of_libc;
    /* The stopped threads, the caller last. NULL: no thread is to stop. */
    struct stopped *_Atomic top;
    /* These belong to the thread that runs the function. */
    int (*function)(void *argument);
    void *argument;
    struct esi_all_threads_result *result;
} all = {.lock = PTHREAD_MUTEX_INITIALIZER};

_Atomic(bool) esi_all_threads_dismisses;

/* Signals of this file that the thread has taken and not yet handled. */
static __thread _Atomic(int) signals_taken __attribute__((tls_model("initial-exec")));

/* ---- a stopped thread ---- */

static ESI_BARE void stopped_set(struct stopped *thread, enum stopped_state state)
{
    atomic_store(&thread->state, state);
    (void)syscall(SYS_futex, &thread->state, FUTEX_WAKE_PRIVATE, 1); /* the thread may have left already */
}

/* Returns the next state. */
static ESI_BARE enum stopped_state stopped_wait_while(struct stopped *thread, enum stopped_state state)
{
    uint32_t now;
    while ((now = atomic_load(&thread->state)) == state)
        (void)syscall(SYS_futex, &thread->state, FUTEX_WAIT_PRIVATE, state, NULL); /* the loop checks again */
    return (enum stopped_state)now;
}

static ESI_BARE void all_threads_call(void)
{
    errno = 0;
    const bool has_failed = all.function(all.argument) != 0;
    all.result->count++;
    if (has_failed && esi_thread_has_own_descriptors())
        atomic_store(&esi_all_threads_dismisses, true);
    else if (has_failed && all.result->failed++ == 0)
        all.result->code = errno;
}

static ESI_BARE void all_threads_stop_self(void)
{
    struct stopped self = {.next = atomic_load(&all.top), .tid = (pid_t)syscall(SYS_gettid)};
    do {
        if (!self.next)
            return;
    } while (!atomic_compare_exchange_weak(&all.top, &self.next, &self));
    while (stopped_wait_while(&self, STOPPED_WAITS) == STOPPED_RUNS) {
        all_threads_call();
        stopped_set(&self, STOPPED_WAITS);
    }
}

static ESI_BARE void all_threads_on_signal(int number, siginfo_t *info, void *context)
{
    const uint64_t own = UINT64_C(1) << (SIGNAL_SETXID - 1);
    if (info->si_code != SI_QUEUE) {
        ((void (*)(int, siginfo_t *, void *))all.of_libc.handler)(number, info, context);
        return;
    }
    if (atomic_fetch_add(&signals_taken, 1) > 0)
        return;
    const int error_before = errno;
    /* A setuid() in the thread that runs the function would otherwise wait for this one for ever. */
    (void)syscall(SYS_rt_sigprocmask, SIG_UNBLOCK, &own, NULL, sizeof own);
    do
        all_threads_stop_self();
    while (atomic_fetch_sub(&signals_taken, 1) > 1);
    errno = error_before;
}

/* ---- the threads in /proc ---- */

struct threads {
    int folder;     /* /proc/self/task */
    int stat;       /* /proc/self/stat */
    uint8_t *asked; /* a bit for each tid that has got the signal in this attempt */
};

/* Returns the number of threads that can run, or -1. The kernel counts them at one moment, which a listing does
 * not. The line is "PID (NAME) STATE ...", and its field 20 is the number. */
static int threads_count(const struct threads *threads, bool *is_first_gone)
{
    enum { FIELD_OF_NAME = 2, FIELD_OF_COUNT = 20 };
    char line[512];
    const ssize_t length = pread(threads->stat, line, sizeof line - 1, 0);
    line[length > 0 ? length : 0] = '\0';
    const char *name_end = strrchr(line, ')');
    const char *at = name_end;
    for (int field = FIELD_OF_NAME; at && field < FIELD_OF_COUNT; field++)
        at = strchr(at + 1, ' ');
    if (!at)
        return -1;
    *is_first_gone = name_end[2] == 'Z';
    return (int)strtol(at, NULL, 10) - *is_first_gone;
}

static bool threads_is_stopped(pid_t tid)
{
    const struct stopped *thread = atomic_load(&all.top);
    while (thread && thread->tid != tid)
        thread = thread->next;
    return thread != NULL;
}

/* Sends the signal, unless the thread has got it. False: errno gives the reason. */
static bool threads_ask(struct threads *threads, pid_t tid)
{
    esi_assert(tid <= TIDS_MAX);
    const uint8_t bit = (uint8_t)(1u << (tid % CHAR_BIT));
    if (threads->asked[tid / CHAR_BIT] & bit)
        return true;
    siginfo_t info = {.si_signo = SIGNAL_SETXID, .si_code = SI_QUEUE};
    threads->asked[tid / CHAR_BIT] |= bit;
    return syscall(SYS_rt_tgsigqueueinfo, getpid(), tid, SIGNAL_SETXID, &info) == 0 || errno == ESRCH;
}

/* Asks each listed thread but the caller and `gone`. `*missing`, unless NULL, gets one that has not stopped. */
static es_err threads_ask_all(struct threads *threads, pid_t gone, pid_t *missing)
{
    _Alignas(struct dirent64) char entries[2048];
    const pid_t self = esi_thread_id();
    ssize_t length;
    if (lseek(threads->folder, 0, SEEK_SET) != 0)
        return ES_ENOTFOUND;
    while ((length = getdents64(threads->folder, entries, sizeof entries)) > 0)
        for (ssize_t at = 0; at < length;) {
            const struct dirent64 *entry = (const void *)(entries + at);
            const pid_t tid = (pid_t)strtol(entry->d_name, NULL, 10);
            at += entry->d_reclen;
            if (tid <= 0 || tid == self || tid == gone)
                continue;
            if (!threads_ask(threads, tid))
                return ES_ELIMIT;
            if (missing && !threads_is_stopped(tid))
                *missing = tid;
        }
    return length == 0 ? ES_OK : ES_ENOTFOUND;
}

static void threads_close(struct threads *threads)
{
    if (threads->folder >= 0)
        close(threads->folder);
    if (threads->stat >= 0)
        close(threads->stat);
    esi_free(threads->asked);
}

/* The caller closes `threads` also after an error. */
static es_err threads_open(struct threads *threads)
{
    char pid[16] = "";
    *threads = (struct threads){.folder = -1, .stat = -1, .asked = esi_alloc(TIDS_MAX / CHAR_BIT + 1)};
    if (!threads->asked)
        return ES_ENOMEM;
    if (readlink("/proc/self", pid, sizeof pid - 1) <= 0)
        return ES_ENOTFOUND;
    errno = ESRCH; /* /proc is that of another PID namespace */
    if (strtol(pid, NULL, 10) != getpid())
        return ES_ENOTFOUND;
    threads->folder = open("/proc/self/task", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (threads->folder >= 0)
        threads->stat = open("/proc/self/stat", O_RDONLY | O_CLOEXEC);
    return threads->stat >= 0 ? ES_OK : ES_ENOTFOUND;
}

/* ---- the caller ---- */

static void all_threads_pause(void)
{
    (void)nanosleep(&(struct timespec){.tv_nsec = PAUSE_NS}, NULL); /* an interrupted pause is only shorter */
}

static int all_threads_count_stopped(void)
{
    int count = 0;
    for (const struct stopped *thread = atomic_load(&all.top); thread; thread = thread->next)
        count++;
    return count;
}

/* Waits until all threads have stopped. ES_ETIMEOUT: none has in `pauses_max` pauses. */
static es_err all_threads_stop(struct threads *threads, int pauses_max)
{
    memset(threads->asked, 0, TIDS_MAX / CHAR_BIT + 1);
    for (int stopped_before = 0, pauses = 0; pauses < pauses_max;) {
        bool is_first_gone = false;
        /* First the stopped ones: they still exist when the kernel counts, so equal numbers mean I1. */
        const int stopped = all_threads_count_stopped();
        const int count = threads_count(threads, &is_first_gone);
        if (count < 0)
            return ES_ENOTFOUND;
        if (stopped == count)
            return ES_OK;
        pauses = stopped == stopped_before ? pauses + 1 : 0;
        stopped_before = stopped;
        const es_err error = threads_ask_all(threads, is_first_gone ? getpid() : 0,
                                             pauses == pauses_max ? &all.result->tid : NULL);
        if (error != ES_OK)
            return error;
        all_threads_pause();
    }
    return ES_ETIMEOUT;
}

static es_err all_threads_attempt(struct threads *threads, int pauses_max)
{
    struct stopped caller = {.tid = esi_thread_id()};
    atomic_store(&all.top, &caller);
    const es_err error = all_threads_stop(threads, pauses_max);
    all.result->code = error == ES_OK ? 0 : errno;
    struct stopped *top = atomic_exchange(&all.top, NULL);
    if (error == ES_OK)
        all_threads_call();
    for (struct stopped *thread = top; error == ES_OK && thread != &caller; thread = thread->next) {
        stopped_set(thread, STOPPED_RUNS);
        stopped_wait_while(thread, STOPPED_RUNS);
    }
    while (top != &caller) {
        struct stopped *next = top->next;
        stopped_set(top, STOPPED_LEAVES);
        top = next;
    }
    return error;
}

static bool all_threads_set_action(const struct esi_kernel_action *action, struct esi_kernel_action *before)
{
    return syscall(SYS_rt_sigaction, SIGNAL_SETXID, action, before, sizeof(uint64_t)) == 0;
}

/* Makes the attempts, with the borrowed signal. */
static es_err all_threads_run_with_others(struct threads *threads)
{
    struct esi_kernel_action before = {0};
    /* glibc sets its action, with the restorer that a handler needs, when it starts its first thread. */
    errno = ENOTSUP;
    if (!all_threads_set_action(NULL, &before) || !(before.flags & SA_SIGINFO))
        return ES_ELIMIT;
    /* The action stays in a copy that fork() has made during a call. */
    if (!all.of_libc.handler)
        all.of_libc = before;
    /* With all signals blocked, a fault in the function ends the OS process, not the interrupted process. */
    const struct esi_kernel_action action = {.handler = (void *)all_threads_on_signal,
                                             .flags = before.flags | SA_RESTART | SA_ONSTACK,
                                             .restorer = before.restorer,
                                             .mask = UINT64_MAX};
    if (!all_threads_set_action(&action, NULL))
        return ES_ELIMIT;
    es_err error = all_threads_attempt(threads, FIRST_PAUSES);
    for (int i = 1; i < ATTEMPTS && error == ES_ETIMEOUT; i++) {
        for (int pauses = 0; pauses < FIRST_PAUSES; pauses++)
            all_threads_pause();
        error = all_threads_attempt(threads, FIRST_PAUSES << i);
    }
    (void)all_threads_set_action(&before, NULL); /* if a new filter refuses, the handler here serves glibc */
    errno = all.result->code;
    return error;
}

void esi_all_threads_lock(void)
{
    pthread_mutex_lock(&all.lock);
}

void esi_all_threads_unlock(void)
{
    pthread_mutex_unlock(&all.lock);
}

es_err esi_all_threads_run(int (*function)(void *argument), void *argument,
                           struct esi_all_threads_result *out)
{
    struct threads threads;
    sigset_t blocked, before;
    bool is_first_gone = false;
    sigfillset(&blocked); /* I2: a handler of the program may take a lock */
    esi_thread_spare_faults(&blocked);
    *out = (struct esi_all_threads_result){.count = 0};
    pthread_mutex_lock(&all.lock);
    pthread_sigmask(SIG_BLOCK, &blocked, &before);
    all.function = function;
    all.argument = argument;
    all.result = out;
    es_err error = threads_open(&threads);
    if (error == ES_OK && threads_count(&threads, &is_first_gone) == 1)
        all_threads_call();
    else if (error == ES_OK)
        error = all_threads_run_with_others(&threads);
    if (error != ES_OK)
        out->code = errno;
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    pthread_mutex_unlock(&all.lock);
    threads_close(&threads);
    return error;
}
