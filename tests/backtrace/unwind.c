/* tests/backtrace/unwind.c - from a frame to its callers: in ordinary code, in a signal handler, on a stack of
 * the program's own. */
#include <signal.h>
#include <ucontext.h>
#include "as_written.h"
#include "case.h"
#include "tables.h"
#include "backtrace/module.h"
#include "backtrace/search.h"
#include "backtrace/symbol.h"
#include "backtrace/unwind.h"

static struct esi_stack_span span; /* what may be read */
static uintptr_t pcs[16];
static int pc_count;

static void unwind_from(const void *context)
{
    pc_count = esi_unwind(esi_frame_of_context(context), span, pcs, 16);
}

static void unwind_here(void)
{
    ucontext_t here;
    getcontext(&here);
    unwind_from(&here);
}

/* How `innermost` begins the unwinding. */
static void (*begin)(void);

static __attribute__((AS_WRITTEN)) int innermost(int x)
{
    begin();
    return x + 1;
}

/* Its frame grows while it runs, so its CFA is computed from the frame pointer. */
static __attribute__((AS_WRITTEN)) int middle(int x)
{
    volatile char *grown = __builtin_alloca((size_t)x + 64);
    grown[x] = 1;
    return innermost(x) + grown[x];
}

static __attribute__((AS_WRITTEN)) int outermost(int x)
{
    return middle(x) + 1;
}

/* Calls them on the stack of the thread. */
static __attribute__((AS_WRITTEN)) void call_all(void (*first)(void))
{
    uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    span = (struct esi_stack_span){here - (64 << 10), here + 1024};
    begin = first;
    assert_int_equal(outermost(8), 11);
}

/* Finds `function` among the callers, from `*i` on. */
static void assert_called_by(int *i, const char *function)
{
    struct esi_symbol symbol = {0};
    while (*i < pc_count && strcmp(symbol.function, function) != 0)
        esi_symbol_find(pcs[(*i)++] - 1, false, &symbol);
    assert_string_equal(symbol.function, function);
}

static void assert_all_callers(const char *last)
{
    static const char *const names[] = {"innermost", "middle", "outermost"};
    int i = 0;
    assert_called_by(&i, names[0]);
    for (int n = 1; n < 3; n++) {
        int before = i;
        assert_called_by(&i, names[n]);
        assert_int_equal(i, before + 1); /* none is left out */
    }
    assert_called_by(&i, last);
}

TEST(test_unwinding_finds_every_caller)
{
    call_all(unwind_here);
    assert_all_callers("call_all");
}

static void on_signal(int signo, siginfo_t *info, void *context)
{
    (void)signo, (void)info;
    unwind_from(context);
}

static void raise_signal(void)
{
    raise(SIGUSR1);
}

TEST(test_a_signal_handler_finds_the_callers_of_what_it_interrupted)
{
    struct sigaction action = {.sa_sigaction = on_signal, .sa_flags = SA_SIGINFO}, before;
    sigaction(SIGUSR1, &action, &before);
    call_all(raise_signal);
    sigaction(SIGUSR1, &before, NULL);
    assert_all_callers("call_all");
}

static __attribute__((AS_WRITTEN)) void first_on_stack(void)
{
    outermost(8);
    pcs[15]++; /* no tail call */
}

TEST(test_unwinding_ends_where_a_stack_of_its_own_begins)
{
    static char stack[256 << 10];
    ucontext_t back, there;
    begin = unwind_here;
    span = (struct esi_stack_span){(uintptr_t)stack, (uintptr_t)(stack + sizeof stack)};
    getcontext(&there);
    there.uc_stack.ss_sp = stack;
    there.uc_stack.ss_size = sizeof stack;
    there.uc_link = &back;
    makecontext(&there, first_on_stack, 0);
    swapcontext(&back, &there);
    assert_all_callers("first_on_stack");
    assert_true(pc_count < 16);
}

TEST(test_unwinding_reads_nothing_outside_the_given_stack)
{
    ucontext_t here;
    getcontext(&here);
    struct esi_frame frame = esi_frame_of_context(&here);
    assert_false(esi_unwind_step(&frame, (struct esi_stack_span){0, 0}));
    frame.pc = 0x1234;
    assert_false(esi_unwind_step(&frame, (struct esi_stack_span){0, UINTPTR_MAX}));
}

TEST(test_unwinding_ends_at_a_damaged_frame)
{
    struct esi_symbol symbol = {0};
    int i = 0;
    call_all(unwind_here);
    while (i < pc_count && strcmp(symbol.function, "middle") != 0)
        esi_symbol_find(pcs[i++] - 1, false, &symbol);
    assert_string_equal(symbol.function, "middle");
    struct esi_frame frame = {.pc = pcs[i - 1], .sp = span.low, .fp = 0x414141414140, .is_call = true};
    assert_false(esi_unwind_step(&frame, span));
}

TEST(test_a_function_has_a_first_and_a_last_address)
{
    uintptr_t first, end;
    assert_true(esi_function_bounds((uintptr_t)&outermost + 1, &first, &end));
    assert_int_equal(first, (uintptr_t)&outermost);
    assert_true(end > first + 1);
    assert_false(esi_function_bounds(0x1234, &first, &end));
}

#if defined(__x86_64__)
static struct esi_frame noted;

static __attribute__((AS_WRITTEN)) void note_caller(void)
{
    noted = ESI_FRAME_OF_CALLER();
}

/* The array has what an earlier call leaves behind: a frame from which the unwinding reaches the top. */
static UNCHECKED void search_from_large_frame(void)
{
    volatile uintptr_t unused[64];
    void (*volatile call)(void) = note_caller;
    const uintptr_t here = (uintptr_t)__builtin_frame_address(0);
    call();
    unused[8] = here;
    unused[9] = noted.pc;
    assert_int_equal(unused[8], here);
    noted.fp = 0; /* /proc does not show it */
    span = (struct esi_stack_span){noted.sp, here + 2 * sizeof here};
    assert_true(esi_frame_search_caller(&noted, span));
    assert_int_equal(noted.pc, (uintptr_t)__builtin_return_address(0));
}

TEST(test_the_search_for_a_caller_skips_local_variables)
{
    search_from_large_frame();
}
#endif

int main(void)
{
    return run_all_tests(make_tables, free_tables);
}
