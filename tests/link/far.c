/* far.c - proves links, monitors and exit signals between a local process and one of another node. The test
 * plays the other node: it calls the functions of link/remote.h, and notes what esi_remote_hooks is told. */
#include <engset.h>
#include "as_written.h"
#include "ending.h"
#include "quiet.h"
#include "link/remote.h"
#include "proc/node/hooks.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"

typedef struct {
    int32_t number;
} parcel;
ES_STRUCT(parcel, number);

ES_ATOMS(there, r, first, second, a_name);

/* Expects that a call that needs the runtime succeeds. */
#define ARRIVES(call)            \
    do {                         \
        esi_enter();             \
        EXPECT((call) == ES_OK); \
        esi_leave();             \
    } while (0)

/* The process of the other node that has the same number as `local`. */
static es_pid twin_of(es_pid local)
{
    return (es_pid){.id = local.id, .node = esi_atom_index(there), .creation = 1};
}

/* What the other node was told last, and how often it was told something. */
static struct told {
    int count;
    enum esi_remote_link what;
    uint64_t from, id;
    es_pid to;
    es_ref ref;
    char text[80];
} told;
static es_pid carrier;

static void note_link(enum esi_remote_link what, uint64_t from, es_pid to, uint64_t id, es_term reason)
{
    told = (struct told){.count = told.count + 1, .what = what, .from = from, .id = id, .to = to};
    if (what == ESI_REMOTE_EXIT)
        es_print(told.text, sizeof told.text, reason);
}

static void note_monitor(uint64_t by, es_ref ref, es_term object)
{
    told = (struct told){.count = told.count + 1, .from = by, .ref = ref};
    es_print(told.text, sizeof told.text, object);
}

static void note_demonitor(struct esi_process *self, es_ref ref, es_term object)
{
    note_monitor(self->id, ref, object);
}

static uint64_t find_carrier(es_atom node)
{
    return es_atom_equal(node, there) ? carrier.id : 0;
}

/* Ends the monitor in each message as if the watched process had ended with {r, 1}. */
static void carries(void)
{
    for (es_ref ref = {0}; got(&ref);) {
        esi_monitor_fire(esi_enter(), ref.id, es_lend(ES_TUPLE(r, 1)));
        esi_leave();
    }
}

static void (*connected_story)(void);

static void connects_and_plays(void)
{
    told.count = 0;
    carrier = es_spawn(carries);
    connected_story();
}

static void play_connected(void (*body)(void))
{
    connected_story = body;
    esi_remote_hooks = (struct esi_remote_hooks){.connection = find_carrier,
                                                 .linked = note_link,
                                                 .monitored = note_monitor,
                                                 .demonitored = note_demonitor};
    play_in_two_worlds(connects_and_plays);
}

static void play_alone(void (*body)(void))
{
    esi_remote_hooks = (struct esi_remote_hooks){0};
    play_in_two_worlds(body);
}

#define CONNECTED(name) STORY_WITH(name, 1, "", play_connected)
#define ALONE(name)     STORY_WITH(name, 1, "", play_alone)

static bool was_told(int count, enum esi_remote_link what, es_pid from, es_pid to)
{
    return told.count == count && told.what == what && told.from == from.id && es_pid_equal(told.to, to);
}

/* ---- exit signals ---- */

CONNECTED(an_exit_signal_comes_first_only_if_sender_and_alias_ask_for_priority)
{
    es_pid far = twin_of(es_self());
    es_trap_exit(true);
    for (int i = 0; i < 4; i++) {
        bool has_priority = i & 1, takes_priority = i & 2;
        es_ref alias = es_alias(ES_ALIAS_EXPLICIT_UNALIAS | (takes_priority ? ES_ALIAS_PRIORITY : 0));
        es_send(es_self(), first);
        ARRIVES(esi_remote_exit_to_alias(far, alias, es_lend(r), has_priority));
        let_all_run();
        if (!has_priority || !takes_priority)
            EXPECT_NEXT(first);
        EXPECT_NEXT(ES_TUPLE(es_am_EXIT, far, r));
        if (has_priority && takes_priority)
            EXPECT_NEXT(first);
    }
}

