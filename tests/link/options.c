/* options.c - proves each mode of an alias, the limits of the lists of names and members, and the times that
 * timers give. */
#include <engset.h>
#include "ending.h"
#include "quiet.h"
#include "base/fail.h"

ES_ATOMS(r, first, second, gone, n1, n2, n3);

/* ---- aliases and monitors ---- */

static const struct {
    es_alias_mode mode;
    bool outlives_message, outlives_monitor;
} modes[] = {{ES_ALIAS_EXPLICIT_UNALIAS, true, true},
             {ES_ALIAS_DEMONITOR, true, false},
             {ES_ALIAS_REPLY_DEMONITOR, false, false}};

/* Each of `modes`, without and with priority. */
enum { MODES = 2 * sizeof modes / sizeof *modes };

static es_ref monitor_in_mode(es_pid pid, int i)
{
    es_monitor_options options = {.alias = modes[i / 2].mode | (i % 2 ? ES_ALIAS_PRIORITY : 0)};
    return es_monitor_opt(pid, &options);
}

SHORT_STORY(the_mode_decides_whether_alias_and_monitor_outlive_a_message)
{
    es_pid p = es_spawn(waits);
    for (int i = 0; i < MODES; i++) {
        es_ref ref = monitor_in_mode(p, i);
        es_send(ref, first);
        EXPECT(got(first));
        let_all_run();
        EXPECT(info_of(p).monitored_by == modes[i / 2].outlives_message);
        EXPECT(es_unalias(ref) == modes[i / 2].outlives_message);
        EXPECT(es_demonitor(ref, ES_DEMONITOR_INFO) == modes[i / 2].outlives_message);
    }
}

SHORT_STORY(the_mode_decides_whether_an_alias_outlives_its_monitor)
{
    es_pid p = es_spawn(waits), dead = dead_pid();
    for (int i = 0; i < MODES; i++) {
        es_ref removed = monitor_in_mode(p, i), fired = monitor_in_mode(dead, i);
        es_demonitor(removed, 0);
        EXPECT_DOWN(fired, "noproc");
        EXPECT(es_unalias(removed) == modes[i / 2].outlives_monitor);
        EXPECT(es_unalias(fired) == modes[i / 2].outlives_monitor);
    }
}

SHORT_STORY(the_alias_of_a_monitor_of_oneself_follows_its_mode_too)
{
    for (int i = 0; i < MODES; i++) {
        es_ref ref = monitor_in_mode(es_self(), i);
        es_demonitor(ref, 0);
        EXPECT(es_unalias(ref) == modes[i / 2].outlives_monitor);
    }
}

SHORT_STORY(the_alias_of_a_monitor_takes_priority_only_if_asked)
{
    es_pid p = es_spawn(waits);
    for (int i = 0; i < MODES; i++) {
        es_send(es_self(), first);
        es_send_priority(monitor_in_mode(p, i), second);
        let_all_run();
        EXPECT_NEXT(i % 2 ? second : first);
        EXPECT_NEXT(i % 2 ? first : second);
    }
}

SHORT_STORY(a_plain_message_through_an_alias_with_priority_keeps_its_place)
{
    es_send(es_self(), first);
    es_send(es_alias(ES_ALIAS_REPLY | ES_ALIAS_PRIORITY), second);
    let_all_run();
    EXPECT_NEXT(first);
    EXPECT_NEXT(second);
}

SHORT_STORY(a_plain_reference_or_monitor_is_no_alias)
{
    es_ref refs[] = {es_make_ref(), es_monitor(es_spawn(waits)), es_send_after(1000, es_self(), first)};
    for (int i = 0; i < 3; i++)
        EXPECT(es_send(refs[i], second) == ES_OK && is_quiet() && !es_unalias(refs[i]));
}

SHORT_STORY(a_monitor_by_name_has_its_options)
{
    es_monitor_options options = {.tag = gone, .has_priority = true};
    es_send(es_self(), first);
    es_ref by_name = es_monitor_opt(n1, &options), far = es_monitor_opt(ES_AT(n1, n2), &options);
    let_all_run();
    EXPECT_NEXT(ES_TUPLE(gone, by_name, es_am_process, ES_TUPLE(n1, es_am_nonode_nohost), es_am_noproc));
    EXPECT_NEXT(ES_TUPLE(gone, far, es_am_process, ES_TUPLE(n1, n2), es_am_noconnection));
    EXPECT_NEXT(first);
}

SHORT_STORY(a_flush_takes_a_down_with_any_tag_and_gives_its_memory_back)
{
    es_pid dead = dead_pid();
    EXPECT(is_quiet());
    int64_t before = info_of(es_self()).memory_bytes;
    es_ref ref = es_monitor_opt(dead, (&(es_monitor_options){.tag = gone}));
    let_all_run();
    EXPECT(info_of(es_self()).memory_bytes > before);
    EXPECT(es_demonitor(ref, ES_DEMONITOR_FLUSH));
    EXPECT(info_of(es_self()).memory_bytes == before && is_quiet());
}

