/* supervisor_answer.c - what a supervisor tells: its answers to requests, and its decisions in the log. */
#include <engset/binary.h>
#include "supervisor.h"
#include "outcome.h"
#include "supervise/proxied.h"

ES_ATOMS(get_childspec, inner, the_sup);

/* ---- answers ---- */

static bool has_counts(es_pid sup, int64_t specs, int64_t active, int64_t supervisors, int64_t workers)
{
    es_child_counts n = {0};
    let_all_come_to_rest();
    return es_count_children(sup, &n) == ES_OK && n.specs == specs && n.active == active &&
           n.supervisors == supervisors && n.workers == workers;
}

ES_SUPERVISOR(mixed_sup, .auto_shutdown = ES_SHUTDOWN_ON_ANY,
              ES_CHILDREN(CHILD(a, .restart = ES_TEMPORARY, .shutdown_ms = 70, .significant = true),
                          {.id = "inner", ES_START(empty_sup), .type = ES_CHILD_SUPERVISOR},
                          {.id = "b", .start = starts_with_info, .args = "b"}));

SIMULATED_STORY(the_counts_and_the_list_follow_each_request, "")
{
    es_term list = es_none();
    begin();
    es_pid sup = up_with(&mixed_sup);
    EXPECT(has_counts(sup, 3, 3, 1, 2));
    EXPECT(es_terminate_child(sup, inner) == ES_OK && has_counts(sup, 3, 2, 1, 2));
    EXPECT(es_terminate_child(sup, a) == ES_OK && es_terminate_child(sup, b) == ES_OK &&
           has_counts(sup, 2, 0, 1, 1));
    EXPECT(es_which_children(sup, &list) == ES_OK);
    EXPECT(reads(list, "[{b,undefined,worker,[undefined]},{inner,undefined,supervisor,[empty_sup]}]"));
    EXPECT(es_delete_child(sup, inner) == ES_OK && has_counts(sup, 1, 0, 0, 1));
    EXPECT(es_delete_child(sup, inner) == ES_ENOTFOUND && es_terminate_child(sup, 7) == ES_ENOTFOUND);
}

SIMULATED_STORY(the_spec_of_a_child_shows_each_field_with_its_default, "")
{
    begin();
    es_pid sup = up_with(&mixed_sup);
    EXPECT(reads(es_call(sup, ES_TUPLE(get_childspec, a), 100),
                 "{ok,#{id => a,modules => [worker_server],restart => temporary,shutdown => 70,significant "
                 "=> true,start => {worker_server,start_link,[a]},type => worker}}"));
    EXPECT(reads(es_call(sup, ES_TUPLE(get_childspec, inner), 100),
                 "{ok,#{id => inner,modules => [empty_sup],restart => permanent,shutdown => "
                 "infinity,significant => false,start => {empty_sup,start_link,[[]]},type => supervisor}}"));
}

ES_SUPERVISOR(transient_many_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE,
              ES_CHILDREN({ES_START(worker_server), .restart = ES_TRANSIENT, .shutdown_ms = ES_BRUTAL_KILL}));

SIMULATED_STORY(one_of_many_that_does_not_start_or_ends_normally_leaves_no_entry, "")
{
    es_pid pid = es_self();
    es_term why = es_none();
    begin();
    es_pid sup = up_with(&transient_many_sup);
    EXPECT(es_start_child(sup, fails, &pid, &why) == ES_ECLOSED && es_is(why, r) && es_pid_is_none(pid));
    EXPECT(es_start_child(sup, ignore, &pid, &why) == ES_EIGNORE && es_is_none(why) &&
           has_counts(sup, 1, 0, 0, 0));
    EXPECT(es_start_child(sup, a, &pid, NULL) == ES_OK && es_start_child(sup, b, NULL, NULL) == ES_OK &&
           has_counts(sup, 1, 2, 0, 2));
    EXPECT(es_restart_child(sup, pid) == ES_EINVAL && es_delete_child(sup, pid) == ES_EINVAL);
    EXPECT(es_match(es_call(sup, ES_TUPLE(get_childspec, pid), 100),
                    ES_TUPLE(es_am_ok, ES_MAP(es_am_id, es_am_undefined))));
    es_cast(pid, ES_TUPLE(leave, es_am_normal));
    EXPECT(has_counts(sup, 1, 1, 0, 1));
}