CONNECTED(an_alias_that_is_gone_takes_no_exit_signal)
{
    es_pid far = twin_of(es_self());
    es_ref gone = es_alias(ES_ALIAS_EXPLICIT_UNALIAS), once = es_alias(ES_ALIAS_REPLY);
    es_unalias(gone);
    es_trap_exit(true);
    ARRIVES(esi_remote_exit_to_alias(far, gone, es_lend(es_am_kill), true));
    ARRIVES(esi_remote_exit_to_alias(far, once, es_lend(first), false));
    ARRIVES(esi_remote_exit_to_alias(far, once, es_lend(second), false));
    EXPECT_NEXT(ES_TUPLE(es_am_EXIT, far, first));
    EXPECT(is_quiet());
}

static void gets_an_exit_through_its_alias(es_term reason)
{
    es_ref alias = es_alias(ES_ALIAS_REPLY);
    ARRIVES(esi_remote_exit_to_alias(twin_of(es_self()), alias, reason, false));
    let_all_run();
    es_exit(second);
}

static void gets_an_exit(es_term reason)
{
    es_pid self = es_self();
    ARRIVES(esi_remote_exit_sent(twin_of(self), self.id, reason));
    let_all_run();
    es_exit(second);
}

CONNECTED(an_exit_signal_of_another_node_acts_as_a_local_one)
{
    void (*const receivers[])(es_term) = {gets_an_exit, gets_an_exit_through_its_alias};
    for (int i = 0; i < 2; i++) {
        EXPECT_END("{r,1}", receivers[i], ES_TUPLE(r, 1));
        EXPECT_END("killed", receivers[i], es_am_kill);
        EXPECT_END("second", receivers[i], es_am_normal); /* the twin is not the process itself */
    }
}

/* ---- links ---- */

CONNECTED(a_process_of_another_node_that_has_linked_is_told_of_the_end)
{
    es_pid p = es_spawn(exits_when_told), far = twin_of(p);
    ARRIVES(esi_remote_link_arrives(far, p.id));
    ARRIVES(esi_remote_link_arrives(far, p.id));
    let_all_run();
    EXPECT(info_of(p).links == 1 && told.count == 0);
    tell_to_exit(p, ES_TUPLE(r, 1));
    let_all_run();
    EXPECT(was_told(1, ESI_REMOTE_EXIT, p, far));
    EXPECT_IN(told.text, "{r,1}");
}

CONNECTED(a_link_from_another_node_to_the_dead_is_answered_with_noproc)
{
    es_pid p = dead_pid(), far = twin_of(es_self());
    ARRIVES(esi_remote_link_arrives(far, p.id));
    EXPECT(was_told(1, ESI_REMOTE_EXIT, p, far));
    EXPECT_IN(told.text, "noproc");
}

CONNECTED(an_unlink_from_another_node_is_confirmed_with_its_id_also_for_the_dead)
{
    es_pid p = es_spawn(exits_when_told), far = twin_of(es_self());
    ARRIVES(esi_remote_link_arrives(far, p.id));
    ARRIVES(esi_remote_unlink_arrives(far, p.id, 77));
    let_all_run();
    EXPECT(was_told(1, ESI_REMOTE_UNLINK_ACK, p, far) && told.id == 77 && info_of(p).links == 0);
    tell_to_exit(p, r);
    let_all_run();
    ARRIVES(esi_remote_unlink_arrives(far, p.id, 78));
    EXPECT(was_told(2, ESI_REMOTE_UNLINK_ACK, p, far) && told.id == 78);
}

