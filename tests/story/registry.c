/* registry.c - proves engset/registry.h: names, groups, and the start of a behaviour under a name. */
#include <engset.h>
#include "accumulation.h"
#include "registry_story.h"

ES_ATOMS(rooms, topics, who, in_init, result, refuse, crash, at_once, joined, news);

#define LOBBY ES_VIA(rooms, "lobby")

static _Atomic(int) inits;

typedef struct {
    int unused;
} room;

/* With a pid as argument, init waits for that process's command. */
static es_answer room_init(room *self, es_term args)
{
    es_pid test;
    es_atom command = go;
    (void)self;
    inits++;
    if (es_get_pid(args, &test)) {
        EXPECT(es_pid_equal(es_registry_whereis(rooms, "lobby"), es_self()));
        es_send(test, ES_TUPLE(in_init, es_self()));
        EXPECT(got(&command));
    } else {
        EXPECT(es_is(args, at_once));
    }
    if (es_atom_equal(command, crash))
        es_exit(crash);
    return es_atom_equal(command, refuse) ? es_stop(refuse) : es_ok();
}

static es_answer room_call(room *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(es_self());
}

static es_answer room_info(room *self, es_term sender)
{
    (void)self;
    es_send(sender, news);
    return es_noreply();
}

ES_SERVER(room_server, room, .init = room_init, .call = room_call, .cast = room_info, .info = room_info);
ES_SUPERVISOR(dynamic, .strategy = ES_SIMPLE_ONE_FOR_ONE, .intensity = 100000,
              ES_CHILDREN({ES_START(room_server)}));
ES_SUPERVISOR(
    fixed,
    ES_CHILDREN({.id = "lobby", ES_START(room_server), .args = "at_once", .via = "{rooms, <<\"lobby\">>}"}));

static int64_t children_of(es_pid supervisor)
{
    es_child_counts counts = {0};
    EXPECT(es_count_children(supervisor, &counts) == ES_OK);
    return counts.workers;
}

/* ---- names ---- */

REGISTRY_STORY(any_term_is_a_name, play)
{
    static const char long_text[5000] = "x";
    es_term deep = es_nil(), key, listed;
    for (int i = 0; i < 100; i++)
        deep = es_keep(ES_TUPLE(deep, i));
    const es_term keys = es_lend(ES_LIST(1, 1.0, "1", who, es_self(), es_make_ref(), ES_MAP(2, 3, 1, 4), deep,
                                         es_bytes(long_text, sizeof long_text)));
    for (es_term rest = keys; es_get_cons(rest, &key, &rest);)
        EXPECT(es_registry_register(rooms, key) == ES_OK);
    EXPECT(es_registry_keys(topics, es_self(), &listed) == ES_OK && es_list_length(listed) == 0);
    EXPECT(es_registry_keys(rooms, es_self(), &listed) == ES_OK && es_equal(listed, keys));
    while (es_get_cons(listed, &key, &listed)) {
        EXPECT(es_pid_equal(es_registry_whereis(rooms, key), es_self()));
        EXPECT(es_pid_is_none(es_registry_whereis(topics, key)) && es_last_error() == ES_ENAME);
        EXPECT(es_registry_register(rooms, key) == ES_ETAKEN);
        EXPECT(es_registry_leave(rooms, key) == ES_ENOTFOUND);
        EXPECT(es_registry_unregister(rooms, key) == ES_OK);
        EXPECT(es_pid_is_none(es_registry_whereis(rooms, key)));
    }
}

