/* platform/thread.c - see thread.h. */
#include <string.h>
#include "platform/thread.h"

#include <errno.h>
#include <link.h>
#include <sched.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdio.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "base/asan.h"
#include "base/assert.h"
#include "platform/bare.h"
#include "base/unmap.h"
#include "platform/priority.h"
#include "platform/proc_self.h"
#include "platform/sanitize.h"
#include "platform/thread_count.h"

/* ---- the alternate signal stack ---- */

void (*esi_thread_on_loss)(void);

/* Its value is not NULL while a thread has an alternate stack from esi_thread_altstack_install(). */
static pthread_key_t key;
static bool has_key;

static void lost(void *altstack)
{
    (void)altstack;
    if (esi_thread_on_loss)
        esi_thread_on_loss();
}

/* Without a key, the loss of a thread is not noticed. */
static void make_key(void)
{
    has_key = pthread_key_create(&key, lost) == 0;
}

/* False: no memory for the note. NULL needs none. */
static bool note_altstack(const struct esi_altstack *altstack)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_key);
    return !has_key || pthread_setspecific(key, altstack) == 0;
}

es_err esi_thread_altstack_install(struct esi_altstack *altstack)
{
    size_t page = (size_t)getpagesize();
    long frame = sysconf(_SC_SIGSTKSZ); /* grows with the registers that the machine has */
    size_t spare = 64u << 10; /* also for a sanitizer, and for the program's own handler of faults */
    size_t size = ((frame > 0 ? (size_t)frame : (size_t)SIGSTKSZ) + spare + page - 1) / page * page;
    char *mapping =
        mmap(NULL, page + size, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (mapping == MAP_FAILED)
        return ES_ENOMEM;
    stack_t wanted = {.ss_sp = mapping + page, .ss_size = size};
    if (mprotect(mapping, page, PROT_NONE) != 0 || !note_altstack(altstack))
        goto unmap;
    if (sigaltstack(&wanted, &altstack->before) != 0)
        goto forget;
    altstack->mapping = mapping;
    altstack->mapped_bytes = page + size;
    return ES_OK;
forget:
    note_altstack(NULL);
unmap:
    esi_unmap(mapping, page + size);
    return ES_ENOMEM;
}

void esi_thread_altstack_remove(struct esi_altstack *altstack)
{
    note_altstack(NULL);
    int failed = sigaltstack(&altstack->before, NULL);
    esi_assert(!failed);
    esi_unmap(altstack->mapping, altstack->mapped_bytes);
    altstack->mapping = NULL;
}

/* ---- the table of descriptors ---- */

static __thread bool has_own_descriptors __attribute__((tls_model("initial-exec")));

extern void heaptrack_stop(void) __attribute__((weak, visibility("default")));

bool esi_thread_unshare_descriptors(void)
{
    /* heaptrack uses its descriptors in malloc(). In another table it would close ours of the same numbers. */
    if (heaptrack_stop)
        return false;
    const bool is_done = close_range(STDERR_FILENO + 1, ~0u, CLOSE_RANGE_UNSHARE) == 0;
    has_own_descriptors |= is_done;
    return is_done;
}

ESI_BARE bool esi_thread_has_own_descriptors(void)
{
    return has_own_descriptors;
}

/* ---- threads ---- */

static _Atomic(int) running_count;

int esi_thread_count(void)
{
    return running_count;
}

/* Lives on the opener's stack until the thread has posted `ready`. */
struct opening {
    void (*run)(void *argument);
    void *argument;
    const char *name;
    bool has_own_descriptors;
    es_err err;
    pid_t id;
    sem_t ready;
};

static void *thread_main(void *given)
{
    struct opening *opening = given;
    void (*run)(void *) = opening->run;
    void *argument = opening->argument;
    struct esi_altstack altstack;
    char name[16];
    has_own_descriptors = opening->has_own_descriptors;
    snprintf(name, sizeof name, "%s", opening->name);
    (void)pthread_setname_np(pthread_self(), name); /* only for display */
    esi_thread_follow_model();
    es_err err = esi_thread_altstack_install(&altstack);
    opening->id = esi_thread_id();
    opening->err = err;
    sem_post(&opening->ready);
    if (err != ES_OK)
        return NULL;
    running_count++;
    run(argument);
    running_count--;
    esi_thread_altstack_remove(&altstack);
    return NULL;
}

/* The signals that a fault raises in the thread that caused it. If one of them were blocked, the fault would
 * end the OS process without a report. */
static const int synchronous[] = {SIGSEGV, SIGBUS, SIGFPE, SIGILL, SIGTRAP, SIGSYS, SIGABRT};

void esi_thread_spare_faults(sigset_t *mask)
{
    for (size_t i = 0; i < sizeof synchronous / sizeof synchronous[0]; i++)
        sigdelset(mask, synchronous[i]);
}

static void mask_for(const sigset_t *unblocked, sigset_t *mask)
{
    sigfillset(mask);
    esi_thread_spare_faults(mask);
    for (int signal = 1; unblocked && signal < NSIG; signal++)
        if (sigismember(unblocked, signal) == 1)
            sigdelset(mask, signal);
}

static es_err thread_start(struct opening opening, const sigset_t *unblocked,
                           const pthread_attr_t *attributes, struct esi_thread *out)
{
    sigset_t mask, before;
    pthread_t handle;
    opening.has_own_descriptors = has_own_descriptors;
    sem_init(&opening.ready, 0, 0);
    /* A thread starts with its maker's mask: so no signal can arrive before it has its own. */
    mask_for(unblocked, &mask);
    pthread_sigmask(SIG_SETMASK, &mask, &before);
    int failed = pthread_create(&handle, attributes, thread_main, &opening);
    pthread_sigmask(SIG_SETMASK, &before, NULL);
    if (failed) {
        sem_destroy(&opening.ready);
        return failed == ENOMEM ? ES_ENOMEM : failed == EAGAIN ? ES_ELIMIT : ES_EOS;
    }
    while (sem_wait(&opening.ready) != 0)
        esi_assert(errno == EINTR);
    sem_destroy(&opening.ready);
    if (opening.err != ES_OK) {
        pthread_join(handle, NULL);
        return opening.err;
    }
    *out = (struct esi_thread){.handle = handle, .id = opening.id};
    return ES_OK;
}

es_err esi_thread_open(void (*run)(void *argument), void *argument, const char *name,
                       const sigset_t *unblocked, struct esi_thread *out)
{
    return thread_start((struct opening){.run = run, .argument = argument, .name = name}, unblocked, NULL,
                        out);
}

/* The runtime needs far less. The rest is for a malloc() or a signal handler of the program. */
enum { SMALL_STACK_BYTES = 512 << 10 };

/* glibc takes the thread-local variables of the modules that were loaded at the start from each thread's
 * stack. */
static size_t static_tls_bytes;

static int thread_add_tls(struct dl_phdr_info *module, size_t size, void *unused)
{
    (void)size, (void)unused;
    for (int i = 0; i < module->dlpi_phnum; i++) {
        if (module->dlpi_phdr[i].p_type == PT_TLS)
            static_tls_bytes += module->dlpi_phdr[i].p_memsz + module->dlpi_phdr[i].p_align;
    }
    return 0;
}

/* A thread may be opened under locks that must not be held with the loader's. */
__attribute__((constructor(110))) static void thread_measure_tls(void)
{
    dl_iterate_phdr(thread_add_tls, NULL);
}

es_err esi_thread_open_small(void (*run)(void *argument), void *argument, const char *name,
                             const sigset_t *unblocked, struct esi_thread *out)
{
    const size_t small_bytes = SMALL_STACK_BYTES + static_tls_bytes;
    size_t default_bytes = 0;
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) != 0)
        return ES_ENOMEM;
    (void)pthread_attr_getstacksize(&attributes, &default_bytes); /* cannot fail */
    const bool has_sanitizer = ESI_TSAN || esi_asan_is_linked();  /* it needs more */
    if (small_bytes < default_bytes && !has_sanitizer)
        (void)pthread_attr_setstacksize(&attributes, small_bytes); /* it is above the minimum */
    const es_err error = thread_start((struct opening){.run = run, .argument = argument, .name = name},
                                      unblocked, &attributes, out);
    pthread_attr_destroy(&attributes);
    return error;
}

