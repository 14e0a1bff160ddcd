/* checks.c - an error of the runtime's own is stopped where it happens: each case breaks one rule for the states of a
 * block, a process, an inbox or a counter, and the assertion that guards the rule ends the program. */
#define ESI_CHECK_IS_ON 1

#include <string.h>
#include "os_process.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/deliver.h"
#include "proc/affinity/affinity.h"
#include "proc/node/node.h"
#include "proc/node/outside.h"
#include "proc/process/end.h"
#include "proc/process/memory.h"
#include "proc/process/table.h"
#include "proc/schedule/slice.h"
#include "proc/schedule/wheel.h"

static struct esi_message block;
static struct esi_process process;
static struct esi_worker worker;

/* ---- blocks ---- */

static void a_block_is_freed_twice(void)
{
    block.state = ESI_BLOCK_OWNED;
    esi_block_become(&block, ESI_BLOCK_FREED);
    esi_block_become(&block, ESI_BLOCK_FREED);
}

static void a_freed_block_is_sent(void)
{
    block.state = ESI_BLOCK_FREED;
    esi_block_become(&block, ESI_BLOCK_SENT);
}

static void a_sent_block_is_sent_again(void)
{
    block.state = ESI_BLOCK_SENT;
    esi_block_become(&block, ESI_BLOCK_SENT);
}

static void an_owned_block_is_shown_to_a_receive(void)
{
    block.state = ESI_BLOCK_OWNED;
    esi_block_become(&block, ESI_BLOCK_SHOWN);
}

static void memory_that_is_no_block_is_sent(void)
{
    block.state = 7;
    esi_block_become(&block, ESI_BLOCK_SENT);
}

static void a_block_that_is_not_owned_leaves_the_memory_list(void)
{
    esi_list_init(&block.in_list);
    block.state = ESI_BLOCK_HELD;
    esi_memory_unhang(&process, &block);
}

static void a_block_leaves_the_memory_list_of_another_process(void)
{
    esi_list_init(&block.in_list);
    block.state = ESI_BLOCK_OWNED;
    block.size_bytes = 64;
    esi_memory_unhang(&process, &block); /* which has no memory */
}

static void a_marked_message_is_not_in_its_mailbox(void)
{
    esi_mailbox_init(&process.mailbox);
    process.mailbox.marker_message = &block;
    esi_mailbox_build_index(&process.mailbox);
}

/* ---- processes ---- */

static void a_process_runs_that_nobody_made_runnable(void)
{
    process.state = ES_STATE_WAITING;
    esi_process_show(&process, ES_STATE_RUNNING);
}

static void a_process_runs_twice(void)
{
    process.state = ES_STATE_RUNNABLE;
    esi_process_show(&process, ES_STATE_RUNNING);
    esi_process_show(&process, ES_STATE_RUNNING);
}

static void a_process_waits_that_does_not_run(void)
{
    process.state = ES_STATE_RUNNABLE;
    esi_process_show(&process, ES_STATE_WAITING);
}

static void a_stranded_process_becomes_runnable(void)
{
    process.state = ES_STATE_STRANDED;
    esi_process_show(&process, ES_STATE_RUNNABLE);
}

static void a_process_ends_without_a_reason(void)
{
    esi_end_now(&process);
}

static void a_process_is_gone_while_it_has_a_stack(void)
{
    static struct esi_stack stack;
    process.fiber.stack = &stack;
    esi_process_gone(&process);
}

static void a_process_with_a_resource_ends_without_a_stack(void)
{
    static struct esi_process_extra extra;
    static struct esi_owned owned;
    esi_list_init(&extra.owned);
    esi_list_push_back(&extra.owned, &owned.in_owned);
    process.extra = &extra;
    esi_end_without_stack(&process);
}

static void a_control_block_is_freed_twice(void)
{
    esi_table_give(&process);
}

static void a_control_block_is_freed_with_an_open_inbox(void)
{
    atomic_store(&process.id, 1);
    esi_inbox_open(&process.inbox);
    esi_table_give(&process);
}

/* ---- inboxes ---- */

static void an_inbox_is_opened_twice(void)
{
    esi_inbox_open(&process.inbox);
    esi_inbox_open(&process.inbox);
}

static void a_sleeping_process_closes_its_inbox(void)
{
    esi_inbox_open(&process.inbox);
    esi_inbox_park(&process.inbox);
    esi_inbox_close(&process.inbox);
}

static void a_sleeping_process_goes_to_sleep(void)
{
    esi_inbox_open(&process.inbox);
    esi_inbox_park(&process.inbox);
    esi_inbox_park(&process.inbox);
}