CONNECTED(another_node_is_told_of_a_link_and_of_an_unlink_once)
{
    es_pid self = es_self(), far = twin_of(self);
    for (int i = 0; i < 2; i++)
        EXPECT(es_link(far) == ES_OK && was_told(1, ESI_REMOTE_LINK, self, far) && info_of(self).links == 1);
    for (int i = 0; i < 2; i++)
        EXPECT(es_unlink(far) == ES_OK && was_told(2, ESI_REMOTE_UNLINK, self, far) &&
               info_of(self).links == 0);
    EXPECT(told.id != 0);
    EXPECT(es_link(far) == ES_OK && was_told(3, ESI_REMOTE_LINK, self, far) && info_of(self).links == 1);
}

/* A counter of the node would move between the cores at each unlink. */
CONNECTED(the_id_of_an_unlink_comes_from_the_range_of_the_scheduler)
{
    es_pid far = twin_of(es_self());
    es_link(far);
    uint64_t before = esi_reference_any();
    es_unlink(far);
    EXPECT(before < told.id && told.id < esi_reference_any());
}

CONNECTED(until_the_last_unlink_is_confirmed_link_and_exit_of_the_other_side_are_ignored)
{
    es_pid self = es_self(), far = twin_of(self);
    uint64_t ids[2];
    es_trap_exit(true);
    for (int i = 0; i < 2; i++) {
        es_link(far);
        es_unlink(far);
        ids[i] = told.id;
    }
    ARRIVES(esi_remote_unlink_ack_arrives(far, self.id, ids[0]));
    ARRIVES(esi_remote_unlink_arrives(far, self.id, 5));
    ARRIVES(esi_remote_link_arrives(far, self.id));
    ARRIVES(esi_remote_exit_arrives(far, self.id, es_lend(first)));
    EXPECT(is_quiet() && info_of(self).links == 0);
    ARRIVES(esi_remote_unlink_ack_arrives(far, self.id, ids[1]));
    ARRIVES(esi_remote_link_arrives(far, self.id));
    ARRIVES(esi_remote_exit_arrives(far, self.id, es_lend(second)));
    EXPECT_NEXT(ES_TUPLE(es_am_EXIT, far, second));
    EXPECT(info_of(self).links == 0);
}

CONNECTED(a_late_confirmation_leaves_a_link_that_was_made_anew)
{
    es_pid self = es_self(), far = twin_of(self);
    es_trap_exit(true);
    es_link(far);
    es_unlink(far);
    uint64_t id = told.id;
    es_link(far);
    ARRIVES(esi_remote_unlink_ack_arrives(far, self.id, id));
    ARRIVES(esi_remote_exit_arrives(far, self.id, es_lend(r)));
    EXPECT_NEXT(ES_TUPLE(es_am_EXIT, far, r));
}

static void unlinks_and_exits(void)
{
    es_link(twin_of(es_self()));
    es_unlink(twin_of(es_self()));
    es_exit(r);
}

CONNECTED(a_process_that_has_unlinked_does_not_tell_another_node_of_its_end)
{
    EXPECT_END("r", unlinks_and_exits);
    let_all_run();
    EXPECT(told.count == 2 && told.what == ESI_REMOTE_UNLINK);
}

CONNECTED(pids_that_differ_in_number_node_or_creation_have_links_of_their_own)
{
    es_pid self = es_self(), far = twin_of(self), others[] = {far, far, far};
    others[0].id++;
    others[1].node = esi_atom_index(first);
    others[2].creation++;
    es_link(far);
    for (int i = 0; i < 3; i++)
        ARRIVES(esi_remote_exit_arrives(others[i], self.id, es_lend(r)));
    EXPECT(is_quiet() && info_of(self).links == 1);
}

/* ---- monitors ---- */

CONNECTED(another_node_is_told_of_a_monitor_and_of_its_removal)
{
    es_ref ref = es_monitor(ES_AT(a_name, there));
    for (int count = 1; count <= 2; count++) {
        EXPECT(told.count == count && told.from == carrier.id && es_ref_equal(told.ref, ref));
        EXPECT_IN(told.text, "{a_name,there}");
        es_demonitor(ref, 0);
        let_all_run();
    }
}

