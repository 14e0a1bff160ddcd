/* long_run.c - reports and inspection name the program's function for a process that is in libc or the vDSO. */
#include "story.h"
#include <engset.h>
#include <pthread.h>
#include <unistd.h>
#include "inspect/backtrace.h"
#include "proc/fault/report.h"

enum { SAMPLES = 50 };

static void (*function)(void);
static const char *function_name, *code;
static char report[4096];
static _Atomic(bool) has_begun, is_reported, is_over, has_returned;
static pthread_spinlock_t lock;
static int fds[2];

static __attribute__((noinline)) void read_clock(void)
{
    struct timespec now;
    for (has_begun = true; !is_over;)
        clock_gettime(CLOCK_MONOTONIC, &now);
}

static __attribute__((noinline)) void spin_in_libc(void)
{
    has_begun = true;
    EXPECT(pthread_spin_lock(&lock) == 0);
}

/* The buffer of an unbuffered stream lies on the stack, between the system call and the program's frame. */
static __attribute__((noinline)) void print_to_full_pipe(void)
{
    FILE *stream = fdopen(dup(fds[1]), "w");
    setbuf(stream, NULL);
    for (has_begun = true; !is_over;)
        fprintf(stream, "%1000d", 1);
    EXPECT(fclose(stream) == 0);
}

static void run_function(void)
{
    function();
    has_returned = true;
}

static void note_report(const char *text, size_t length)
{
    if (is_reported || !memmem(text, length, code, strlen(code)) || !memmem(text, length, "(slow)", 6))
        return;
    snprintf(report, sizeof report, "%.*s", (int)length, text);
    is_reported = true;
}

static void await(const _Atomic(bool) *flag)
{
    for (int ms = 0; !*flag && ms < STORY_PATIENCE_MS; ms++)
        es_sleep(1);
    EXPECT(*flag);
}

static void watch(void)
{
    static struct esi_source_stack stack;
    static char bytes[1 << 16];
    const es_pid pid = es_spawn_opt(ES_WITH(.label = "slow"), run_function);
    await(&has_begun);
    for (int samples = 0, tries = 0; samples < SAMPLES && EXPECT(tries < 10 * SAMPLES); tries++) {
        EXPECT(esi_process_stack(pid, &stack));
        if (stack.count > 1) { /* otherwise its thread has had no core */
            EXPECT(strcmp(stack.frames[stack.location].symbol.function, function_name) == 0);
            samples++;
        }
    }
    if (strcmp(code, "E0121") == 0)
        es_send_exit(pid, es_am_kill);
    await(&is_reported);
    is_over = true;
    pthread_spin_unlock(&lock);
    if (function == print_to_full_pipe)
        EXPECT(read(fds[0], bytes, sizeof bytes) > 0);
    await(&has_returned);
}

static void expect_report(const char *wanted, void (*slow)(void), const char *name)
{
    if (ESI_TSAN || ESI_ASAN)
        skip_since("a sanitizer replaces these functions of libc, and may be a part of the program");
    code = wanted;
    function = slow;
    function_name = name;
    has_begun = is_reported = is_over = has_returned = false;
    pthread_spin_init(&lock, PTHREAD_PROCESS_PRIVATE);
    pthread_spin_lock(&lock);
    esi_report_set_sink(note_report);
    play_real(watch);
    if (!strstr(report, name) || !strstr(report, "long_run.c:"))
        fail_msg("%s", report);
}

CASE(a_loop_around_the_vdso_is_named, 1, "")
{
    expect_report("E0120", read_clock, "read_clock");
}

CASE(the_caller_of_a_system_call_deep_in_libc_is_named, 1, "")
{
    assert_int_equal(pipe(fds), 0);
    expect_report("E0120", print_to_full_pipe, "print_to_full_pipe");
}

CASE(the_place_of_a_stranded_process_that_computes_is_named, 1, "")
{
    expect_report("E0121", spin_in_libc, "spin_in_libc");
}

static _Atomic(bool) is_block_reported;

static void note_block(const char *text, size_t length)
{
    if (memmem(text, length, "(block)", strlen("(block)")))
        is_block_reported = true;
    note_report(text, length);
}

static void read_in_block(void)
{
    ES_BLOCKING {
        has_begun = true;
        EXPECT(read(fds[0], &(char){0}, 1) == 1);
    }
}

static void read_plainly(void)
{
    EXPECT(read(fds[0], &(char){0}, 1) == 1);
}

/* The plain read begins later, so the report of the block would be due first. */
static void watch_block(void)
{
    const es_pid block = es_spawn_opt(ES_WITH(.label = "block"), read_in_block);
    await(&has_begun);
    es_sleep(300);
    const es_pid slow = es_spawn_opt(ES_WITH(.label = "slow"), read_plainly);
    await(&is_reported);
    EXPECT(!is_block_reported);
    EXPECT(write(fds[1], "xx", 2) == 2);
    wait_for_end(block);
    wait_for_end(slow);
}

CASE(a_long_call_in_a_blocking_block_is_not_reported, 1, "")
{
    assert_int_equal(pipe(fds), 0);
    code = "E0120";
    has_begun = is_reported = false;
    esi_report_set_sink(note_block);
    play_real(watch_block);
}
