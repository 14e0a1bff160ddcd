/* quarantine.c - proves that the stack of a crashed process is out of use while its children live. */
#include "boundary.h"
#include "needs.h"

/* The first is the documented number of stacks. */
enum { QUARANTINED_MAX = 1024, CHILD_COUNT = 2, SUCCESSOR_COUNT = 100 };

static void (*_Atomic ending)(void);
static char *_Atomic lent; /* in the stack of the latest parent */
static es_pid children[CHILD_COUNT];

/* The kernel reads the word, and returns at once. */
static bool is_readable(const char *address)
{
    const long result = syscall(SYS_futex, address, FUTEX_CMP_REQUEUE_PRIVATE, 0, 0, address, 0);
    return result >= 0 || errno != EFAULT;
}

static __attribute__((no_sanitize("address", "thread"))) void borrows(void)
{
    waits_for_go();
    *(volatile char *)lent = 1;
}

static void lends(void)
{
    lent = __builtin_frame_address(0); /* AddressSanitizer may keep variables elsewhere */
    for (int i = 0; i < CHILD_COUNT; i++)
        children[i] = es_spawn(borrows);
    ending();
}

static void exits_abnormally(void)
{
    es_exit(message);
}

static void kills(es_term victim)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_match(victim, &pid));
    es_send_exit(pid, es_am_kill);
}

static void is_killed(void)
{
    es_spawn(kills, ES_T(es_self()));
    waits();
}

static void has_another_stack(void)
{
    enum { NEAR_BYTES = 16 << 10 };
    EXPECT(labs((intptr_t)__builtin_frame_address(0) - (intptr_t)lent) > NEAR_BYTES);
    waits();
}

static void expect_quarantine_after(void (*end)(void))
{
    ending = end;
    EXPECT(ends_with(lends, ES_ANY));
    EXPECT_SOON(!is_readable(lent));

    const es_ref monitor = es_monitor(children[0]);
    es_send(children[0], go);
    EXPECT(got_down(monitor, children[0], ES_TUPLE(ES_ANY, es_am_sigsegv, ES_ANY)));
    for (int i = 0; i < SUCCESSOR_COUNT; i++)
        start_waiting(has_another_stack);
    EXPECT(!is_readable(lent));

    expect_killed(children[1]);
    EXPECT_SOON(is_readable(lent));
}

SERIAL_STORY(after_a_fault_the_stack_faults_until_the_last_child_ends)
{
    expect_quarantine_after(faults);
}

SERIAL_STORY(after_an_exit_the_stack_faults_until_the_last_child_ends)
{
    expect_quarantine_after(exits_abnormally);
}

SERIAL_STORY(after_a_kill_the_stack_faults_until_the_last_child_ends)
{
    expect_quarantine_after(is_killed);
}

static int64_t process_count(void)
{
    es_node_info info;
    es_node_info_get(&info);
    return info.processes;
}

SERIAL_STORY(a_normal_end_frees_the_stack)
{
    const int64_t before = process_count();
    ending = returns;
    EXPECT(ends_with(lends, es_am_normal));
    EXPECT_SOON(process_count() == before + CHILD_COUNT);
    EXPECT(is_readable(lent));
}

static void play_with_many_stacks(void (*body)(void))
{
    if (ESI_TSAN)
        skip_since("ThreadSanitizer needs too much memory for thousands of stacks");
    need_processes(2L * CHILD_COUNT * QUARANTINED_MAX);
    need_address_space();
    play_with(body, &(es_options){.schedulers = 1});
}

STORY_WITH(beyond_the_limit_the_oldest_stack_is_freed_and_no_spawn_fails, 1, "", play_with_many_stacks)
{
    const char *oldest = NULL;
    ending = exits_abnormally;
    for (int count = 1; count <= QUARANTINED_MAX + SUCCESSOR_COUNT && !story_notes.failures; count++) {
        EXPECT(ends_with(lends, message));
        EXPECT_SOON(is_waiting(children[CHILD_COUNT - 1]));
        EXPECT_SOON(!is_readable(lent));
        if (count == 1)
            oldest = lent;
        if (count <= QUARANTINED_MAX + 1)
            EXPECT(is_readable(oldest) == (count > QUARANTINED_MAX));
    }
}

/* The other scheduler ends children while this process spawns, and while it ends. */
static void spawns_and_exits(void)
{
    enum { SPAWN_COUNT = 200 };
    lent = __builtin_frame_address(0);
    for (int i = 0; i < SPAWN_COUNT; i++)
        es_spawn(returns);
    es_exit(message);
}

NODE_STORY(children_that_end_together_with_their_parent_free_its_stack, .schedulers = 2)
{
    const int64_t before = process_count();
    for (long i = 0; i < rounds(ESI_TSAN ? 1000 : 30000) && !story_notes.failures; i++) {
        EXPECT(ends_with(spawns_and_exits, message));
        EXPECT_SOON(process_count() == before);
        EXPECT(is_readable(lent));
    }
}