SHORT_STORY(a_down_with_its_own_tag_is_found_in_a_long_mailbox)
{
    es_pid p = es_spawn_link(exits_when_told);
    es_trap_exit(true);
    for (int i = 0; i < 100; i++)
        es_send(es_self(), ES_TUPLE(first, i));
    EXPECT(!there_is(second));
    es_monitor_opt(p, (&(es_monitor_options){.tag = gone}));
    tell_to_exit(p, r);
    EXPECT(got(ES_TUPLE(gone, ES_ANY, es_am_process, p, r)) && got_exit(p, r));
}

SHORT_STORY(both_sides_count_links_and_monitors_up_and_down)
{
    es_pid self = es_self(), p = es_spawn(waits), q = es_spawn(exits_when_told);
    es_ref removed = es_monitor(p);
    es_monitor(p);
    es_monitor(q);
    es_link(p);
    es_link(q);
    es_alias(ES_ALIAS_REPLY);
    let_all_run();
    EXPECT(info_of(self).links == 2 && info_of(self).monitors == 3 && info_of(self).monitored_by == 0);
    EXPECT(info_of(p).links == 1 && info_of(p).monitors == 0 && info_of(p).monitored_by == 2);
    es_demonitor(removed, 0);
    es_unlink(p);
    tell_to_exit(q, es_am_normal);
    let_all_run();
    EXPECT(info_of(self).links == 0 && info_of(self).monitors == 1);
    EXPECT(info_of(p).links == 0 && info_of(p).monitored_by == 1);
}

static void kills_itself(void)
{
    es_trap_exit(true);
    es_send_exit(es_self(), es_am_kill);
    EXPECT(!"it came back");
}

SHORT_STORY(a_process_that_kills_itself_ends_at_once)
{
    EXPECT_END("killed", kills_itself);
}

SHORT_STORY(of_two_exit_signals_the_first_gives_the_reason)
{
    es_ref ref;
    es_pid p = es_spawn_monitor(&ref, waits);
    es_send_exit(p, ES_LIST(first));
    es_send_exit(p, second);
    EXPECT_DOWN(ref, "[first]");
}

static void exits_short_of_memory(const uint64_t *fails_at)
{
    EXPECT(got(go));
    esi_fail_after(*fails_at);
    es_exit(ES_TUPLE(r, 1));
}

SHORT_STORY(without_memory_for_a_reason_links_and_monitors_get_system_limit)
{
    static uint64_t fails_at;
    es_trap_exit(true);
    for (fails_at = 1; fails_at < 5; fails_at++) {
        es_pid p = es_spawn_link(exits_short_of_memory, &fails_at);
        es_monitor(p);
        es_monitor(p);
        es_send(p, go);
        let_all_run();
        bool has_failed = esi_fail_stop();
        int without_reason = 0;
        for (int i = 0; i < 3; i++) {
            es_term message = take_next(), reason = es_tuple_get(message, es_tuple_size(message) - 1);
            without_reason += es_is(reason, es_am_system_limit);
            EXPECT(es_is(reason, es_am_system_limit) || es_match(reason, ES_TUPLE(r, 1)));
        }
        EXPECT(has_failed || without_reason == 0);
    }
}

/* ---- names and groups ---- */

SHORT_STORY(a_list_of_names_is_cut_at_its_room_and_counts_all)
{
    const es_atom names[] = {n1, n2, n3};
    for (int i = 0; i < 3; i++)
        EXPECT(es_register(names[i], es_spawn(waits)) == ES_OK);
    for (int max = 0; max <= 3; max++) {
        es_atom listed[4] = {{0}};
        EXPECT(es_registered(listed, max) == 3 && listed[max].w == 0);
        for (int i = 0; i < max; i++)
            EXPECT(!es_pid_is_none(es_whereis(listed[i])));
    }
}

static void names_itself_after_many_atoms(void)
{
    for (int i = 0; i < 2100; i++) {
        char text[16];
        es_atom name = {0}, listed = {0};
        EXPECT(es_atom_make(text, (size_t)snprintf(text, sizeof text, "name%d", i), &name) == ES_OK);
        EXPECT(es_register(name, es_self()) == ES_OK && es_pid_equal(es_whereis(name), es_self()));
        if (name.w >> 3 & 1023 && (name.w >> 3 & 1023) != 1023)
            listed = name;
        else /* at the ends of the parts of the table */
            EXPECT(es_registered(&listed, 1) == 1);
        EXPECT(es_atom_equal(listed, name) && es_unregister(name) == ES_OK);
    }
}

CASE(each_of_many_atoms_can_be_a_name, 1, "")
{
    play_simulated(names_itself_after_many_atoms, 1);
}

