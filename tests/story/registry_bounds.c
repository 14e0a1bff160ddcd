/* registry_bounds.c - registries and groups bound the work of a step, the waits for starts, and memory. */
#include <engset.h>
#include <pthread.h>
#include "base/probe.h"
#include "bounds.h"
#include "link/step.h"
#include "proc/process/charge.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "quiet.h"
#include "registry_story.h"
#include "term/copy.h"
#include "real_node.h"

ES_ATOMS(rooms, joined, news, in_init, result, refuse);

#define LOBBY ES_VIA(rooms, "lobby")

/* One entry more than several turns take. */
enum { MANY = 4 * ESI_BUDGET / ESI_REDUCTIONS_AN_ENTRY + 1 };

static const char long_text[1000] = "x";
#define LONG_TEXT es_bytes(long_text, sizeof long_text)

/* ---- steps ---- */

static void joins_groups(es_term argument)
{
    es_pid test = ES_NO_PID;
    int count = 0;
    EXPECT(es_match(argument, ES_TUPLE(&test, &count)));
    for (int i = 0; i < count; i++)
        EXPECT_INT(es_registry_join(rooms, i, 0), ES_OK);
    es_send(test, joined);
    waits();
}

REGISTRY_STORY(keys_around_the_size_of_a_step_are_listed_and_removed, play)
{
    for (int count = ESI_STEP_ENTRIES - 1; count <= ESI_STEP_ENTRIES + 1; count++) {
        es_ref monitor;
        es_term own, all;
        const es_pid pid =
            es_spawn_opt(ES_WITH(.monitor = &monitor), joins_groups, ES_TUPLE(es_self(), count));
        EXPECT(got(joined));
        EXPECT_INT(es_registry_keys(rooms, pid, &own), ES_OK);
        EXPECT_INT(es_registry_all_keys(rooms, &all), ES_OK);
        EXPECT_EQUAL(own, all);
        es_drop(own);
        for (int i = 0; i < count; i++)
            EXPECT(es_match(all, ES_CONS(i, &all)));
        EXPECT(es_is_nil(all));
        es_send_exit(pid, es_am_kill);
        EXPECT(got_down(monitor, pid, es_am_killed));
        EXPECT_INT(es_registry_key_count(rooms), 0);
    }
}

REGISTRY_STORY(others_run_while_a_member_of_many_groups_ends, play_on_one_scheduler)
{
    es_ref monitor;
    const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor), joins_groups, ES_TUPLE(es_self(), MANY));
    EXPECT(got(joined));
    bool saw_some_keys = false;
    es_send_exit(pid, es_am_kill);
    while (!there_is(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))) {
        const int64_t keys = es_registry_key_count(rooms);
        saw_some_keys |= keys > 0 && keys < MANY;
        if (keys < MANY)
            EXPECT_INT(es_registry_send(rooms, MANY - 1, news), 0);
        es_yield();
    }
    EXPECT(saw_some_keys);
    EXPECT_INT(es_registry_key_count(rooms), 0);
}

enum { MORE_THAN_TWO_TURNS = 2 * ESI_BUDGET + 1 };

static void holds_timers_and_aliases(es_term test)
{
    for (int i = 0; i < MORE_THAN_TWO_TURNS; i++) {
        es_send_after(INT32_MAX, es_self(), news);
        EXPECT(es_alias(ES_ALIAS_EXPLICIT_UNALIAS).id);
    }
    es_send(test, joined);
    waits();
}

/* Monitors and links end in the same loop as aliases. */
REGISTRY_STORY(others_run_while_a_process_with_many_timers_and_aliases_ends, play_on_one_scheduler)
{
    es_ref monitor;
    const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor), holds_timers_and_aliases, es_self());
    EXPECT(got(joined));
    const int64_t all_bytes = esi_charged_bytes(pid.id, ESI_CHARGE_ALIASES);
    bool saw_some_timers = false, saw_some_aliases = false;
    es_send_exit(pid, es_am_kill);
    while (!esi_process_has_ended(pid.id)) {
        const int64_t timers = es_timer_count();
        const int64_t bytes = esi_charged_bytes(pid.id, ESI_CHARGE_ALIASES);
        saw_some_timers |= timers > 0 && timers < MORE_THAN_TWO_TURNS;
        saw_some_aliases |= bytes > 0 && bytes < all_bytes;
        if (there_is(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY)))
            EXPECT_INT(es_timer_count(), 0);
        es_yield();
    }
    EXPECT(saw_some_timers);
    EXPECT(saw_some_aliases);
    EXPECT_INT(es_timer_count(), 0);
}

