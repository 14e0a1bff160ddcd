/* crash_fault.c - a fault in a process's own code ends that process, with its reason and a report. */
#include <sys/mman.h>
#include "crash.h"

/* ---- the faults ---- */

static UNCHECKED void write_to_read_only(void)
{
    volatile int *page = mmap(NULL, 4096, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    *page = 2;
}

/* x86-64 raises another fault for such an address than for an unmapped page. */
static UNCHECKED void read_where_nothing_can_be(void)
{
    volatile int *volatile nowhere = (int *)(uintptr_t)0x4141414141414140;
    (void)*nowhere;
}

#if defined(__x86_64__)
/* An address in the frame pointer counts as a stack address for the processor. */
static UNCHECKED void read_where_no_stack_can_be(void)
{
    uint64_t nowhere = 0x4141414141414140;
    __asm__ volatile("xchg %%rbp, %0\n\tmovl (%%rbp), %%eax\n\txchg %%rbp, %0" : "+r"(nowhere)::"rax");
}

static UNCHECKED void read_misaligned(void)
{
    static char bytes[64] __attribute__((aligned(16)));
    __asm__ volatile("movaps (%0), %%xmm0" ::"r"(bytes + 1) : "xmm0");
}

static UNCHECKED void halt_the_processor(void)
{
    __asm__ volatile("hlt");
}
#endif

static UNCHECKED void write_far_below_an_array(void)
{
    char array[16];
    volatile long index = -(long)(ESI_STACK_DEFAULT + ESI_STACK_GUARD / 2);
    ((volatile char *)array)[index] = 1;
}

static UNCHECKED void jump_to_a_bad_address(void)
{
    void (*volatile nowhere)(void) = (void (*)(void))(uintptr_t)0x1230;
    nowhere();
    __asm__ volatile("" ::: "memory"); /* not a tail call */
}

static UNCHECKED void jump_into_data(void)
{
    static char data[64];
    void (*volatile nowhere)(void) = (void (*)(void))(uintptr_t)data;
    nowhere();
    __asm__ volatile("" ::: "memory");
}

static __attribute__((unused)) UNCHECKED void divide_by_zero(void)
{
#if defined(__x86_64__)
    volatile int zero = 0;
    volatile int one = 1;
    one = one / zero;
#else
    __asm__ volatile("udf #0"); /* division does not trap here */
#endif
}

static UNCHECKED void run_an_illegal_instruction(void)
{
#if defined(__x86_64__)
    __asm__ volatile("ud2");
#else
    __asm__ volatile("udf #0");
#endif
}

static void call_abort(void)
{
    abort();
}

static volatile bool is_long;

static void fail_an_assertion(void)
{
    volatile int one = 1;
    volatile int a_variable_with_a_name_that_is_as_long_as_names_become_in_generated_code = 1;
#undef assert /* cmocka defines none: this is libc's assert(), as in a program */
#include <assert.h>
    /* This text is longer than a report has room for. */
    if (is_long)
        assert(a_variable_with_a_name_that_is_as_long_as_names_become_in_generated_code != 1 &&
               a_variable_with_a_name_that_is_as_long_as_names_become_in_generated_code > 0 &&
               a_variable_with_a_name_that_is_as_long_as_names_become_in_generated_code < 2);
    assert(one == 2);
}

static volatile bool is_enough; /* never set */

static UNCHECKED int recurse(volatile int depth)
{
    volatile char room[256];
    room[depth % 256] = (char)depth;
    if (is_enough)
        return 0;
    return recurse(depth + 1) + room[depth % 256];
}

static void overflow(void)
{
    recurse(0);
}

static UNCHECKED void use_a_large_array(void)
{
    /* Larger than the stack and its guard: only a probe of each page finds that. */
    volatile char room[1 << 20];
    room[0] = 1;
    room[sizeof room - 1] = 1;
}

static void overflow_with_one_array(void)
{
    use_a_large_array();
}

static size_t (*volatile call_strlen)(const char *) = strlen;
static void *(*volatile call_memcpy)(void *, const void *, size_t) = memcpy;
static void *(*volatile call_memset)(void *, int, size_t) = memset;

static void measure_null(void)
{
    volatile size_t length = call_strlen(NULL);
    (void)length;
}

static _Atomic size_t copy_size;

static void copy_to_a_bad_address(void)
{
    static char from[1 << 16];
    call_memcpy((void *)(uintptr_t)0x1230, from, copy_size);
    __asm__ volatile("" ::: "memory");
}

static void copy_from_a_bad_address(void)
{
    static char to[1 << 16];
    call_memcpy(to, (void *)(uintptr_t)0x1230, copy_size);
    __asm__ volatile("" ::: "memory");
}

static void set_a_bad_address(void)
{
    call_memset((void *)(uintptr_t)0x1230, 1, copy_size);
    __asm__ volatile("" ::: "memory");
}

CASE(what_is_wrong_in_a_process_ends_that_process, 1, "CRH-01")
{
    assert_ends_as(read_null, "{signal,sigsegv,<<\"", "read_null+0x");
    assert_ends_as(write_to_read_only, "{signal,sigsegv,<<\"", "write_to_read_only+0x");
    assert_ends_as(jump_to_a_bad_address, "{signal,sigsegv,<<\"", "jump_to_a_bad_address+0x");
    assert_ends_as(jump_into_data, "{signal,sigsegv,<<\"", "jump_into_data+0x");
#if defined(__x86_64__)
    assert_ends_as(divide_by_zero, "{signal,sigfpe,<<\"", "divide_by_zero+0x");
#endif
    assert_ends_as(run_an_illegal_instruction, "{signal,sigill,<<\"", "run_an_illegal_instruction+0x");
    assert_ends_as(call_abort, "{signal,sigabrt,<<\"", "call_abort+0x");
    assert_ends_as(fail_an_assertion, "{signal,sigabrt,<<\"", "fail_an_assertion+0x");
    assert_reported("assertion       crash_fault.c:");
    assert_reported("`one == 2' failed");
    is_long = true;
    assert_ends_as(fail_an_assertion, "{signal,sigabrt,<<\"", "fail_an_assertion+0x");
    assert_reported("assertion       crash_fault.c:");
    is_long = false;
}

/* ---- abort() in all places ---- */

static void (*volatile at_the_bottom)(void) = call_abort;

static UNCHECKED void aborts_deep(volatile int depth)
{
    volatile char room[1024];
    room[0] = (char)depth;
    if (depth > 0)
        aborts_deep(depth - 1);
    else
        at_the_bottom();
    room[1] = room[0];
}

static void abort_deep(void)
{
    aborts_deep(40);
}

static void abort_as_destructor(void *unused)
{
    (void)unused;
    abort();
}

static void abort_in_a_destructor(void)
{
    if (es_own(&seen, abort_as_destructor) == ES_OK)
        abort();
}

static void abort_in_a_defer(void)
{
    es_defer(abort_as_destructor, NULL);
    es_exit(es_am_normal);
}

static void abort_on_a_big_stack(void)
{
    es_on_big_stack(1 << 20, abort_as_destructor, NULL);
}

static void abort_in_a_handler(int signo)
{
    (void)signo;
    abort();
}

/* This runs on the signal handler's stack, not on that of the process. */
static void abort_by_a_signal(void)
{
    struct sigaction action = {.sa_handler = abort_in_a_handler, .sa_flags = SA_ONSTACK};
    sigset_t only;
    sigemptyset(&only);
    sigaddset(&only, SIGUSR2);
    sigaction(SIGUSR2, &action, NULL);
    pthread_sigmask(SIG_UNBLOCK, &only, NULL);
    raise(SIGUSR2);
}

static es_next abort_at_a_message(void *state, es_term message)
{
    (void)state, (void)message;
    abort();
}

static void abort_without_a_stack(void)
{
    es_send(es_self(), es_am_ok);
    es_react(abort_at_a_message, NULL);
}

CASE(abort_ends_the_process_wherever_it_is_called, 1, "CRH-01")
{
    for (int round = 0; round < 3; round++) {
        assert_ends_as(abort_deep, "{signal,sigabrt,<<\"", "call_abort+0x");
        assert_reported("called by       aborts_deep+0x");
        assert_ends_as(abort_on_a_big_stack, "{signal,sigabrt,<<\"", "abort_as_destructor+0x");
        assert_ends_as(abort_without_a_stack, "{signal,sigabrt,<<\"", "abort_at_a_message+0x");
        assert_ends_as(abort_in_a_defer, "normal", "");
        if (!ESI_TSAN) /* ThreadSanitizer delays signals */
            assert_ends_as(abort_by_a_signal, "{signal,sigabrt,<<\"", "abort_in_a_handler+0x");
    }
    run(one_crash, (void *)abort_in_a_destructor);
    assert_memory_equal(seen.reason, "{signal,sigabrt,", 16);
    assert_int_equal(seen.node.crashes_contained, 2);
    assert_int_equal(seen.reports, 2);
}

static void test_a_report_names_the_place_and_the_processes_that_are_told(void **state)
{
    (void)state;
    assert_ends_as(read_null, "{signal,sigsegv", "");
    assert_reported("error[E0101]: process <0.");
    assert_reported(" (crasher) crashed: {signal,sigsegv,<<\"read_null+0x");
    assert_reported("at              read_null+0x");
    assert_reported("crash.h:");
    assert_reported("touched         address 0x0");
    assert_reported("told            1 link, 1 monitor: <0.");
    assert_reported("hint            a NULL pointer was used");
    int lines = 1;
    for (const char *c = seen.report; *c; c++)
        lines += *c == '\n';
    assert_true(lines <= 15);
}

static void assert_not_reported(const char *part)
{
    if (strstr(seen.report, part))
        fail_msg("\"%s\" is in:\n%s", part, seen.report);
}

static void test_a_report_says_only_what_is_known_of_the_address(void **state)
{
    (void)state;
    assert_ends_as(read_where_nothing_can_be, "{signal,sigsegv,<<\"", "read_where_nothing_can_be+0x");
    assert_not_reported("NULL");
#if defined(__x86_64__)
    static const char unknown[] = "hint            the address cannot exist or is misaligned, or only the "
                                  "kernel may run the instruction";
    assert_reported("touched         unknown\n");
    assert_reported(unknown);
    assert_ends_as(read_misaligned, "{signal,sigsegv,<<\"", "read_misaligned+0x");
    assert_reported(unknown);
    assert_ends_as(halt_the_processor, "{signal,sigsegv,<<\"", "halt_the_processor+0x");
    assert_reported(unknown);
    assert_ends_as(read_where_no_stack_can_be, "{signal,sigbus,<<\"", "read_where_no_stack_can_be+0x");
    assert_reported("touched         unknown\n");
    assert_reported("hint            the address cannot exist");
    assert_not_reported("misaligned");
    assert_ends_as(divide_by_zero, "{signal,sigfpe,<<\"", "divide_by_zero+0x");
    assert_not_reported("touched");
#endif
    assert_ends_as(write_far_below_an_array, "{signal,sigsegv,<<\"", "write_far_below_an_array+0x");
    assert_reported("hint            the address lies below the process's stack, which is not exhausted");
}

static void many_crashes(void *count)
{
    static void (*const misdeeds[])(void) = {read_null, call_abort, jump_to_a_bad_address,
                                             run_an_illegal_instruction};
    for (long i = 0; i < *(long *)count; i++) {
        es_ref monitor;
        es_spawn_monitor(&monitor, misdeeds[i % 4]);
        await_down(monitor);
    }
    es_node_info_get(&seen.node);
}

static long resident_kib(void)
{
    long size = 0, resident = 0;
    FILE *file = fopen("/proc/self/statm", "r");
    if (file) {
        if (fscanf(file, "%ld %ld", &size, &resident) != 2)
            resident = 0;
        fclose(file);
    }
    return resident * 4;
}

CASE(a_node_outlives_any_number_of_crashes_without_growing, rounds(1000000), "CRH-01")
{
    long count = 2000;
    run(many_crashes, &count);
    long before_kib = resident_kib();
    count = rounds(1000000);
    run(many_crashes, &count);
    assert_int_equal(seen.ended, count);
    assert_int_equal(seen.node.crashes_contained, count);
    if (!ESI_ASAN && !ESI_TSAN)
        assert_true(resident_kib() - before_kib < 2048);
}

CASE(an_endless_recursion_is_told_apart, 1, "CRH-02")
{
    assert_ends_as(overflow, "{signal,stack_overflow,<<\"", "recurse+0x");
    assert_reported("error[E0203]");
    assert_reported("KiB stack");
    assert_reported(".stack_size_bytes = ");
}

static void small_stack(void *unused)
{
    (void)unused;
    es_ref monitor;
    es_spawn_opt(ES_WITH(.monitor = &monitor, .stack_size_bytes = 8192), overflow_with_one_array);
    await_down(monitor);
}

CASE(an_array_that_jumps_over_the_guard_is_caught, 1, "CRH-03")
{
    run(small_stack, NULL);
    assert_memory_equal(seen.reason, "{signal,stack_overflow,<<\"", 26);
}

CASE(a_fault_in_a_leaf_function_of_libc_is_the_callers, 1, "CRH-04")
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers put functions of their own in front of libc's");
    assert_ends_as(measure_null, "{signal,sigsegv,<<\"", "");
    static const size_t sizes[] = {1, 7, 15, 16, 31, 33, 64, 100, 200, 300, 1000, 5000, 20000, 65536};
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        copy_size = sizes[i];
        assert_ends_as(copy_to_a_bad_address, "{signal,sigsegv,<<\"", "");
        assert_ends_as(copy_from_a_bad_address, "{signal,sigsegv,<<\"", "");
        assert_ends_as(set_a_bad_address, "{signal,sigsegv,<<\"", "");
    }
    assert_reported("set_a_bad_address+0x");
}

