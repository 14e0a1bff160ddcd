/* idle_stacks.c - a process that waits for long gives back the pages below its frames, and no others. */
#include <engset.h>
#include <setjmp.h>
#include <sys/mman.h>
#include <ucontext.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "platform/clock.h"
#include "platform/context.h"
#include "proc/schedule/quiet.h"
#include "story.h"

ES_ATOMS(ready);

enum { BUFFER_BYTES = 192 << 10, STACK_BYTES = 1 << 20, MARK = 0x5a };

static es_pid parent;

static bool is_resident(uintptr_t address)
{
    unsigned char state = 0;
    EXPECT_INT(mincore((void *)(address & ~(uintptr_t)(getpagesize() - 1)), 1, &state), 0);
    return state & 1;
}

static void fill(volatile char *buffer)
{
    for (int i = 0; i < BUFFER_BYTES; i++)
        buffer[i] = MARK;
}

static void expect_filled(const volatile char *buffer)
{
    int count = 0;
    for (int i = 0; i < BUFFER_BYTES; i++)
        count += buffer[i] == MARK;
    EXPECT_INT(count, BUFFER_BYTES);
}

/* Returns an address in the dead frame. */
static __attribute__((noinline)) uintptr_t use_buffer(void)
{
    char buffer[BUFFER_BYTES];
    volatile uintptr_t address = (uintptr_t)buffer;
    fill(buffer);
    return address;
}

static void report_and_wait(uintptr_t address)
{
    es_send(parent, ES_TUPLE(ready, address));
    es_receive {
        es_case(go) {
        }
    }
}

static void waits_above_dead_frame(void)
{
    char live[BUFFER_BYTES];
    fill(live);
    report_and_wait(use_buffer());
    expect_filled(live);
}

struct waiter {
    es_pid pid;
    uintptr_t address;
};

static struct waiter waiter_start(void (*function)(void), int32_t hibernate_after_ms)
{
    struct waiter waiter = {0};
    es_info info;
    parent = es_self();
    waiter.pid = es_spawn_opt(
        ES_WITH(.stack_size_bytes = STACK_BYTES, .hibernate_after_ms = hibernate_after_ms), function);
    EXPECT(got(ES_TUPLE(ready, &waiter.address)));
    REPEAT_UNTIL(es_process_info(waiter.pid, &info) && info.state == ES_STATE_WAITING, es_yield());
    return waiter;
}

static void waiter_finish(struct waiter waiter)
{
    const es_ref monitor = es_monitor(waiter.pid);
    es_send(waiter.pid, go);
    EXPECT(got_down(monitor, waiter.pid, es_am_normal));
}

/* Afterwards a whole pass has examined each process that was waiting at the call. */
static void await_trims(void)
{
    for (int i = 0; i < 2; i++) {
        const struct waiter waiter = waiter_start(waits_above_dead_frame, 0);
        REPEAT_UNTIL(!is_resident(waiter.address), es_sleep(5));
        waiter_finish(waiter);
    }
}

REAL_STORY(the_pages_below_its_frames_are_given_back, 1, "")
{
    await_trims();
}

static void expect_no_trim(void (*function)(void), int32_t hibernate_after_ms)
{
    const struct waiter waiter = waiter_start(function, hibernate_after_ms);
    await_trims();
    EXPECT(is_resident(waiter.address));
    waiter_finish(waiter);
}

REAL_STORY(a_process_that_never_hibernates_keeps_them, 1, "")
{
    expect_no_trim(waits_above_dead_frame, ES_INFINITY);
}

static ucontext_t home, away;
static uintptr_t below;

static void coroutine(void)
{
    report_and_wait(below);
}

static __attribute__((noinline)) void resumes_coroutine(void)
{
    char live[BUFFER_BYTES];
    fill(live);
    below = (uintptr_t)live;
    swapcontext(&home, &away);
    expect_filled(live);
}

static void waits_in_coroutine(void)
{
    char stack[64 << 10];
    away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = sizeof stack};
    away.uc_link = &home;
    makecontext(&away, coroutine, 0);
    resumes_coroutine();
}

REAL_STORY(a_coroutine_on_a_local_array_keeps_the_live_frames_below_it, 1, "")
{
    getcontext(&away); /* here, since that call alone would keep the stack of its process */
    expect_no_trim(waits_in_coroutine, 0);
}

static __attribute__((noinline)) void jumps_past_own_target(jmp_buf outer)
{
    jmp_buf inner;
    if (!setjmp(inner))
        longjmp(outer, 1);
}

static void waits_after_jump(void)
{
    jmp_buf target;
    if (!setjmp(target))
        jumps_past_own_target(target);
    report_and_wait(use_buffer());
}

static void waits_after_getcontext(void)
{
    getcontext(&home);
    report_and_wait(use_buffer());
}

REAL_STORY(a_process_that_may_jump_back_down_keeps_them, 1, "")
{
    expect_no_trim(waits_after_jump, 0);
    expect_no_trim(waits_after_getcontext, 0);
}

static _Atomic(bool) may_close;

static void closes_slowly(void *unused)
{
    (void)unused;
    es_send(parent, ready);
    REPEAT_UNTIL(may_close, es_sleep(1));
}

static void slow_branch(void *argument)
{
    const es_pid server = *(const es_pid *)argument;
    EXPECT_INT(es_own(&parent, closes_slowly), ES_OK);
    es_send(server, ready);
    es_sleep(ES_INFINITY);
}

static es_answer faults_beside_branch(int *state, es_term request)
{
    (void)request;
    es_pid self = es_self();
    es_par {
        es_branch(slow_branch, &self);
        EXPECT(got(ready));
        *(volatile int *)(uintptr_t)*state = 1;
    }
    return es_noreply();
}

static void terminates(int *state, es_term reason)
{
    (void)state, (void)reason;
}

ES_SERVER(faulty, int, .cast = faults_beside_branch, .terminate = terminates);

REAL_STORY(a_server_that_awaits_its_branch_after_a_fault_is_left_alone, 1, "")
{
    parent = es_self();
    const es_pid server = es_start(&faulty, 0);
    const es_ref monitor = es_monitor(server);
    es_cast(server, go);
    EXPECT(got(ready));
    await_trims();
    may_close = true;
    EXPECT(got_down(monitor, server, ES_ANY));
}

int main(void)
{
    /* The sanitizers must be told of coroutines, and a switch by ucontext hides the frames. */
    if (ESI_ASAN || ESI_TSAN || !esi_context_outermost_pc) {
        puts("skipped: this build cannot run or unwind these processes");
        return 77;
    }
    esi_trim_every_ns = 20 * ESI_NS_PER_MS;
    return run_all_tests(NULL, NULL);
}