static es_answer member_init(int *self, es_term value)
{
    (void)self;
    EXPECT_INT(es_registry_join(rooms, "all", value), ES_OK);
    return es_ok();
}

static es_answer member_info(int *self, es_term ignored)
{
    (void)self, (void)ignored;
    return es_noreply();
}

ES_SERVER(member, int, .init = member_init, .info = member_info);

static _Atomic(bool) is_in_call, has_interrupted;

/* Joins during the first call that lets it run. */
static void interrupts(void)
{
    while (!is_in_call)
        es_yield();
    EXPECT_INT(es_registry_join(rooms, "all", 0), ES_OK);
    has_interrupted = true;
    waits();
}

static void expect_steps(int64_t (*count_members)(void), int64_t count)
{
    is_in_call = false;
    has_interrupted = false;
    const es_pid late = es_spawn(interrupts);
    es_yield(); /* a whole turn begins */
    is_in_call = true;
    EXPECT_INT(count_members(), count);
    EXPECT(has_interrupted);
    kill_and_wait(late);
}

static int64_t count_by_listing(void)
{
    es_term members = es_nil();
    EXPECT_INT(es_registry_members(rooms, "all", &members), ES_OK);
    const int64_t count = (int64_t)es_list_length(members);
    es_drop(members);
    return count;
}

static int64_t count_by_sending(void)
{
    return es_registry_send(rooms, "all", news);
}

REGISTRY_STORY(a_process_joins_during_a_call_on_a_large_group_and_is_left_out, play_on_one_scheduler)
{
    for (int i = 0; i < MANY; i++)
        es_start(&member, i);
    expect_steps(count_by_listing, MANY);
    expect_steps(count_by_sending, MANY);
}

REGISTRY_STORY(a_few_large_values_are_listed_in_steps_too, play_on_one_scheduler)
{
    enum { MEMBERS = ESI_STEP_ENTRIES / 2, DOUBLINGS = 11 }; /* more words than a step copies */
    es_term value = es_nil();
    for (int i = 0; i < DOUBLINGS; i++)
        value = es_keep(ES_TUPLE(value, value));
    for (int i = 0; i < MEMBERS; i++)
        es_start(&member, value);
    expect_steps(count_by_listing, MEMBERS);
}

static void lists_for_ever(void)
{
    for (;;)
        count_by_listing();
}

REGISTRY_STORY(a_process_that_is_killed_at_any_step_of_a_listing_leaves_nothing, play_on_one_scheduler)
{
    enum { TURNS_MAX = 12 }; /* more than one listing takes */
    const int64_t binaries = esi_shared_live();
    for (int i = 0; i < MANY; i++)
        EXPECT_INT(es_start_via(ES_VIA(rooms, i), NULL, &member, LONG_TEXT, &(es_pid){0}, NULL), ES_OK);
    for (int turns = 1; turns <= TURNS_MAX; turns++) {
        const es_pid pid = es_spawn(lists_for_ever);
        for (int i = 0; i < turns; i++)
            es_yield();
        kill_and_wait(pid);
    }
    for (int i = 0; i < MANY; i++)
        kill_and_wait(es_registry_whereis(rooms, i));
    EXPECT_INT(esi_shared_live(), binaries);
}

/* ---- broadcasts ---- */

/* More than a batch of the broadcast, and more than a run queue that is still in the cache. */
enum { LISTENERS = 300 };

/* Returns each message to `test`. */
static void listens(es_term test)
{
    es_term said;
    EXPECT_INT(es_registry_join(rooms, "all", 0), ES_OK);
    es_send(test, joined);
    for (;;)
        es_receive
            es_case(&said)
                es_send(test, ES_TUPLE(es_self(), said));
}

static void listeners_start(es_pid pids[LISTENERS])
{
    for (int i = 0; i < LISTENERS; i++) {
        pids[i] = es_spawn(listens, es_self());
        EXPECT(got(joined));
    }
}

static void expect_heard(es_pid listener, es_term expected)
{
    es_term said;
    es_receive
        es_case(ES_TUPLE(listener, &said))
            EXPECT_EQUAL(said, expected);
}