SIMULATED_STORY(a_brutal_kill_asks_none_of_many_children, "")
{
    es_pid pid = ES_NO_PID;
    begin();
    es_pid sup = up_with(&transient_many_sup);
    EXPECT(es_start_child(sup, a, &pid, NULL) == ES_OK);
    es_ref ref = es_monitor(pid);
    EXPECT(es_stop_process(sup, r, 100) == ES_OK && got_down(ref, pid, es_am_killed));
}

static es_err gives_its_argument(es_term args, es_started *out)
{
    int64_t error = 0;
    (void)out;
    es_match(args, &error);
    return (es_err)error;
}

ES_SUPERVISOR(erring_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, ES_CHILDREN({.start = gives_its_argument}));

SIMULATED_STORY(the_error_of_a_start_function_is_that_of_the_request, "")
{
    static const es_err errors[][2] = {{ES_ENOMEM, ES_ENOMEM},
                                       {ES_ELIMIT, ES_ELIMIT},
                                       {ES_EIGNORE, ES_EIGNORE},
                                       {ES_OK, ES_ECLOSED},
                                       {ES_EPROTO, ES_ECLOSED}};
    es_pid sup = up_with(&erring_sup);
    for (int i = 0; i < 5; i++)
        EXPECT(es_start_child(sup, (int)errors[i][0], NULL, NULL) == errors[i][1]);
    EXPECT(detail_has(es_strerror(ES_EPROTO)) && has_counts(sup, 1, 0, 0, 0));
}

static es_answer answers_anything(worker *self, es_term request, es_from from)
{
    (void)self, (void)from;
    return es_reply(request);
}

ES_SERVER(echo_server, worker, .call = answers_anything);

SIMULATED_STORY(a_request_to_the_wrong_process_is_an_error, "")
{
    es_child_counts n;
    es_term out = es_none();
    es_pid sup = up_with(&empty_sup);
    EXPECT(es_count_children(es_start(&echo_server, none), &n) == ES_EPROTO);
    EXPECT(es_count_children(dead_pid(), &n) == ES_ECLOSED && es_terminate_child(the_sup, a) == ES_ECLOSED);
    EXPECT(es_start_child(sup, a, NULL, NULL) == ES_ECLOSED && es_sys_replace_state(sup, none) == ES_EINVAL);
    EXPECT(es_try_call(sup, more, 100, &out) == ES_ECLOSED && reads(out, "{undef,more}") && es_is_alive(sup));
}

static es_answer asks_in_init(worker *self, es_term args)
{
    es_child_counts n;
    (void)self, (void)args;
    EXPECT(es_count_children(the_sup, &n) == ES_EDEADLK);
    EXPECT(es_count_children(inner, &n) == ES_OK);
    return es_ok();
}

static es_answer asks_later(worker *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(children_of(es_whereis(the_sup)));
}

ES_SERVER(asking_server, worker, .init = asks_in_init, .call = asks_later);
ES_SUPERVISOR(asked_sup, ES_CHILDREN({.id = "inner", ES_START(empty_sup, .name = "inner")},
                                     {.id = "a", ES_START(asking_server)}));

SIMULATED_STORY(a_child_may_ask_any_supervisor_but_the_one_that_waits_for_it, "")
{
    es_pid sup = es_start_opt(ES_WITH(.name = "the_sup"), &asked_sup, none);
    EXPECT(es_match(es_call(pid_of(sup, a), more, 100), 2));
}

static es_answer wants_more_partitions(es_supervisor_spec *spec, es_term args)
{
    EXPECT(es_is(args, none));
    spec->partitions = 9;
    return es_ok();
}

ES_SUPERVISOR(parted_sup, .strategy = ES_SIMPLE_ONE_FOR_ONE, .partitions = 3, .init = wants_more_partitions,
              ES_CHILDREN(CHILD(a)));

LOGGED_STORY(keys_of_each_kind_reach_all_partitions_whose_number_init_cannot_change)
{
    unsigned reached[4] = {0};
    EXPECT(has_counts(up_with(&parted_sup), 3, 3, 3, 0));
    for (int i = 0; i < 40; i++) {
        const char text[] = {'k', (char)('0' + i), '\0'};
        es_atom atom = none;
        EXPECT(es_atom_make(text, 2, &atom) == ES_OK);
        const es_pid found[] = {es_partition(&parted_sup, -i), es_partition(&parted_sup, (const char *)text),
                                es_partition(&parted_sup, atom), es_partition(&parted_sup, es_spawn(waits))};
        for (int kind = 0; kind < 4; kind++)
            for (int number = 0; number < 3; number++)
                reached[kind] |= (unsigned)es_pid_equal(found[kind], es_partition(&parted_sup, number))
                                 << number;
        EXPECT(!es_pid_is_none(found[0]));
        EXPECT(es_pid_equal(found[1], es_partition(&parted_sup, ES_BINARY("k", ES_UINT(8, text[1])))));
    }
    EXPECT(reached[0] == 7 && reached[1] == 7 && reached[2] == 7 && reached[3] == 7);
}