/* ---- free() in place of es_free() ---- */

typedef struct {
    int64_t numbers[2];
} parcel;
ES_STRUCT(parcel, numbers);

static void (*volatile free_of_libc)(void *) = free; /* gcc would refuse the calls */
static size_t free_size;

static UNCHECKED void free_owned_memory(void)
{
    free_of_libc(es_alloc(free_size));
    es_exit(es_am_error);
}

static UNCHECKED void free_a_received_object(void)
{
    es_give(es_self(), es_new(parcel));
    es_receive
        es_case_struct(parcel, received)
            free_of_libc(received);
}

CASE(free_of_memory_that_a_process_owns_ends_that_process, 1, "")
{
    static const size_t sizes[] = {0, 1, 2, 4, 8, 16, 100, 1000, 5000, 1 << 20};
    if (ESI_ASAN || ESI_TSAN)
        skip_since("the sanitizers' free() is another");
    assert_ends_as(free_a_received_object, "{signal,sigabrt,<<\"", "free_a_received_object+0x");
    assert_reported("use es_free()");
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        free_size = sizes[i];
        assert_ends_as(free_owned_memory, "{signal,sigabrt,<<\"", "free_owned_memory+0x");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(what_is_wrong_in_a_process_ends_that_process),
        cmocka_unit_test(abort_ends_the_process_wherever_it_is_called),
        cmocka_unit_test(test_a_report_names_the_place_and_the_processes_that_are_told),
        cmocka_unit_test(test_a_report_says_only_what_is_known_of_the_address),
        cmocka_unit_test(a_node_outlives_any_number_of_crashes_without_growing),
        cmocka_unit_test(an_endless_recursion_is_told_apart),
        cmocka_unit_test(an_array_that_jumps_over_the_guard_is_caught),
        cmocka_unit_test(a_fault_in_a_leaf_function_of_libc_is_the_callers),
        cmocka_unit_test(free_of_memory_that_a_process_owns_ends_that_process),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