REGISTRY_STORY(each_member_gets_whole_copies_in_the_order_of_the_sends, play)
{
    static es_pid pids[LISTENERS];
    const es_ref ref = es_make_ref();
    const es_term nested = es_lend(ES_TUPLE(news, LONG_TEXT, ES_LIST(1.5, "short", ES_CONS(INT64_MAX, ref)),
                                            ES_MAP(1, es_bytes(long_text, 99), 2, ES_TUPLE(es_self()))));
    const int64_t live_before = esi_shared_live();
    listeners_start(pids);
    EXPECT_INT(es_registry_send(rooms, "all", nested), LISTENERS);
    EXPECT_INT(esi_shared_live(), live_before + 2);
    es_send(pids[0], result);
    EXPECT_INT(es_registry_send_except(rooms, "all", pids[0], ES_TUPLE(news, 2)), LISTENERS - 1);
    for (int i = 0; i < LISTENERS; i++) {
        expect_heard(pids[i], nested);
        expect_heard(pids[i], i == 0 ? es_lend(result) : es_lend(ES_TUPLE(news, 2)));
        kill_and_wait(pids[i]);
    }
    EXPECT(is_quiet());
    REPEAT_UNTIL(esi_shared_live() == live_before, es_sleep(1));
}

static void joins_and_sleeps(es_term test)
{
    EXPECT_INT(es_registry_join(rooms, "all", 0), ES_OK);
    es_send(test, joined);
    es_sleep(ES_INFINITY);
}

REGISTRY_STORY(a_broadcast_applies_the_message_limit_of_each_member, play)
{
    es_ref monitor;
    const es_pid limited =
        es_spawn_opt(ES_WITH(.message_limit = 1, .monitor = &monitor), joins_and_sleeps, es_self());
    EXPECT(got(joined));
    const es_pid other = es_spawn(listens, es_self());
    EXPECT(got(joined));
    for (int i = 0; i < 2; i++) {
        EXPECT_INT(es_registry_send(rooms, "all", ES_TUPLE(i, LONG_TEXT)), 2);
        expect_heard(other, es_lend(ES_TUPLE(i, LONG_TEXT)));
    }
    EXPECT(got_down(monitor, limited, es_am_message_limit));
}

static void publishes(es_term test)
{
    es_send(test, go);
    for (;;)
        EXPECT_INT(es_registry_send(rooms, "all", ES_TUPLE(news, LONG_TEXT)), LISTENERS);
}

REGISTRY_STORY(a_process_that_is_killed_in_a_broadcast_leaves_no_copy, play_in_ten_worlds)
{
    static es_pid pids[LISTENERS];
    const int64_t live_before = esi_shared_live();
    for (int i = 0; i < LISTENERS; i++) {
        pids[i] = es_spawn(joins_and_sleeps, es_self());
        EXPECT(got(joined));
    }
    const es_pid publisher = es_spawn(publishes, es_self());
    EXPECT(got(go));
    while (esi_shared_live() == live_before)
        es_yield();
    kill_and_wait(publisher);
    for (int i = 0; i < LISTENERS; i++)
        kill_and_wait(pids[i]);
    REPEAT_UNTIL(esi_shared_live() == live_before, es_sleep(1));
}

static uint64_t borrowed_box[2];

static void publishes_borrowed(es_term test)
{
    es_send(test, go);
    for (;;)
        EXPECT_INT(es_registry_send(rooms, "all", (es_term){esi_word_of_box(borrowed_box)}), MANY);
}

REGISTRY_STORY(a_message_that_is_freed_during_its_broadcast_ends_only_the_sender, play_on_one_scheduler)
{
    borrowed_box[0] = ESI_HEADER(ESI_TUPLE, 1);
    borrowed_box[1] = news.w;
    for (int i = 0; i < MANY; i++)
        es_start(&member, i);
    const es_pid publisher = es_spawn(publishes_borrowed, es_self());
    EXPECT(got(go));
    esi_enter(); /* so the publisher is between two steps */
    borrowed_box[0] = ESI_FREED;
    esi_leave();
    REPEAT_UNTIL(!es_is_alive(publisher), es_yield()); /* a monitor's signal would end the gathering */
    esi_enter();
    const bool is_gathering = esi_node.schedulers[0].is_gathering;
    esi_leave();
    EXPECT(!is_gathering);
    EXPECT_INT(count_by_sending(), MANY);
}

static _Atomic(uint64_t) traced_id;
static _Atomic(int) traced_count;

static void count_sends(enum esi_probe_kind kind, uint64_t from, uint64_t to, uint64_t block)
{
    (void)to, (void)block;
    if (kind == ESI_PROBE_SEND && from == traced_id)
        traced_count++;
}