REGISTRY_STORY(a_wrong_argument_is_refused, play)
{
    es_pid pid;
    EXPECT(es_registry_register(rooms, ES_TUPLE(1, ES_ANY)) == ES_EINVAL);
    EXPECT(es_registry_join(rooms, 1, &pid) == ES_EINVAL);
    EXPECT_INT(es_registry_unregister(rooms, ES_ANY), ES_EINVAL);
    EXPECT_INT(es_registry_leave(rooms, ES_ANY), ES_EINVAL);
    EXPECT_INT(es_registry_members(rooms, ES_ANY, &(es_term){0}), ES_EINVAL);
    EXPECT_INT(es_registry_member_count(rooms, ES_ANY), ES_EINVAL);
    EXPECT(es_pid_is_none(es_registry_whereis(rooms, ES_ANY)));
    EXPECT_INT(es_last_error(), ES_EINVAL);
    EXPECT_INT(es_registry_join(rooms, 1, 0), ES_OK);
    EXPECT_INT(es_registry_send(rooms, ES_ANY, news), ES_EINVAL);
    EXPECT_INT(es_registry_send(rooms, 1, ES_TUPLE(ES_ANY)), ES_EINVAL);
    EXPECT_INT(es_registry_send(rooms, "no group", ES_ANY), ES_EINVAL);
    EXPECT_INT(es_find_or_start(ES_VIA(rooms, ES_ANY), NULL, &room_server, at_once, &pid, NULL), ES_EINVAL);
    EXPECT(es_find_or_start(es_lend(who), NULL, &room_server, at_once, &pid, NULL) == ES_EINVAL);
    EXPECT(es_find_or_start_child(es_start(&fixed, 0), ES_VIA(rooms, 1), at_once, &pid, NULL) == ES_EINVAL);
    EXPECT(es_check_children(&(es_supervisor_spec){
               ES_CHILDREN({.id = "a", ES_START(room_server), .via = "rooms"})}) == ES_EINVAL);
    EXPECT(strstr(es_last_detail(), "{Registry, Key}"));
}

CASE(a_thread_outside_the_runtime_may_only_read, 1, "")
{
    es_term members;
    assert_int_equal(es_registry_register(rooms, 1), ES_ENOPROC);
    assert_int_equal(es_registry_join(rooms, 1, 2), ES_ENOPROC);
    assert_int_equal(es_registry_unregister(rooms, 1), ES_ENOPROC);
    assert_int_equal(es_registry_leave(rooms, 1), ES_ENOPROC);
    assert_int_equal(es_find_or_start(LOBBY, NULL, &room_server, 0, &(es_pid){0}, NULL), ES_ENOPROC);
    assert_int_equal(es_find_or_start_child(who, LOBBY, 0, NULL, NULL), ES_ENOPROC);
    assert_int_equal(es_registry_key_count(rooms), 0);
    assert_int_equal(es_registry_member_count(rooms, 1), 0);
    assert_int_equal(es_registry_all_keys(rooms, &members), ES_OK);
    assert_int_equal(es_registry_keys(rooms, ES_NO_PID, &members), ES_OK);
    assert_int_equal(es_registry_members(rooms, 1, &members), ES_OK);
    assert_int_equal(es_registry_send(rooms, 1, news), 0);
    assert_true(es_pid_is_none(es_registry_whereis(rooms, 1)));
}

REGISTRY_STORY(a_behaviour_is_started_and_called_by_its_name, play)
{
    es_pid pid, second;
    es_term answer;
    EXPECT(es_start_via(LOBBY, NULL, &room_server, at_once, &pid, NULL) == ES_OK);
    EXPECT(es_start_via(LOBBY, ES_WITH(.link = true), &room_server, at_once, &second, &answer) == ES_ETAKEN);
    EXPECT(es_match(answer, ES_TUPLE(es_am_already_started, pid)));
    EXPECT(es_registry_unregister(rooms, "lobby") == ES_ENOTFOUND);
    es_ask(LOBBY, who, ES_INFINITY, pid);
    EXPECT(es_cast(LOBBY, es_self()) == ES_OK && got(news));
    EXPECT(es_send(LOBBY, es_self()) == ES_OK && got(news));
    EXPECT(es_send_wait(LOBBY, es_self(), 0) == ES_OK && got(news));
    EXPECT(es_wait_response(es_send_request(LOBBY, who), ES_INFINITY, &answer) == ES_OK);
    EXPECT(es_sys_get_status(LOBBY, &answer) == ES_OK);
    EXPECT(es_stop_process(LOBBY, es_am_normal, ES_INFINITY) == ES_OK);

    EXPECT(es_try_call(LOBBY, who, ES_INFINITY, &answer) == ES_ECLOSED && es_is(answer, es_am_noproc));
    EXPECT(es_wait_response(es_send_request(LOBBY, who), ES_INFINITY, &answer) == ES_ECLOSED);
    EXPECT(es_send(LOBBY, who) == ES_ENAME && es_cast(LOBBY, who) == ES_OK);
    EXPECT(es_start_via(LOBBY, NULL, &dynamic, 0, &pid, NULL) == ES_OK);
    EXPECT(es_find_or_start_child(LOBBY, LOBBY, at_once, &second, NULL) == ES_OK &&
           es_pid_equal(second, pid));
    EXPECT(es_start_child(LOBBY, at_once, &second, NULL) == ES_OK);
}