/* ---- counters ---- */

static void a_message_is_uncounted_that_was_not_counted(void)
{
    block.is_counted = 1;
    esi_message_uncount(&process, &block);
}

static void a_monitor_is_removed_that_was_not_there(void)
{
    esi_attachment_count(&process, ESI_ATTACHMENT_MONITORS, -1);
}

static void a_resident_is_not_counted_by_its_worker(void)
{
    process.last_worker = &worker;
    process.affinity = ESI_AFFINITY_BLOCKING;
    esi_affinity_release(&process, ESI_AFFINITY_BLOCKING);
}

static void a_thread_leaves_that_did_not_enter(void)
{
    esi_outside_leave();
}

static void threads_may_enter_a_second_node(void)
{
    esi_outside_open();
    esi_outside_open();
}

static void a_node_without_a_start_is_closed(void)
{
    esi_outside_close();
}

static void an_armed_timer_is_armed(void)
{
    static struct esi_scheduler scheduler;
    struct esi_timer timer;
    esi_node.schedulers = &scheduler;
    esi_wheel_init(&scheduler.wheel, 0);
    esi_timer_init(&timer, ESI_RINGS_PROCESS);
    esi_timer_arm(&timer, 0, 1000);
    esi_timer_arm(&timer, 0, 2000);
}

/* Runs `error` in an OS process of its own and returns whether an assertion ended it there. */
static bool is_stopped(void (*error)(void), const char *condition)
{
    char said[2000];
    int status = run_os_process(error, said, sizeof said);
    bool is_stopped = WIFSIGNALED(status) && WTERMSIG(status) == SIGABRT && strstr(said, condition);
    if (!is_stopped)
        print_message("status %#x, said: %s\n", (unsigned)status, said);
    return is_stopped;
}

#define STOPS(error, condition)                    \
    TEST(test_stops_##error)                       \
    {                                              \
        assert_true(is_stopped(error, condition)); \
    }

#define EACH(X)                                                                            \
    X(a_block_is_freed_twice, "esi_block_may_become")                                      \
    X(a_freed_block_is_sent, "esi_block_may_become")                                       \
    X(a_sent_block_is_sent_again, "esi_block_may_become")                                  \
    X(an_owned_block_is_shown_to_a_receive, "esi_block_may_become")                        \
    X(memory_that_is_no_block_is_sent, "esi_block_may_become")                             \
    X(a_block_that_is_not_owned_leaves_the_memory_list, "block->state == ESI_BLOCK_OWNED") \
    X(a_block_leaves_the_memory_list_of_another_process, "self->memory_bytes >= 0")        \
    X(a_marked_message_is_not_in_its_mailbox, "!mailbox->marker_message")                  \
    X(a_process_runs_that_nobody_made_runnable, "esi_process_may_become")                  \
    X(a_process_runs_twice, "esi_process_may_become")                                      \
    X(a_process_waits_that_does_not_run, "esi_process_may_become")                         \
    X(a_stranded_process_becomes_runnable, "esi_process_may_become")                       \
    X(a_process_ends_without_a_reason, "esi_process_is_doomed(self)")                      \
    X(a_process_is_gone_while_it_has_a_stack, "!p->fiber.stack")                           \
    X(a_process_with_a_resource_ends_without_a_stack, "p->extra->owned")                   \
    X(a_control_block_is_freed_twice, "p->id != 0")                                        \
    X(a_control_block_is_freed_with_an_open_inbox, "ESI_INBOX_CLOSED")                     \
    X(an_inbox_is_opened_twice, "ESI_INBOX_CLOSED")                                        \
    X(a_sleeping_process_closes_its_inbox, "top != ESI_INBOX_WAITING")                     \
    X(a_sleeping_process_goes_to_sleep, "expected > ESI_INBOX_WAITING")                    \
    X(a_message_is_uncounted_that_was_not_counted, "esi_room_count(before) > 0")           \
    X(a_monitor_is_removed_that_was_not_there, "count >= 0")                               \
    X(a_resident_is_not_counted_by_its_worker, "esi_worker_has_residents")                 \
    X(a_thread_leaves_that_did_not_enter, "before >= ONE")                                 \
    X(threads_may_enter_a_second_node, "!(before & OPEN)")                                 \
    X(a_node_without_a_start_is_closed, "before & OPEN")                                   \
    X(an_armed_timer_is_armed, "!esi_wheel_is_armed(&timer->node)")

EACH(STOPS)
