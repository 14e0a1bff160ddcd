/* lines/machine.c - the cores of the simulated machine: see machine.h.
 *
 * A core is a coroutine. It uses the thread pointer of a real thread that sleeps for ever, so thread-local
 * variables, errno and the caches of malloc() are apart as between real threads. Real threads that hand a
 * futex on would make a system call at each switch, and there are millions of switches. */
#include "machine.h"

#include <asm/prctl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include <sys/syscall.h>
#include <ucontext.h>
#include <unistd.h>

/* AHEAD_NS: a core runs at most so far ahead of the others. It is less than one operation takes. */
enum { AHEAD_NS = 50, STACK_BYTES = 1 << 20, HAS_FSGSBASE = 2 };
#define START_NS UINT64_C(1000000000)
#define END_NS   (START_NS + UINT64_C(5000000000))

int __real_pthread_create(pthread_t *, const pthread_attr_t *, void *(*)(void *), void *);
long __real_syscall(long, ...);

static struct core {
    void *resume[5];   /* for the compiler's jumps: the library replaces those of libc, and checks them */
    ucontext_t *start; /* NULL: it has begun */
    void *(*run)(void *);
    void *argument;
    void *thread_pointer;
    const volatile void *key; /* for which it sleeps; NULL: it is awake */
} cores[MACHINE_CORES_MAX];
static uint64_t goes_on_ns[MACHINE_CORES_MAX]; /* of each core that does not run: its clock or its deadline */
static int core_count = 1, holds;
static bool has_fsgsbase;
static _Atomic(bool) has_thread_pointer;

int machine_core;
uint64_t machine_now_ns = START_NS, machine_turn_ends_ns = MACHINE_NEVER;

void machine_fail(const char *why)
{
    fprintf(stderr, "moved-lines: %s\n", why);
    _exit(2);
}

static __attribute__((noinline)) void machine_enter(struct core *core)
{
    if (has_fsgsbase)
        __asm__ volatile("wrfsbase %0" : : "r"(core->thread_pointer) : "memory");
    else
        __real_syscall(SYS_arch_prctl, ARCH_SET_FS, core->thread_pointer);
    if (core->start)
        setcontext(core->start);
    __builtin_longjmp(core->resume, 1);
}

/* The running core goes on at `until_ns`, or sooner if it is woken. */
static void machine_wait_until(uint64_t until_ns)
{
    struct core *self = &cores[machine_core];
    goes_on_ns[machine_core] = until_ns;
    int first = 0;
    uint64_t first_ns = MACHINE_NEVER, second_ns = END_NS;
    for (int i = 0; i < core_count; i++) {
        uint64_t time_ns = goes_on_ns[i], later_ns = time_ns < first_ns ? first_ns : time_ns;
        second_ns = later_ns < second_ns ? later_ns : second_ns;
        first = time_ns < first_ns ? i : first;
        first_ns = time_ns < first_ns ? time_ns : first_ns;
    }
    if (first_ns > END_NS)
        machine_fail("the work has not ended after five simulated seconds");
    machine_core = first;
    machine_now_ns = first_ns;
    machine_turn_ends_ns = second_ns + AHEAD_NS;
    if (&cores[first] != self && !__builtin_setjmp(self->resume))
        machine_enter(&cores[first]);
}

void machine_switch(void)
{
    if (!holds)
        machine_wait_until(machine_now_ns);
}

void machine_hold(void)
{
    holds++;
}

void machine_release(void)
{
    holds--;
}

bool machine_sleep(const volatile void *key, uint64_t deadline_ns)
{
    struct core *self = &cores[machine_core];
    self->key = key;
    machine_wait_until(deadline_ns > machine_now_ns ? deadline_ns : machine_now_ns);
    bool is_woken = !self->key;
    self->key = NULL;
    return is_woken;
}

static void machine_make_ready(int core)
{
    uint64_t time_ns = machine_now_ns + WAKE_UP_NS;
    cores[core].key = NULL;
    if (time_ns < goes_on_ns[core])
        goes_on_ns[core] = time_ns;
    if (time_ns < machine_turn_ends_ns)
        machine_turn_ends_ns = time_ns;
}

void machine_wake(const volatile void *key, int most)
{
    /* The search begins behind the waker, so that no sleeper is passed over for ever. */
    for (int i = 1; i < core_count && most > 0; i++) {
        int core = (machine_core + i) % core_count;
        if (cores[core].key == key) {
            machine_make_ready(core);
            most--;
        }
    }
}

/* The runtime redirects functions of libc to its own code, which only a simulated core may run. */
static void *machine_lend_thread_pointer(void *given)
{
    struct core *core = given;
    const uint64_t all = UINT64_MAX;
    __real_syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, NULL, sizeof all);
    core->thread_pointer = __builtin_thread_pointer();
    has_thread_pointer = true;
    for (;;)
        __real_syscall(SYS_pause); /* pause() would write to the thread's own data */
    return NULL;
}

static void machine_begin(void)
{
    struct core *self = &cores[machine_core];
    self->start = NULL;
    self->run(self->argument);
    machine_sleep(self, MACHINE_NEVER);
}

pthread_t machine_start(void *(*run)(void *), void *argument)
{
    if (core_count == MACHINE_CORES_MAX)
        machine_fail("the node has started more threads than MACHINE_CORES_MAX");
    if (core_count == 1) {
        cores[0].thread_pointer = __builtin_thread_pointer();
        has_fsgsbase = getauxval(AT_HWCAP2) & HAS_FSGSBASE;
    }
    struct core *core = &cores[core_count];
    *core = (struct core){.start = malloc(sizeof *core->start), .run = run, .argument = argument};
    void *stack = malloc(STACK_BYTES);
    pthread_t thread;
    if (!stack || !core->start || getcontext(core->start) != 0 ||
        __real_pthread_create(&thread, NULL, machine_lend_thread_pointer, core) != 0)
        machine_fail("no memory or no thread for another core");
    while (!has_thread_pointer)
        __real_syscall(SYS_sched_yield);
    has_thread_pointer = false;
    core->start->uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_BYTES};
    sigemptyset(&core->start->uc_sigmask); /* SIGINT and SIGTERM must reach the one thread that runs */
    makecontext(core->start, machine_begin, 0);
    goes_on_ns[core_count] = MACHINE_NEVER;
    machine_make_ready(core_count++);
    return thread;
}