static es_err start_by_function(es_term args, es_started *out)
{
    (void)args, (void)out;
    return ES_EIGNORE;
}

ES_SUPERVISOR(by_function, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({.id = "a", .start = start_by_function}));

REGISTRY_STORY(a_supervisor_with_a_start_function_is_refused_if_it_must_be_asked, play)
{
    const es_pid supervisor = es_start(&by_function, 0);
    EXPECT_INT(es_find_or_start_child(supervisor, LOBBY, 0, NULL, NULL), ES_EINVAL);
    EXPECT_INT(es_registry_register(rooms, "lobby"), ES_OK);
    EXPECT_INT(es_find_or_start_child(supervisor, LOBBY, 0, NULL, NULL), ES_OK);
}

static es_answer namesake_init(room *self, es_term args)
{
    (void)self, (void)args;
    return es_registry_register(rooms, "lobby") == ES_OK ? es_ok() : es_stop(refuse);
}

ES_SERVER(namesake, room, .init = namesake_init);
ES_SUPERVISOR(isolating, ES_CHILDREN({.id = "a", ES_START(namesake), .isolated = true}));

REGISTRY_STORY(an_isolated_child_has_registries_of_its_own, play_real)
{
    EXPECT_INT(es_registry_register(rooms, "lobby"), ES_OK);
    const es_pid supervisor = es_start(&isolating, 0);
    EXPECT_INT(children_of(supervisor), 1);
    EXPECT_INT(es_stop_process(supervisor, es_am_normal, ES_INFINITY), ES_OK);
}

static void expect_restart(es_pid supervisor)
{
    es_pid pid = es_registry_whereis(rooms, "lobby");
    EXPECT(!es_pid_is_none(pid));
    kill_and_wait(pid);
    while (es_is_alive(supervisor) && es_try_ask(LOBBY, who, ES_INFINITY, &pid) != ES_OK)
        es_sleep(1);
    EXPECT(children_of(supervisor) == 1);
    EXPECT(es_stop_process(supervisor, es_am_normal, ES_INFINITY) == ES_OK);
}

REGISTRY_STORY(a_restarted_child_has_its_name_again, play)
{
    expect_restart(es_start(&fixed, 0));
    es_pid supervisor = es_start(&dynamic, 0);
    EXPECT(es_find_or_start_child(supervisor, LOBBY, at_once, NULL, NULL) == ES_OK);
    expect_restart(supervisor);
}

/* ---- find or start ---- */

/* The supervisor under which the finders start; ES_NO_PID: they start linked processes. */
static es_pid under;

static void finds(es_term argument)
{
    es_pid test, pid = ES_NO_PID;
    es_term name, args;
    EXPECT(es_match(argument, ES_TUPLE(&test, &name, &args)));
    es_trap_exit(true);
    es_err error = es_pid_is_none(under)
                       ? es_find_or_start(name, ES_WITH(.link = true), &room_server, args, &pid, NULL)
                       : es_find_or_start_child(under, name, args, &pid, NULL);
    es_send(test, ES_TUPLE(result, es_self(), (int)error, pid));
}
#define spawn_finder(name, args) es_spawn(finds, ES_TUPLE(es_self(), name, args))

