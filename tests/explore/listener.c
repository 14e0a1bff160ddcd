/* listener.c - the events of a socket against the turn and the end of its process (listener/notifier.c,
 * port/descriptor.c): no event is lost, at most one notification waits, and none is left behind. */
#include "explorer.h"
#include "stage.h"

#include "listener/notifier.h"
#include "platform/poller.h"
#include "proc/mailbox/signal.h"
#include "proc/node/hooks.h"
#include "proc/process/end.h"
#include "proc/schedule/enter.h"

enum { FD = 100 }; /* only a number: no system call gets it */

static struct esi_process *server;
static struct esi_descriptor *descriptor;
static struct esi_notifier *notifier;
static uint32_t events_seen;
static uint64_t blocks; /* in use without the notifier */

es_err __wrap_esi_poller_modify(struct esi_poller *poller, int fd, uint32_t interest, void *tag);
es_err __wrap_esi_poller_modify(struct esi_poller *poller, int fd, uint32_t interest, void *tag)
{
    (void)poller, (void)fd, (void)interest, (void)tag;
    return ES_OK;
}

static void set_up(void)
{
    stage_open(2, 2);
    server = stage_process();
    explore_expect(esi_descriptor_make(FD, &descriptor) == ES_OK);
    descriptor->is_watched = true;
    blocks = esi_pool_stats(&esi_node.pool).used_count;
    stage_become(0, server);
    stage_worker(0)->in_runtime = 0;
    notifier = esi_notifier_open(FD, NULL);
    esi_notifier_watch(notifier, ESI_IN, true);
    esi_notifier_watch(notifier, ESI_OUT, true);
    esi_worker_become(NULL);
}

static void two_events(void)
{
    stage_become(1, NULL);
    esi_descriptor_hooks.ready(esi_descriptor_tag(descriptor), ESI_POLL_IN | ESI_POLL_OUT);
    esi_descriptor_hooks.ready(esi_descriptor_tag(descriptor), ESI_POLL_IN);
}

/* The steps of connection_turn(): it arms, reads what has come, and sends the rest of its output. */
static void turn(void)
{
    esi_worker_become(stage_worker(0));
    esi_notifier_arm(notifier);
    events_seen = descriptor->edges[ESI_IN];
    esi_notifier_watch(notifier, ESI_OUT, false);
}

static void turn_with_work_left(void)
{
    turn();
    esi_notifier_fire(notifier);
}

static void turn_and_end(void)
{
    turn();
    esi_enter_here();
    esi_process_doom(server, es_from_atom(es_am_normal));
    esi_end_without_stack(server);
    esi_table_give(server);
}

static int64_t notifications(void)
{
    stage_become(0, server);
    esi_signals_take(server, ESI_BUDGET);
    return server->mailbox.count;
}

/* The last step of connection_handle(), after a callback that may have received the notification. */
static void turn_and_check(void)
{
    turn();
    const int64_t received = notifications();
    if (esi_notifier_is_armed(notifier))
        explore_expect(received == 0);
    else
        explore_expect(notifications() == 1);
}

static void one_is_announced(void)
{
    explore_expect(notifications() == 1);
}

static void none_is_lost(void)
{
    if (events_seen != descriptor->edges[ESI_IN])
        one_is_announced();
}

static void nothing_is_left(void)
{
    explore_expect(descriptor->waiter_count == 0);
    explore_expect(esi_pool_stats(&esi_node.pool).used_count == blocks);
}

static const struct explore_script scripts[] = {
    {"an event that a turn has not seen brings another turn", set_up, {turn, two_events}, none_is_lost, 0},
    {"events and work that is left bring one turn together",
     set_up,
     {turn_with_work_left, two_events},
     one_is_announced,
     0},
    {"a notifier is armed until its message is sent", set_up, {turn_and_check, two_events}, none_is_lost, 0},
    {"events for a process that ends leave nothing", set_up, {turn_and_end, two_events}, nothing_is_left, 0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