/* A limit gives a member another path. An entity asks for `has_signalled` before it says "not done". */
REGISTRY_STORY(a_broadcast_counts_as_one_send_to_each_member, play_real)
{
    enum { MEMBERS = 3 };
    struct esi_process *self = esi_process_slot(es_self().id);
    for (int i = 0; i < MEMBERS; i++) {
        es_spawn_opt(ES_WITH(.message_limit = i), joins_and_sleeps, es_self());
        EXPECT(got(joined));
    }
    self->has_signalled = false;
    traced_id = es_self().id;
    traced_count = 0;
    esi_tap_function *before = atomic_exchange(&esi_tap, count_sends);
    EXPECT_INT(es_registry_send(rooms, "all", ES_TUPLE(news, LONG_TEXT)), MEMBERS);
    esi_tap = before;
    EXPECT_INT(traced_count, MEMBERS);
    EXPECT(self->has_signalled);
}

static void *publishes_from_thread(void *unused)
{
    EXPECT_INT(es_registry_send(rooms, "all", ES_TUPLE(news, LONG_TEXT)), LISTENERS);
    return unused;
}

REGISTRY_STORY(a_thread_outside_the_runtime_broadcasts_one_copy_of_the_bytes, play_real)
{
    static es_pid pids[LISTENERS];
    const int64_t live_before = esi_shared_live();
    pthread_t thread;
    listeners_start(pids);
    EXPECT_INT(pthread_create(&thread, NULL, publishes_from_thread, NULL), 0);
    EXPECT_INT(pthread_join(thread, NULL), 0);
    EXPECT_INT(esi_shared_live(), live_before + 1);
    for (int i = 0; i < LISTENERS; i++) {
        expect_heard(pids[i], es_lend(ES_TUPLE(news, LONG_TEXT)));
        kill_and_wait(pids[i]);
    }
    EXPECT(is_quiet());
    REPEAT_UNTIL(esi_shared_live() == live_before, es_sleep(1));
}

/* ---- waits for starts ---- */

static es_answer room_init(int *self, es_term test)
{
    es_atom command = go;
    (void)self;
    es_send(test, ES_TUPLE(in_init, es_self()));
    EXPECT(got(&command));
    return es_atom_equal(command, refuse) ? es_stop(es_am_normal) : es_ok();
}

ES_SERVER(room, int, .init = room_init);

static void finds(es_term argument)
{
    es_pid test = ES_NO_PID, pid;
    int timeout_ms = 0;
    EXPECT(es_match(argument, ES_TUPLE(&test, &timeout_ms)));
    const es_err error =
        es_find_or_start(LOBBY, ES_WITH(.start_timeout_ms = timeout_ms), &room, test, &pid, NULL);
    es_send(test, ES_TUPLE(result, es_self(), (int)error));
}

/* In a simulated world the new process waits when this returns. */
static es_pid finder_spawn(int timeout_ms)
{
    const es_pid pid = es_spawn(finds, ES_TUPLE(es_self(), timeout_ms));
    es_sleep(1);
    return pid;
}

/* Lets the next init go on with `command` after `delay_ms`. */
static void init_end(es_atom command, int delay_ms)
{
    es_pid pid = ES_NO_PID;
    EXPECT(got(ES_TUPLE(in_init, &pid)));
    es_sleep(delay_ms);
    es_send(pid, command);
}

static int64_t asleep_since_ns(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info.since_ns;
}

REGISTRY_STORY(a_failed_start_leaves_the_crowd_asleep_and_a_success_wakes_all, play_in_ten_worlds)
{
    enum { FINDERS = ESI_STEP_ENTRIES + 3, DELAY_MS = 1000 };
    es_pid last = ES_NO_PID;
    for (int i = 0; i < FINDERS; i++)
        last = finder_spawn(0);
    const int64_t before_failure_ns = es_deadline_in_ms(DELAY_MS / 2);
    init_end(refuse, DELAY_MS);
    EXPECT(got(ES_TUPLE(result, ES_ANY, ES_ECLOSED)));
    es_sleep(1);
    EXPECT(asleep_since_ns(last) < before_failure_ns);
    init_end(go, 0);
    for (int i = 1; i < FINDERS; i++)
        EXPECT(got(ES_TUPLE(result, ES_ANY, ES_OK)));
}

REGISTRY_STORY(all_waits_for_the_starts_of_others_share_one_timeout, play_in_ten_worlds)
{
    for (int i = 0; i < 20; i++)
        finder_spawn(0);
    const es_pid impatient = finder_spawn(300);
    init_end(refuse, 200);
    es_sleep(90);
    EXPECT(!there_is(ES_TUPLE(result, impatient, ES_ANY)));
    EXPECT(got_within(ES_TUPLE(result, impatient, ES_ETIMEOUT), 20));
}

