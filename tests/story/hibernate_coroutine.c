/* hibernate_coroutine.c - hibernation keeps the frames of a process that waits in a coroutine. */
#undef _FORTIFY_SOURCE /* it forbids a jump down the stack */
#include <setjmp.h>
#include <ucontext.h>
#include <engset.h>
#include "bounds.h"
#include "expect.h"
#include "platform/context.h"
#include "proc/process/process.h"
#include "real_node.h"

enum { STACK_BYTES = 32 << 10, LIVE_BYTES = 16 << 10, PATTERN = 0x5a };

static ucontext_t home, away;
static bool hibernates_itself;
static _Atomic(bool) is_waiting;

static void coroutine(void)
{
    is_waiting = true;
    if (hibernates_itself)
        es_hibernate();
    EXPECT(got(go));
}

static __attribute__((noinline)) void coroutine_resume(char *stack)
{
    volatile char live[LIVE_BYTES];
    for (size_t i = 0; i < sizeof live; i++)
        live[i] = PATTERN;
    away.uc_stack = (stack_t){.ss_sp = stack, .ss_size = STACK_BYTES};
    away.uc_link = &home;
    makecontext(&away, coroutine, 0);
    swapcontext(&home, &away);
    for (size_t i = 0; i < sizeof live; i += 1024)
        EXPECT_INT(live[i], PATTERN);
}

static void waits_on_heap(void)
{
    char *stack = malloc(STACK_BYTES);
    coroutine_resume(stack);
    free(stack);
}

static void waits_on_local_array(void)
{
    char stack[STACK_BYTES];
    coroutine_resume(stack);
}

/* For another process, since this call alone would keep the stack of its caller. */
static void coroutine_prepare(void)
{
    getcontext(&away);
}

/* Two later processes hibernate in turn, so a whole pass of the node has seen the first. */
static void expect_frames_kept(void (*function)(void))
{
    es_ref ref;
    is_waiting = false;
    coroutine_prepare();
    const es_pid pid = es_spawn_monitor(&ref, function);
    REPEAT_UNTIL(is_waiting, es_sleep(1));
    for (int i = 0; i < 2; i++) {
        const struct esi_process *later = esi_process_slot(es_spawn(waits).id);
        REPEAT_UNTIL(later->is_hibernated == ESI_HIBERNATED, es_sleep(1));
    }
    es_send(pid, go);
    EXPECT(got_down(ref, pid, es_am_normal));
}

/* ---- longjmp() ---- */

static jmp_buf upper, lower, copy;
static bool jumps_to_copy; /* which no setjmp() has seen */

/* The array is the space for the calls of the upper frame. */
static __attribute__((noinline)) void generator_run(void)
{
    volatile char live[2 * STACK_BYTES];
    live[0] = PATTERN;
    memcpy(copy, upper, sizeof copy);
    if (!setjmp(lower))
        longjmp(jumps_to_copy ? copy : upper, 1);
    EXPECT_INT(live[0], PATTERN);
    longjmp(upper, 2);
}

static __attribute__((noinline)) void generator_start(void)
{
    volatile char gap[LIVE_BYTES];
    gap[0] = 0;
    generator_run();
    gap[0]++;
}

static void waits_above_a_generator(void)
{
    switch (setjmp(upper)) {
    case 0:
        generator_start();
        break;
    case 1:
        coroutine();
        longjmp(lower, 1);
    }
}

static __attribute__((noinline)) void protected_call(bool fails)
{
    jmp_buf handler;
    if (!setjmp(handler) && fails)
        longjmp(handler, 1);
}

static void waits_after_errors(void)
{
    protected_call(false);
    protected_call(true);
    waits();
}

static void error_handlers_hibernate(void)
{
    const struct esi_process *p = esi_process_slot(es_spawn(waits_after_errors).id);
    REPEAT_UNTIL(p->is_hibernated == ESI_HIBERNATED, es_sleep(1));
}

static void coroutines_keep_frames(void)
{
    for (int i = 0; i < 2; i++) {
        hibernates_itself = i == 1;
        expect_frames_kept(waits_on_heap);
        expect_frames_kept(waits_on_local_array);
        jumps_to_copy = false;
        expect_frames_kept(waits_above_a_generator);
        jumps_to_copy = true;
        expect_frames_kept(waits_above_a_generator);
    }
}

static void play_hibernating(void (*body)(void))
{
    /* The sanitizers must be told of coroutines, and a switch by ucontext hides the frames. */
    if (ESI_ASAN || ESI_TSAN || !esi_context_outermost_pc)
        skip_since("this build cannot run or unwind these processes");
    play_with(body, &(es_options){.schedulers = 2, .hibernate_after_ms = 5, .stack_size_bytes = 256 << 10});
}

CASE(a_coroutine_keeps_the_frames_of_its_caller_wherever_its_stack_is, 1, "")
{
    play_hibernating(coroutines_keep_frames);
}

CASE(a_process_that_has_used_setjmp_only_to_handle_errors_hibernates, 1, "")
{
    play_hibernating(error_handlers_hibernate);
}