/* ---- the log ---- */

static void kill_child(es_pid sup, es_atom id)
{
    es_send_exit(pid_of(sup, id), es_am_kill);
    let_all_come_to_rest();
}

ES_SUPERVISOR(all_sup, .strategy = ES_ONE_FOR_ALL, .intensity = 2, .period_s = 7, THREE);
ES_SUPERVISOR(rest_sup, .strategy = ES_REST_FOR_ONE, THREE);

LOGGED_STORY(the_log_counts_the_restarts_and_says_who_is_restarted_too)
{
    begin();
    es_pid sup = up_with(&all_sup);
    EXPECT(is_logged("supervisor all_sup: child c started as <0."));
    for (int i = 0; i < 3; i++)
        kill_child(sup, b);
    EXPECT(is_logged(
        "all_sup: child b ended: killed; is being restarted with all others (1 of 2 restarts within 7 s)"));
    EXPECT(is_logged("(2 of 2 restarts within 7 s)"));
    EXPECT(is_logged("killed; given up: it would be more than 2 restarts within 7 s; the supervisor exits"));
    kill_child(up_with(&rest_sup), a);
    EXPECT(is_logged("is being restarted with those started after it (1 of 1 restart within 5 s)"));
    EXPECT(times_logged("did not end as it was asked") == 0);
}

ES_SUPERVISOR(varied_sup, .intensity = 9,
              ES_CHILDREN(CHILD(a, .backoff = {.first_ms = 100, .max_ms = 400}),
                          CHILD(b, .restart = ES_TRANSIENT), CHILD(c, .restart = ES_TEMPORARY)));

LOGGED_STORY(the_log_tells_a_delay_and_why_a_child_is_not_restarted)
{
    begin();
    es_pid sup = up_with(&varied_sup);
    for (int i = 0; i < 2; i++) {
        kill_child(sup, a);
        es_sleep(1000);
    }
    EXPECT(is_logged("is restarted in 100 ms (attempt 1 in a row)") &&
           is_logged("is restarted in 200 ms (attempt 2 in a row)"));
    es_cast(pid_of(sup, b), ES_TUPLE(leave, es_am_normal));
    kill_child(sup, c);
    EXPECT(is_logged("child c ended: killed; is not restarted, as it is temporary") &&
           times_logged("child b ended") == 0);
}

#define BACKOFF .backoff = {.first_ms = 100, .max_ms = 10000}
ES_SUPERVISOR(hasty_sup,
              ES_CHILDREN(CHILD(a, BACKOFF), CHILD(b, BACKOFF), CHILD(c, BACKOFF, .restart = ES_TEMPORARY)));
ES_SUPERVISOR(patient_sup, .intensity = 5, ES_CHILDREN(CHILD(a, BACKOFF)));

LOGGED_STORY(a_supervisor_warns_at_its_start_if_a_backoff_does_not_fit_its_intensity)
{
    begin();
    up_with(&patient_sup);
    up_with(&hasty_sup);
    EXPECT(is_logged(
        "hasty_sup: the .backoff of child a does not fit the intensity: in an outage the supervisor "
        "gives up after 1 restart within 5 s. Set .intensity to at least 5"));
    EXPECT(times_logged("does not fit") == 2);
}

LOGGED_STORY(the_log_announces_no_restart_that_the_intensity_forbids)
{
    begin();
    es_pid sup = up_with(&hasty_sup);
    kill_child(sup, a);
    es_sleep(1000);
    kill_child(sup, a);
    EXPECT(is_logged("given up in 200 ms: it would be more than 1 restart within 5 s"));
    wait_for_end(sup);
    EXPECT(times_logged("is restarted") == 1);
}

LOGGED_STORY(the_log_announces_no_restart_that_a_waiting_sibling_may_prevent)
{
    begin();
    es_pid sup = up_with(&hasty_sup);
    kill_child(sup, a);
    kill_child(sup, b);
    EXPECT(is_logged("child b ended: killed; waits 100 ms; the supervisor may give up, as 2 children wait"));
    wait_for_end(sup);
    EXPECT(times_logged("is restarted") == 1);
}