CONNECTED(a_monitor_gives_the_reason_of_the_other_node_or_noconnection)
{
    es_pid far = twin_of(es_self());
    es_ref fired = es_monitor(far), lost = es_monitor(ES_AT(a_name, there));
    es_send(carrier, fired);
    EXPECT(got_down(fired, far, ES_TUPLE(r, 1)));
    es_send_exit(carrier, r);
    EXPECT(got_down(lost, ES_TUPLE(a_name, there), es_am_noconnection));
    es_ref late = es_monitor(far);
    EXPECT(got_down(late, far, es_am_noconnection));
    EXPECT(is_quiet());
}

CONNECTED(a_monitor_that_is_made_for_a_process_is_as_its_own)
{
    es_pid self = es_self(), p = es_spawn(exits_when_told);
    es_ref kept = es_make_ref(), removed = es_make_ref(), of_none = es_make_ref();
    ARRIVES(esi_monitor_for(self.id, p.id, kept));
    ARRIVES(esi_monitor_for(self.id, p.id, removed));
    ARRIVES(esi_monitor_for(self.id, 0, of_none));
    EXPECT_DOWN(of_none, "noproc");
    EXPECT(es_demonitor(removed, ES_DEMONITOR_INFO));
    tell_to_exit(p, r);
    EXPECT(got_down(kept, p, r) && is_quiet());
}

/* ---- messages ---- */

static int64_t waits_ms;

static es_err note_send(es_term to, es_term message, int64_t timeout_ms)
{
    EXPECT(es_match(to, twin_of(carrier)) || es_match(to, ES_TUPLE(a_name, there)));
    es_print(told.text, sizeof told.text, message);
    waits_ms = timeout_ms;
    return ES_EBUSY;
}

static es_err note_exit(es_pid to, es_term reason)
{
    return note_send(es_lend(to), es_lend(ES_TUPLE(es_am_EXIT, reason)), 0);
}

static void sends_in_all_ways(void)
{
    es_pid far = twin_of(carrier);
    esi_remote_hooks.send = note_send;
    esi_remote_hooks.send_exit = note_exit;
    EXPECT(es_send(far, first) == ES_EBUSY && waits_ms == ES_INFINITY);
    EXPECT_IN(told.text, "first");
    EXPECT(es_send_exit(far, r) == ES_EBUSY);
    EXPECT_IN(told.text, "{'EXIT',r}");
    EXPECT(es_send(ES_AT(a_name, there), second) == ES_EBUSY && waits_ms == ES_INFINITY);
    EXPECT_IN(told.text, "second");
}

CONNECTED(what_is_sent_to_another_node_has_the_wait_and_the_error_of_the_connection)
{
    sends_in_all_ways();
    EXPECT(es_send_wait(ES_AT(a_name, there), first, 70) == ES_EBUSY && waits_ms == 70);
    int64_t before = info_of(es_self()).memory_bytes;
    parcel *gift = es_new(parcel);
    gift->number = 7;
    EXPECT(es_give(twin_of(carrier), gift) == ES_EBUSY && waits_ms == ES_INFINITY);
    EXPECT_IN(told.text, "{parcel,7}");
    EXPECT(info_of(es_self()).memory_bytes == before);
}

CASE(a_thread_that_is_no_process_sends_to_another_node_too, 1, "")
{
    story_begin(NULL);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    carrier = es_spawn(waits);
    sends_in_all_ways();
    story_notes.is_told = true;
    story_check(es_node_stop(ES_INFINITY), "real node", 0);
}

static _Atomic(bool) is_computing;

static UNCHECKED void computes(es_ref *alias)
{
    *alias = es_alias(ES_ALIAS_REPLY);
    is_computing = true;
    for (volatile bool goes_on = true; goes_on;) {
    }
}