enum { SHIFT_STEP_BYTES = 64, SHIFT_MAX_BYTES = 1 << 20 };

/* glibc puts a thread's descriptor at the top of its stack. Returns by how much the next stack ends below its
 * mapping: never by whole pages, as glibc's own stacks do. */
static size_t thread_next_shift(size_t page)
{
    static _Atomic(size_t) count; /* relaxed: only a number */
    size_t shift;
    do
        shift =
            atomic_fetch_add_explicit(&count, 1, memory_order_relaxed) * SHIFT_STEP_BYTES % SHIFT_MAX_BYTES;
    while (shift % page == 0);
    return shift;
}

size_t esi_thread_distinct_bytes(void)
{
    const size_t page = (size_t)getpagesize();
    size_t bytes = PTHREAD_STACK_MIN;
    pthread_attr_t attributes;
    if (pthread_attr_init(&attributes) == 0) {
        (void)pthread_attr_getstacksize(&attributes, &bytes); /* cannot fail */
        pthread_attr_destroy(&attributes);
    }
    return (bytes + page - 1) / page * page + page + SHIFT_MAX_BYTES;
}

es_err esi_thread_open_distinct(void (*run)(void *argument), void *argument, const char *name,
                                const sigset_t *unblocked, struct esi_thread *out)
{
    const size_t page = (size_t)getpagesize();
    pthread_attr_t attributes;
    const size_t bytes = esi_thread_distinct_bytes();
    es_err error = ES_ELIMIT; /* as for a stack that glibc cannot map */
    if (pthread_attr_init(&attributes) != 0)
        return ES_ENOMEM;
    char *stack = mmap(NULL, bytes, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED)
        goto destroy_attributes;
    if (mprotect(stack + page, bytes - page, PROT_READ | PROT_WRITE) == 0 &&
        pthread_attr_setstack(&attributes, stack + page, bytes - page - thread_next_shift(page)) == 0)
        error = thread_start((struct opening){.run = run, .argument = argument, .name = name}, unblocked,
                             &attributes, out);
    if (error == ES_OK) {
        out->stack = stack;
        out->stack_bytes = bytes;
    } else {
        esi_unmap(stack, bytes);
    }
destroy_attributes:
    pthread_attr_destroy(&attributes);
    return error;
}