LOGGED_STORY(the_log_tells_each_start_that_fails)
{
    begin();
    atomic_store(&fails_to_come[1], 1);
    EXPECT(refused_with(&all_sup, ES_ANY) && is_logged("all_sup: child b could not be started: r"));
    es_pid sup = up_with(&all_sup);
    atomic_store(&fails_to_come[1], 9);
    kill_child(sup, b);
    EXPECT(times_logged("child b could not be restarted: r") == 2);
    EXPECT(is_logged("child b has been restarted too often; the supervisor gives up"));
}

ES_SUPERVISOR(stopping_sup, ES_CHILDREN(CHILD(a), CHILD(b, .shutdown_ms = ES_BRUTAL_KILL),
                                        {.id = "c", .start = start_stubborn, .shutdown_ms = 10}));

LOGGED_STORY(the_log_names_only_the_child_that_did_not_end_as_it_was_asked)
{
    begin();
    es_pid sup = up_with(&stopping_sup);
    es_send(sup, ES_TUPLE(more, 1));
    EXPECT(is_logged("supervisor stopping_sup got a message that is no request: {more,1}"));
    EXPECT(es_stop_process(sup, es_am_normal, 100) == ES_OK);
    EXPECT(is_logged("child c ended: killed; it did not end as it was asked to") &&
           times_logged("did not end") == 1);
}

static es_err starts_in_30_ms(es_term args, es_started *out)
{
    es_sleep(30);
    return starts_with_info(args, out);
}

ES_SUPERVISOR(slow_sup, .intensity = 3, ES_CHILDREN({.id = "a", .start = starts_in_30_ms, .args = "a"}));

LOGGED_STORY(a_crash_report_tells_how_long_the_restart_took)
{
    begin();
    es_cast(pid_of(up_with(&slow_sup), a), crash);
    es_sleep(100);
    EXPECT(is_logged("slow_sup: restarted after 30 ms (1 of 3 restarts within 5 s)") &&
           times_logged("child a ended") == 0);
}

/* ---- a start that is cut short ---- */

static void is_never_ready(es_term args)
{
    (void)args;
    es_trap_exit(true);
    EXPECT(got_exit(ES_ANY, es_am_shutdown));
    es_sleep(30);
    tell(down, a);
}

static es_err waits_for_one_that_is_never_ready(es_term args, es_started *out)
{
    es_err error = es_start_function(ES_WITH(.link = true), is_never_ready, args, &out->info);
    EXPECT(error == ES_ECLOSED && es_is(out->info, es_am_shutdown));
    return error;
}

static void adds_one_that_is_never_ready(es_term sup)
{
    const es_child_spec spec = {.id = "a", .start = waits_for_one_that_is_never_ready};
    EXPECT(es_add_child(sup, &spec, NULL, NULL) == ES_ECLOSED);
}

SIMULATED_STORY(a_function_that_is_not_ready_ends_in_order_with_its_supervisor, "")
{
    begin();
    es_pid sup = up_with(&empty_sup);
    es_spawn(adds_one_that_is_never_ready, sup);
    let_all_come_to_rest();
    es_send_exit(sup, r);
    EXPECT(took_ms(EXPECT(got_exit(sup, r))) == 30 && next_is(down, a));
}

/* ---- a child behind a proxy ---- */

ES_SUPERVISOR(served_sup, ES_CHILDREN(CHILD(a, .name = "inner"), CHILD(b)));

SIMULATED_STORY(a_child_behind_a_proxy_has_its_name_again_only_if_it_runs, "")
{
    struct esi_proxied child;
    es_pid pid = ES_NO_PID;
    begin();
    es_pid sup = up_with(&served_sup);
    EXPECT(esi_proxied_begin(pid_of(sup, b), &child) == ES_EINVAL &&
           esi_proxied_begin(sup, &child) == ES_EINVAL);
    EXPECT(esi_proxied_begin(pid_of(sup, a), &child) == ES_OK);
    kill_child(sup, a);
    EXPECT(es_pid_is_none(es_whereis(inner)) && es_register(inner, es_spawn(waits)) == ES_OK);
    EXPECT(esi_proxied_pid(child, &pid) == ES_OK && es_pid_equal(pid, pid_of(sup, a)));
    EXPECT(es_terminate_child(sup, a) == ES_OK && esi_proxied_pid(child, &pid) == ES_EBUSY);
    EXPECT(es_pid_is_none(esi_proxied_end(child, ES_NO_PID, false)) && es_pid_is_none(es_whereis(inner)));
    EXPECT(es_restart_child(sup, a) == ES_OK && es_pid_equal(es_whereis(inner), pid_of(sup, a)));
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