SHORT_STORY(a_process_that_lost_its_name_shows_none_and_takes_none_along)
{
    es_pid p = es_spawn_opt(ES_WITH(.name = "n1"), exits_when_told);
    EXPECT(es_unregister(n1) == ES_OK && info_of(p).name.w == 0);
    EXPECT(es_register(n1, es_self()) == ES_OK);
    tell_to_exit(p, r);
    wait_for_end(p);
    EXPECT(es_pid_equal(es_whereis(n1), es_self()));
}

SHORT_STORY(a_spawn_under_a_taken_name_leaves_no_link_monitor_or_process)
{
    es_ref ref;
    es_trap_exit(true);
    EXPECT(es_register(n1, es_self()) == ES_OK);
    EXPECT(es_pid_is_none(es_spawn_opt(ES_WITH(.name = "n1", .link = true, .monitor = &ref), waits)));
    EXPECT_IN(es_last_detail(), "the name is taken");
    EXPECT(info_of(es_self()).links == 0 && info_of(es_self()).monitors == 0);
    EXPECT(es_processes(NULL, 0) == 1 && es_pid_equal(es_whereis(n1), es_self()) && is_quiet());
}

/* ---- timers ---- */

/* The clock is read before and after, so the bounds hold however long a call takes. */
STORY(the_time_that_is_left_is_rounded_up, "")
{
    int64_t before_ns = es_now_ns(), at_ms = before_ns / 1000000 + 3600000;
    es_ref timer = es_send_at(at_ms, es_self(), first);
    int64_t left_ms[2] = {es_read_timer(timer)};
    left_ms[1] = es_cancel_timer(timer);
    int64_t after_ns = es_now_ns();
    for (int i = 0; i < 2; i++)
        EXPECT(left_ms[i] >= at_ms - after_ns / 1000000 && left_ms[i] <= at_ms - before_ns / 1000000);
}

SHORT_STORY(a_timer_at_a_time_of_the_clock_fires_then)
{
    es_sleep(5000);
    int64_t at_ms = es_now_ns() / 1000000 + 100;
    es_ref timer = es_start_timer_at(at_ms + 100, es_self(), second);
    es_send_at(at_ms, es_self(), first);
    EXPECT_NEXT(first);
    EXPECT(es_now_ns() / 1000000 >= at_ms && es_now_ns() / 1000000 <= at_ms + 1);
    EXPECT_NEXT(ES_TUPLE(es_am_timeout, timer, second));
    EXPECT(es_now_ns() / 1000000 >= at_ms + 100 && es_now_ns() / 1000000 <= at_ms + 101);
}

SHORT_STORY(a_timer_that_is_due_has_no_time_left)
{
    es_sleep(50);
    es_ref timer = es_send_at(0, es_self(), first);
    int64_t left_ms = es_cancel_timer(timer);
    EXPECT(left_ms == 0 || (left_ms == ES_ENOTFOUND && got(first)));
    EXPECT(is_quiet());
}

SHORT_STORY(the_reference_in_the_message_of_a_timer_is_the_one_that_was_returned)
{
    es_ref older = es_start_timer(1000, es_self(), first), said = {0};
    es_ref timer = es_start_timer(1, es_self(), second);
    EXPECT(got(ES_TUPLE(es_am_timeout, &said, second)) && es_ref_equal(said, timer));
    es_ref newer = es_start_timer(1000, es_self(), first);
    EXPECT(es_cancel_timer(timer) == ES_ENOTFOUND && es_read_timer(newer) > 0 && es_read_timer(older) > 0);
}

SHORT_STORY(a_timer_to_a_name_outlives_the_process_that_had_the_name)
{
    es_pid p = es_spawn_opt(ES_WITH(.name = "n1"), waits);
    es_send_after(100, n1, first);
    es_send_exit(p, r);
    wait_for_end(p);
    EXPECT(es_register(n1, es_self()) == ES_OK && got(first));
}

SHORT_STORY(the_end_of_a_receiver_leaves_the_timers_of_others)
{
    es_pid p = es_spawn(waits);
    es_ref its = es_send_after(100, p, first), own = es_send_after(100, es_self(), second);
    es_send_exit(p, r);
    wait_for_end(p);
    EXPECT(es_read_timer(its) == ES_ENOTFOUND && es_read_timer(own) > 0 && got(second));
}

SHORT_STORY(references_differ_also_after_many)
{
    es_ref refs[600];
    for (int i = 0; i < 600; i++) {
        refs[i] = es_make_ref();
        es_is_alive(i % 200 ? es_self() : es_spawn(waits)); /* its question takes a number, too */
        for (int back = 1; back <= i; back *= 2)
            EXPECT(!es_ref_equal(refs[i], refs[i - back]));
    }
}

int main(void)
{
    setenv("ES_REPORTS", "0", 1); /* the places in reports take long to find */
    be_quiet();
    return run_all_tests(NULL, NULL);
}