static void with_and_without_supervisor(void (*body)(void))
{
    under = ES_NO_PID;
    body();
    under = es_start(&dynamic, 0);
    body();
}

static void race(void)
{
    enum { FINDERS = 8 };
    for (long i = 0; i < rounds(10000); i++) {
        es_pid pid;
        inits = 0;
        for (int k = 0; k < FINDERS; k++)
            spawn_finder(ES_VIA(rooms, ES_TUPLE(under, i)), at_once);
        EXPECT(got(ES_TUPLE(result, ES_ANY, ES_OK, &pid)));
        for (int k = 1; k < FINDERS; k++)
            EXPECT(got(ES_TUPLE(result, ES_ANY, ES_OK, pid)));
        EXPECT(inits == 1);
    }
}

REGISTRY_STORY(of_many_finders_one_starts_the_process, play)
{
    with_and_without_supervisor(race);
    EXPECT(children_of(under) == rounds(10000));
}

/* The first finder's process is in its init, and the second finder waits for it. */
static es_pid begin_start(es_pid *first, es_pid *second)
{
    es_pid pid = ES_NO_PID;
    *first = spawn_finder(LOBBY, es_self());
    EXPECT(got(ES_TUPLE(in_init, &pid)));
    *second = spawn_finder(LOBBY, at_once);
    EXPECT(is_quiet());
    return pid;
}

/* Returns the process that `finder` has found, after it has ended that process. */
static es_pid found_by(es_pid finder)
{
    es_pid pid = ES_NO_PID;
    EXPECT(got(ES_TUPLE(result, finder, ES_OK, &pid)));
    es_ask(LOBBY, who, ES_INFINITY, pid);
    if (!es_pid_is_none(under))
        EXPECT(es_terminate_child(under, pid) == ES_OK);
    kill_and_wait(pid);
    return pid;
}

static void init_fails(void)
{
    for (int crashes = 0; crashes < 2; crashes++) {
        es_pid first, second, pid = begin_start(&first, &second);
        es_send(pid, crashes ? crash : refuse);
        EXPECT(got(ES_TUPLE(result, first, ES_ECLOSED, ES_ANY)));
        EXPECT(!es_pid_equal(found_by(second), pid));
    }
}

REGISTRY_STORY(after_an_init_that_fails_the_next_finder_starts, play)
{
    with_and_without_supervisor(init_fails);
}

/* A linked process ends with its starter, and a supervisor's child goes on. */
static void starter_is_killed(void)
{
    es_pid first, second, pid = begin_start(&first, &second);
    const bool survives = !es_pid_is_none(under);
    kill_and_wait(first);
    if (survives)
        es_send(pid, go);
    EXPECT(es_pid_equal(found_by(second), pid) == survives);
}

REGISTRY_STORY(a_killed_starter_leaves_no_finder_waiting, play)
{
    with_and_without_supervisor(starter_is_killed);
}

REGISTRY_STORY(the_wait_for_another_start_times_out_and_leaves_no_message, play)
{
    under = ES_NO_PID;
    es_pid first, second, late, pid = begin_start(&first, &second);
    EXPECT(es_find_or_start(LOBBY, ES_WITH(.start_timeout_ms = 1), &room_server, 0, &late, NULL) ==
           ES_ETIMEOUT);
    es_send(pid, go);
    EXPECT(got(ES_TUPLE(result, first, ES_OK, pid)) && es_pid_equal(found_by(second), pid) && is_quiet());
}

REGISTRY_STORY(a_child_whose_name_is_taken_before_its_restart_is_removed, play)
{
    es_pid supervisor = es_start(&dynamic, 0), pid;
    EXPECT(es_find_or_start_child(supervisor, LOBBY, at_once, &pid, NULL) == ES_OK);
    EXPECT(es_sys_suspend(supervisor) == ES_OK);
    kill_and_wait(pid);
    EXPECT(es_registry_register(rooms, "lobby") == ES_OK);
    EXPECT(es_sys_resume(supervisor) == ES_OK);
    while (children_of(supervisor) > 0)
        es_sleep(1);
}