REGISTRY_STORY(the_own_start_has_its_full_time_after_a_wait, play_in_ten_worlds)
{
    finder_spawn(0);
    const es_pid second = finder_spawn(300);
    init_end(refuse, 250);
    init_end(go, 250);
    EXPECT(got(ES_TUPLE(result, second, ES_OK)));
}

REGISTRY_STORY(a_waiter_that_is_killed_or_suspended_holds_up_no_other, play_in_ten_worlds)
{
    finder_spawn(0);
    const es_pid killed = finder_spawn(0);
    const es_pid suspended = finder_spawn(0);
    const es_pid last = finder_spawn(0);
    EXPECT_INT(es_suspend(suspended), ES_OK);
    kill_and_wait(killed);
    init_end(refuse, 1);
    init_end(go, 0);
    EXPECT(got(ES_TUPLE(result, last, ES_OK)));
    EXPECT_INT(es_resume(suspended), ES_OK);
    EXPECT(got(ES_TUPLE(result, suspended, ES_OK)));
}

static es_answer asker_init(int *self, es_term other)
{
    es_pid pid;
    (void)self;
    while (es_pid_is_none(es_registry_whereis(rooms, other)))
        es_sleep(1);
    return es_find_or_start(ES_VIA(rooms, other), NULL, &member, 0, &pid, NULL) ? es_ignore() : es_ok();
}

ES_SERVER(asker, int, .init = asker_init);

static void starts_asker(es_term keys)
{
    es_pid pid;
    if (es_find_or_start(ES_VIA(rooms, es_tuple_get(keys, 0)), NULL, &asker, es_tuple_get(keys, 1), &pid,
                         NULL))
        es_exit(es_am_shutdown);
}

static bool is_reported(const char *part)
{
    static char text[16384];
    es_deadlock_report(text, sizeof text);
    return strstr(text, part) != NULL;
}

REGISTRY_STORY(inits_that_ask_for_each_other_are_a_deadlock, play)
{
    finder_spawn(0);
    finder_spawn(0);
    EXPECT(!is_reported("wait for each other"));
    es_spawn(starts_asker, ES_TUPLE(1, 2));
    es_spawn(starts_asker, ES_TUPLE(2, 1));
    const int64_t deadline_ns = es_deadline_in_ms(STORY_PATIENCE_MS);
    while (!is_reported("deadlock: 2 processes wait for each other") && EXPECT(es_now_ns() < deadline_ns))
        es_sleep(10);
}

/* ---- memory ---- */

static int64_t charged_bytes(es_pid pid)
{
    return esi_charged_bytes(pid.id, ESI_CHARGE_REGISTRY);
}

REGISTRY_STORY(an_entry_is_charged_to_its_process_while_it_exists, play)
{
    const int64_t text_bytes = sizeof long_text;
    es_pid pid = ES_NO_PID;
    EXPECT_INT(es_registry_join(rooms, LONG_TEXT, 0), ES_OK);
    const int64_t with_key = charged_bytes(es_self());
    EXPECT(with_key > text_bytes);
    EXPECT_INT(es_registry_join(rooms, LONG_TEXT, LONG_TEXT), ES_EEXIST);
    EXPECT(charged_bytes(es_self()) >= with_key + text_bytes);
    EXPECT_INT(es_registry_join(rooms, LONG_TEXT, 0), ES_EEXIST);
    EXPECT_INT(charged_bytes(es_self()), with_key);
    EXPECT_INT(es_registry_leave(rooms, LONG_TEXT), ES_OK);
    EXPECT_INT(es_start_via(ES_VIA(rooms, LONG_TEXT), NULL, &member, 0, &pid, NULL), ES_OK);
    EXPECT(charged_bytes(pid) > with_key);
    EXPECT_INT(charged_bytes(es_self()), 0);
}

enum { BY_NAMES, BY_MEMBERSHIPS, WAYS };

static void hoards(es_term way)
{
    for (int i = 0; i < 200; i++)
        if (es_match(way, BY_NAMES))
            EXPECT_INT(es_registry_register(rooms, i), ES_OK);
        else
            EXPECT_INT(es_registry_join(rooms, i, 0), ES_OK);
}

REGISTRY_STORY(entries_count_for_the_limit, play_real)
{
    for (int way = 0; way < WAYS; way++)
        for (int is_limited = 0; is_limited < 2; is_limited++) {
            es_ref monitor;
            const es_pid pid = es_spawn_opt(
                ES_WITH(.monitor = &monitor, .memory_limit_bytes = is_limited ? 8192 : 0), hoards, way);
            EXPECT(got_down(monitor, pid, is_limited ? es_am_killed : es_am_normal));
        }
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
