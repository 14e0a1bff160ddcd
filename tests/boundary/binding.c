/* binding.c - proves that a wait beside a blocking neighbour changes neither the stack nor errno. */
#include <sys/eventfd.h>
#include "boundary.h"
#include "library.h"
#include "plain.h"

ES_COOPERATE;

static _Atomic(int) block_count, release_count;
static int event_fd;
static bool (*check)(void (*wait)(void));
static void (*waiting)(void);

static void blocks(void)
{
    event_await(&release_count, ++block_count);
}

/* The caller goes on in another thread. */
static void thread_block(void)
{
    es_spawn(blocks);
    EXPECT_SOON(block_count > release_count);
}

static void reads(void)
{
    uint64_t word;
    EXPECT(read(event_fd, &word, sizeof word) == sizeof word);
}

static void yields_and_waits(void)
{
    es_yield();
    waits_for_go();
}

static void checks(void)
{
    EXPECT(check(waiting));
}

static void expect_right_after(void (*wait)(void))
{
    waiting = wait;
    event_fd = eventfd(0, EFD_CLOEXEC);
    const es_pid pid = start_waiting(checks);
    const es_ref monitor = es_monitor(pid);
    thread_block();
    EXPECT(eventfd_write(event_fd, 1) == 0);
    es_send(pid, go);
    EXPECT_SOON(!is_waiting(pid));
    es_yield(); /* it runs now, unless it is bound */
    event_post(&release_count);
    EXPECT(got_down(monitor, pid, es_am_normal));
    close(event_fd);
}

static void expect_right_after_each_wait(bool (*function)(void (*wait)(void)))
{
    check = function;
    expect_right_after(waits_for_go);
    expect_right_after(yields_and_waits);
    if (!ESI_TSAN) /* it defines read() in the program */
        expect_right_after(reads);
}

static bool word_is_unchanged(void (*wait)(void))
{
    volatile uintptr_t word = (uintptr_t)&errno;
    volatile uintptr_t inverse = ~word;
    wait();
    return word == ~inverse;
}

SERIAL_STORY(a_local_word_that_equals_the_address_of_errno_is_unchanged)
{
    expect_right_after_each_wait(word_is_unchanged);
}

static void expect_errno_is_right(void)
{
    expect_right_after_each_wait(plain_errno_is_right);
    expect_right_after_each_wait(plain_errno_pointer_is_right);
    expect_right_after_each_wait(plain_h_errno_pointer_is_right);
}

CASE(errno_is_right_in_a_file_without_the_header, 1, "")
{
    play_on_one_scheduler(expect_errno_is_right);
    play_past_limit(expect_errno_is_right);
}

static bool library_keeps_thread(void (*wait)(void))
{
    return library_call_on_thread(wait);
}

SERIAL_STORY(a_redirected_call_below_a_library_with_thread_state_returns_in_its_thread)
{
    check = library_keeps_thread;
    if (!ESI_TSAN)
        expect_right_after(reads);
}

static void expect_killed_in(void (*wait)(void))
{
    waiting = wait;
    const es_pid pid = start_waiting(checks);
    thread_block();
    expect_killed(pid);
    event_post(&release_count);
}

STORY_WITH(a_process_can_be_killed_while_the_thread_that_it_shares_is_blocked, 1, "", play_past_limit)
{
    check = plain_errno_pointer_is_right;
    event_fd = eventfd(0, EFD_CLOEXEC);
    expect_killed_in(waits_for_go);
    if (!ESI_TSAN)
        expect_killed_in(reads);
    close(event_fd);
}