REGISTRY_STORY(a_name_is_free_as_soon_as_its_process_is_seen_to_end, play)
{
    for (long i = 0; i < rounds(50000); i++) {
        es_pid pid = ES_NO_PID;
        EXPECT(es_start_via(LOBBY, NULL, &room_server, at_once, &pid, NULL) == ES_OK);
        kill_and_wait(pid);
    }
}

REGISTRY_STORY(a_process_that_is_found_is_neither_linked_nor_monitored, play)
{
    es_pid pid = ES_NO_PID;
    es_ref monitor;
    es_trap_exit(true);
    EXPECT_INT(es_find_or_start(LOBBY, NULL, &room_server, at_once, &pid, NULL), ES_OK);
    EXPECT_INT(es_find_or_start(LOBBY, ES_WITH(.link = true, .monitor = &monitor), &room_server, at_once,
                                &pid, NULL),
               ES_OK);
    kill_and_wait(pid);
    EXPECT(is_quiet());
}

/* ---- groups ---- */

static void member(es_term argument)
{
    const es_term test = es_tuple_get(argument, 0), number = es_tuple_get(argument, 1);
    EXPECT(es_registry_join(topics, "all", number) == ES_OK);
    es_send(test, joined);
    EXPECT(got(news));
    es_send(test, number);
}

REGISTRY_STORY(a_group_has_a_value_for_each_member_that_lives, play)
{
    es_term members;
    EXPECT(es_registry_join(topics, "all", "old") == ES_OK);
    es_pid pid = es_spawn(member, ES_TUPLE(es_self(), 7));
    EXPECT(got(joined));
    EXPECT(es_registry_join(topics, "all", "new") == ES_EEXIST);
    EXPECT(es_registry_members(topics, "all", &members) == ES_OK);
    EXPECT(es_match(members, ES_LIST(ES_TUPLE(es_self(), "new"), ES_TUPLE(pid, 7))));
    EXPECT(es_registry_send(topics, "all", news) == 2 && got(news) && got(7));
    wait_for_end(pid);
    EXPECT(es_registry_leave(topics, "all") == ES_OK);
    EXPECT(es_registry_send(topics, "all", news) == 0 && is_quiet());
}

REGISTRY_STORY(a_send_leaves_out_one_process_and_a_leave_keeps_the_mailbox, play)
{
    EXPECT_INT(es_registry_join(topics, "all", 0), ES_OK);
    const es_pid pid = es_spawn(member, ES_TUPLE(es_self(), 7));
    EXPECT(got(joined));
    EXPECT_INT(es_registry_send_except(topics, "all", pid, who), 1);
    EXPECT_INT(es_registry_send_except(topics, "all", es_self(), news), 1);
    EXPECT(got(7));
    EXPECT_INT(es_registry_leave(topics, "all"), ES_OK);
    EXPECT(got(who));
    EXPECT(is_quiet());
}

static void expect_keys(es_literal expected)
{
    es_term keys = es_nil();
    EXPECT_INT(es_registry_all_keys(topics, &keys), ES_OK);
    EXPECT_EQUAL(keys, expected);
    EXPECT_INT(es_registry_key_count(topics), (int64_t)es_list_length(keys));
    es_drop(keys);
}

static void uses_a_new_key_in_two_registries(void)
{
    static int key;
    key++;
    const es_atom first = key % 2 ? rooms : topics, second = key % 2 ? topics : rooms;
    EXPECT_INT(es_registry_register(rooms, key), ES_OK);
    EXPECT_INT(es_registry_register(topics, key), ES_OK);
    EXPECT_INT(es_registry_join(rooms, key, "value"), ES_OK);
    EXPECT_INT(es_registry_join(topics, key, "value"), ES_OK);
    EXPECT_INT(es_registry_unregister(first, key), ES_OK);
    EXPECT_INT(es_registry_leave(first, key), ES_OK);
    EXPECT_INT(es_registry_key_count(first), 0);
    EXPECT_EQUAL(es_registry_whereis(second, key), es_self());
    EXPECT_INT(es_registry_member_count(second, key), 1);
    EXPECT_INT(es_registry_unregister(second, key), ES_OK);
    EXPECT_INT(es_registry_leave(second, key), ES_OK);
}