REAL_STORY(an_exit_signal_through_an_alias_ends_a_process_that_computes, 1, "")
{
    static es_ref alias;
    for (int has_priority = 0; has_priority < 2; has_priority++) {
        es_ref ref;
        is_computing = false;
        es_spawn_monitor(&ref, computes, &alias);
        while (!is_computing)
            es_sleep(1);
        ARRIVES(esi_remote_exit_to_alias(twin_of(es_self()), alias, es_lend(r), has_priority));
        EXPECT_DOWN(ref, "r");
    }
}

/* ---- without a cluster ---- */

static void links_to_its_twin(void)
{
    es_link(twin_of(es_self()));
}

ALONE(without_a_cluster_a_link_or_monitor_gives_noconnection)
{
    es_pid far = twin_of(es_self());
    EXPECT_END("noconnection", links_to_its_twin);
    es_trap_exit(true);
    EXPECT(es_link(far) == ES_OK && got_exit(far, es_am_noconnection));
    es_ref ref = es_monitor(far);
    EXPECT(got_down(ref, far, es_am_noconnection));
}

ALONE(nothing_for_a_pid_of_another_node_reaches_the_local_process_with_its_number)
{
    es_pid far = twin_of(es_self());
    es_term answer;
    EXPECT(es_send(far, first) == ES_OK);
    EXPECT(es_send_wait(far, first, 0) == ES_OK);
    EXPECT(es_send_exit(far, es_am_kill) == ES_OK);
    es_send_after(0, far, first);
    EXPECT(es_try_call(far, first, 10, &answer) == ES_ECLOSED && !es_is(answer, es_am_calling_self));
    EXPECT(is_quiet());
}

static void asks_whether_alive(const es_pid *pid)
{
    es_is_alive(*pid);
}

ALONE(a_pid_of_another_node_is_not_taken_for_the_local_process_with_its_number)
{
    es_pid locals[] = {es_self(), es_spawn_link(waits)};
    for (int i = 0; i < 2; i++) {
        es_pid far = twin_of(locals[i]);
        es_info info;
        es_ref monitor;
        es_spawn_monitor(&monitor, asks_whether_alive, &far);
        EXPECT(got_down(monitor, ES_ANY, ES_TUPLE(es_am_badarg, ES_ANY)));
        EXPECT(!es_process_info(far, &info));
        EXPECT(es_register(a_name, far) == ES_ENOPROC);
        EXPECT(es_set_group_leader(far, locals[i]) == ES_EINVAL);
        EXPECT(es_set_group_leader(locals[i], far) == ES_EINVAL);
        EXPECT(es_unlink(far) == ES_OK && info_of(es_self()).links == 1);
    }
}

static void suspends_a_twin(es_term local)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_match(local, &pid));
    es_suspend(twin_of(pid));
}

static void resumes_a_twin(es_term local)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_match(local, &pid) && es_suspend(pid) == ES_OK);
    es_resume(twin_of(pid));
}

ALONE(a_process_of_another_node_is_neither_suspended_nor_resumed)
{
    es_pid p = es_spawn(waits);
    EXPECT_END("{badarg,suspend}", suspends_a_twin, p);
    EXPECT_END("{badarg,resume}", resumes_a_twin, p);
}

static es_ref twin_of_reference(es_ref local)
{
    local.node = esi_atom_index(there);
    return local;
}

ALONE(a_reference_of_another_node_is_not_taken_for_the_local_one_with_its_number)
{
    es_ref alias = es_alias(ES_ALIAS_REPLY), monitor = es_monitor(es_spawn(waits));
    es_ref timer = es_send_after(1000, es_self(), first);
    EXPECT(es_send(twin_of_reference(alias), first) == ES_OK);
    EXPECT(es_send_priority(twin_of_reference(alias), first) == ES_OK);
    EXPECT(is_quiet());
    EXPECT(!es_unalias(twin_of_reference(alias)) && es_unalias(alias));
    es_demonitor(twin_of_reference(monitor), 0);
    EXPECT(es_demonitor(monitor, ES_DEMONITOR_INFO));
    EXPECT(es_cancel_timer(twin_of_reference(timer)) == ES_ENOTFOUND && es_cancel_timer(timer) > 0);
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