static void thread_free_stack(struct esi_thread *thread)
{
    if (thread->stack)
        esi_unmap(thread->stack, thread->stack_bytes);
    thread->stack = NULL;
}

void esi_thread_join(struct esi_thread *thread)
{
    int failed = pthread_join(thread->handle, NULL);
    esi_assert(!failed);
    thread_free_stack(thread);
}

bool esi_thread_try_join(struct esi_thread *thread)
{
    if (pthread_tryjoin_np(thread->handle, NULL) != 0)
        return false;
    thread_free_stack(thread);
    return true;
}

pid_t esi_thread_id(void)
{
    return (pid_t)syscall(SYS_gettid);
}

enum { LINE_BYTES = 128 };

static bool thread_read_file(pid_t tid, const char *name, char line[static LINE_BYTES])
{
    char path[64];
    snprintf(path, sizeof path, "/proc/self/task/%d/%s", (int)tid, name);
    return esi_proc_read_start(path, line, LINE_BYTES);
}

/* "TID (name) S ...": the letter behind the last ')'. */
enum esi_thread_state esi_thread_state_of(pid_t tid)
{
    char line[LINE_BYTES];
    const char *end = thread_read_file(tid, "stat", line) ? strrchr(line, ')') : NULL;
    if (!end)
        return ESI_THREAD_UNKNOWN;
    return end[2] == 'S' || end[2] == 'D' ? ESI_THREAD_BLOCKED : ESI_THREAD_RUNNABLE;
}

/* The file names the kernel's function: futex_wait_queue, futex_do_wait and the like. */
bool esi_thread_waits_in_futex(pid_t tid)
{
    char line[LINE_BYTES];
    return thread_read_file(tid, "wchan", line) && strstr(line, "futex");
}