REGISTRY_STORY(two_registries_are_independent_and_keep_nothing_of_a_removed_key, play_in_ten_worlds)
{
    EXPECT_NO_ACCUMULATION(es_self(), uses_a_new_key_in_two_registries, 16);
}

REGISTRY_STORY(the_keys_of_a_registry_and_the_members_of_a_group_are_counted, play)
{
    es_pid started;
    es_trap_exit(true);
    EXPECT_INT(es_registry_register(rooms, "elsewhere"), ES_OK);
    EXPECT_INT(es_registry_register(topics, "all"), ES_OK);
    EXPECT_INT(es_registry_member_count(topics, "all"), 0);
    EXPECT_INT(es_start_via(ES_VIA(topics, 1), NULL, &room_server, at_once, &started, NULL), ES_OK);
    const es_pid pid = es_spawn_link(member, ES_TUPLE(es_self(), 7));
    EXPECT(got(joined));
    EXPECT_INT(es_registry_join(topics, "all", 0), ES_OK);
    EXPECT_INT(es_registry_join(topics, "all", 1), ES_EEXIST);
    EXPECT_INT(es_registry_member_count(topics, "all"), 2);
    expect_keys(ES_LIST("all", 1, "all"));
    EXPECT_INT(es_registry_leave(topics, "all"), ES_OK);
    EXPECT_INT(es_registry_unregister(topics, "all"), ES_OK);
    expect_keys(ES_LIST(1, "all"));
    es_send_exit(pid, es_am_kill);
    EXPECT(got_exit(pid, es_am_killed));
    EXPECT_INT(es_registry_member_count(topics, "all"), 0);
    expect_keys(ES_LIST(1));
}

static void churns(void)
{
    for (es_term members;; es_drop(members)) {
        EXPECT(es_registry_join(topics, "all", ES_TUPLE(who, es_self())) == ES_OK);
        EXPECT(es_registry_send(topics, "all", news) >= 1);
        EXPECT(es_registry_members(topics, "all", &members) == ES_OK);
        EXPECT(es_registry_leave(topics, "all") == ES_OK);
        while (there_is(news)) {
        }
    }
}

REGISTRY_STORY(members_that_are_killed_at_any_time_leave_nothing, play_real)
{
    for (long i = 0; i < rounds(10000); i++) {
        es_pid first = es_spawn(churns), second = es_spawn(churns);
        es_sleep(1);
        kill_and_wait(first);
        kill_and_wait(second);
        EXPECT(es_registry_send(topics, "all", news) == 0);
    }
}

static es_answer joiner_init(room *self, es_term number)
{
    (void)self;
    return es_registry_join(topics, "all", number) == ES_OK ? es_ok() : es_stop(refuse);
}
ES_SERVER(joiner, room, .init = joiner_init, .info = room_info);

/* Quadratic work would not end within the test's time limit. */
REGISTRY_STORY(a_hundred_thousand_names_and_members_are_found, play_real)
{
    const int count = ESI_TSAN || ESI_ASAN ? 2000 : 100000;
    es_term members;
    es_pid pid;
    for (int i = 0; i < count; i++) {
        EXPECT(es_start_via(ES_VIA(rooms, i), NULL, &joiner, i, &pid, NULL) == ES_OK);
        EXPECT(es_registry_register(topics, i) == ES_OK);
    }
    EXPECT(es_registry_members(topics, "all", &members) == ES_OK);
    for (int i = 0; i < count; i++)
        EXPECT(es_match(members, ES_CONS(ES_TUPLE(es_registry_whereis(rooms, i), i), &members)));
    EXPECT(es_registry_send(topics, "all", es_self()) == count);
}

int main(void)
{
    setenv("ES_SPREAD", "1", 1); /* the races need two cores */
    return run_all_tests(NULL, NULL);
}
