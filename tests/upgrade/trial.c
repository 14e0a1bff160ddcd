/* tests/upgrade/trial.c - a version becomes known good, or the node goes back; with a proxy and without. */
#include "receipt.h"
#include "release.h"
#include "cluster/rpc/export.h"
#include "proc/call/call.h"
#include "proc/node/counters.h"

static void crash_a_till(void)
{
    es_pid pid = ES_NO_PID;
    EXPECT(es_start_child(tills, 0, &pid, NULL) == ES_OK && !ANSWERS(pid, ES_TUPLE(crash, crash), ES_ANY));
}

RELEASE_STORY(the_node_goes_back_at_the_fifth_crash_also_of_temporary_children, "REL-10")
{
    EXPECT(ANSWERS(till, ES_TUPLE(add, 3), 3) && UPGRADE("2") == ES_OK);
    for (int i = 0; i < 4; i++)
        crash_a_till();
    EXPECT(DO(STATUS) == ES_OK && PRINTS("4 crashes") && RUNS("2"));
    crash_a_till();
    EXPECT(SOON(RUNS("1")) && ANSWERS(till, total, ES_TUPLE(3, 0, true)));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("refused: it has crashed 5 times") && UPGRADE("2") == ES_EINVAL);
    EXPECT(is_unmapped_soon("2"));
}

RELEASE_STORY(the_node_goes_back_before_a_supervisor_gives_up, "REL-10")
{
    es_pid top = es_whereis(root);
    shop_switches()->crashes_in = 3;
    EXPECT(UPGRADE("3") == ES_OK);
    for (int i = 0; i < 3; i++) /* version 3 allows two restarts */
        EXPECT(SOON(ANSWERS(till, edition, 3)) && !ANSWERS(till, ES_TUPLE(add, 1), ES_ANY));
    EXPECT(SOON(RUNS("1")) && SOON(ANSWERS(till, ES_TUPLE(add, 1), 1)) && es_is_alive(top));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("a supervisor would have given up, after 3 crashes"));
}

static void calls_an_export(void)
{
    (void)esi_export_run(named("shop"), edition, es_nil(), &(es_term){0});
}

REAL_RELEASE_STORY(a_fault_in_an_event_handler_or_an_exported_function_counts_for_its_version, "REL-10")
{
    EXPECT(UPGRADE("2") == ES_OK);
    for (int i = 0; i < 3; i++)
        EXPECT(ANSWERS(till, ES_TUPLE(start, listen_), true) && es_event_sync_notify(news, crash) == ES_OK);
    EXPECT(DO(STATUS) == ES_OK && PRINTS(" 3 crashes"));
    shop_switches()->crashes_in = 2;
    for (int i = 0; i < 2; i++)
        wait_for_end(es_spawn(calls_an_export));
    EXPECT(DO(STATUS) == ES_OK && (PRINTS(" 5 crashes") || PRINTS("crashed 5 times")) && SOON(RUNS("1")));
}

RELEASE_STORY(a_state_that_cannot_go_back_costs_only_its_process, "")
{
    es_pid pid = es_whereis(till);
    EXPECT(UPGRADE("2") == ES_OK && ANSWERS(till, ES_TUPLE(add, 13), 13));
    shop_switches()->conversion = CRASHES;
    for (int i = 0; i < 5; i++)
        crash_a_till();
    wait_for_end(pid);
    EXPECT(SOON(ANSWERS(till, total, ES_TUPLE(0, 0, true))) && RUNS("1"));
}

SIMULATED_RELEASE_STORY(kills_do_not_count_and_crashes_are_compared_with_those_of_the_old_version, "")
{
    for (int i = 0; i < 10; i++) {
        crash_a_till();
        es_sleep(100);
    }
    EXPECT(UPGRADE("2") == ES_OK);
    for (int i = 0; i < 200; i++) {
        es_pid pid = es_whereis(till);
        es_send_exit(pid, es_am_kill);
        EXPECT(SOON(!es_is_alive(pid) && ANSWERS(till, edition, 2)));
    }
    for (int i = 0; i < 50; i++)
        crash_a_till();
    EXPECT(DO(STATUS) == ES_OK && PRINTS("50 crashes") && RUNS("2"));
    for (int i = 0; i < 50; i++)
        crash_a_till();
    EXPECT(SOON(RUNS("1")));
}

SIMULATED_RELEASE_STORY(orderly_ends_and_kills_refuse_no_version_even_if_a_supervisor_gives_up, "")
{
    const es_pid top = es_whereis(root);
    es_pid pid = ES_NO_PID;
    EXPECT(UPGRADE("3") == ES_OK);
    for (int i = 0; i < 15; i++) {
        es_literal reasons = ES_TUPLE(es_am_normal, es_am_shutdown, ES_TUPLE(es_am_shutdown, fine));
        EXPECT(es_start_child(tills, 0, &pid, NULL) == ES_OK &&
               !ANSWERS(pid, ES_TUPLE(crash, es_tuple_get(es_lend(reasons), (size_t)i % 3)), ES_ANY));
    }
    for (int i = 0; i < 3; i++) { /* version 3 allows two restarts */
        EXPECT(SOON(ANSWERS(clerk, edition, 3)));
        es_send_exit(pid = es_whereis(clerk), es_am_kill);
        wait_for_end(pid);
    }
    EXPECT(SOON(!es_is_alive(top)) && DO(STATUS) == ES_OK && !PRINTS("refused") && RUNS("3"));
}

static void count_failures(const char *version, int count)
{
    for (int i = 0; i < count; i++)
        es_release_count_failure(named(version), named("too_slow"));
}

RELEASE_STORY(the_node_goes_back_at_the_fifth_failure_that_the_program_counts, "REL-10")
{
    EXPECT(UPGRADE("2") == ES_OK);
    count_failures("1", 100); /* work that began before the upgrade */
    count_failures("absent", 100);
    count_failures("2", 4);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(RUNS("2"));
    EXPECT(SOON((count_failures("2", 1), RUNS("1")))); /* after a pause of the machine it takes more */
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("refused: it has failed"));
    EXPECT(PRINTS("last by too_slow"));
}

SIMULATED_RELEASE_STORY(failures_are_compared_with_those_of_the_known_good_version, "")
{
    count_failures("1", 10);
    EXPECT(UPGRADE("2") == ES_OK);
    count_failures("2", 99);
    es_sleep(100);
    EXPECT(RUNS("2"));
    count_failures("2", 1);
    EXPECT(SOON(RUNS("1")));
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("it has failed 100 times"));
}

static void requests_time_out(int count, int64_t timeout_ms)
{
    es_term reply;
    for (int i = 0; i < count; i++)
        EXPECT(es_receive_response(es_send_request(till, ES_TUPLE(add, 1)), timeout_ms, &reply) ==
               ES_ETIMEOUT);
}

SIMULATED_RELEASE_STORY(an_abandoned_request_is_a_timeout_but_a_poll_is_none, "REL-10")
{
    es_term reply;
    EXPECT(UPGRADE("2") == ES_OK);
    shop_switches()->is_slow_in = 2;
    requests_time_out(10, 0);
    const es_request last = es_send_request(till, ES_TUPLE(add, 1));
    for (int i = 0; i < 10; i++)
        EXPECT(es_wait_response(last, 1, &reply) == ES_ETIMEOUT);
    EXPECT(es_receive_response(last, ES_INFINITY, &reply) == ES_OK);
    EXPECT(DO(STATUS) == ES_OK && RUNS("2"));
    requests_time_out(5, 1);
    EXPECT(SOON(RUNS("1")));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("it has timed out 5 times"));
}

SIMULATED_RELEASE_STORY(a_set_of_requests_counts_against_a_version_once_for_each_wait, "")
{
    es_requests *set = es_requests_new();
    es_response response;
    EXPECT(UPGRADE("2") == ES_OK);
    shop_switches()->is_slow_in = 2;
    for (int wait = 0; wait < 5; wait++) {
        const int64_t before = esi_counters.call_timeouts;
        EXPECT(DO(STATUS) == ES_OK && RUNS("2"));
        EXPECT(es_requests_add(set, es_send_request(clerk, edition), 0) == ES_OK);
        EXPECT(es_requests_wait(set, ES_INFINITY, false, &response) == ES_OK);
        for (int i = 0; i < 8; i++)
            EXPECT(es_requests_add(set, es_send_request(till, ES_TUPLE(add, 1)), 0) == ES_OK);
        EXPECT(es_requests_receive(set, 1, true, &response) == ES_ETIMEOUT);
        EXPECT(esi_counters.call_timeouts == before + 8);
        es_sleep(100);
    }
    EXPECT(SOON(RUNS("1")));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("it has timed out 5 times"));
}

static void is_promoted_after_its_last_failure(void)
{
    release.trial_ms = 10000;
    release.trial_reductions = 1;
    EXPECT(opens());
    EXPECT(UPGRADE("2") == ES_OK);
    EXPECT(ANSWERS(till, edition, 2));
    es_sleep(9000);
    count_failures("2", 1);
    es_sleep(9000);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("on trial"));
    es_sleep(4000);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("current, known good"));
}

TEST(a_recent_failure_delays_the_promotion)
{
    folder_make();
    (void)story_trace(is_promoted_after_its_last_failure, 1);
    remove_all(folder);
}

static void is_promoted_by_itself(void)
{
    release.trial_ms = 1000;
    release.trial_reductions = 5000;
    EXPECT(opens() && UPGRADE("2") == ES_OK);
    es_sleep(5000);
    EXPECT(DO(STATUS) == ES_OK && PRINTS("on trial"));
    for (int i = 0; i < 10000; i++)
        EXPECT(ANSWERS(till, edition, 2));
    es_sleep(2000);
    EXPECT(DO(STATUS) == ES_OK && PRINTS("current, known good") && !is_mapped("1"));
    EXPECT(UPGRADE("3") == ES_OK);
    for (int i = 0; i < 10000; i++)
        EXPECT(ANSWERS(till, edition, 3));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("on trial"));
}

TEST(a_version_is_known_good_after_its_time_and_its_load)
{
    folder_make();
    (void)story_trace(is_promoted_by_itself, 1);
    remove_all(folder);
}

/* ---- a proxy ---- */

static const int half[] = {50, 0};
static es_release_command by_proxy;

static void upgrades(es_term boss)
{
    es_send(boss, ES_TUPLE(told, (int)give(by_proxy)));
}

static void begin_proxy(es_release_proxy how)
{
    es_pid pid = es_whereis(till);
    how.service = "till";
    how.step_ms = how.step_ms ? how.step_ms : 20;
    by_proxy = (es_release_command){.verb = ES_RELEASE_UPGRADE, .version = "2", .again = true, .proxy = how};
    es_spawn_link(upgrades, es_self());
    EXPECT(SOON(!es_pid_equal(es_whereis(till), pid)));
}

/* A conversation of three calls, all with one version. */
static void visitor(es_term boss)
{
    int first = 0;
    if (ANSWERS(till, edition, &first) && ANSWERS(till, ES_TUPLE(add, 1), ES_ANY))
        (void)ANSWERS(till, edition, &(int){0});
    es_send(boss, ES_TUPLE(edition, first));
}

static int visit(void)
{
    int version = 0;
    es_spawn(visitor, es_self());
    EXPECT(got(ES_TUPLE(edition, &version)));
    es_sleep(1);
    return version;
}

/* Returns the result of the command. */
static int visit_until_it_ends(void)
{
    int result = 1;
    while (!there_is(ES_TUPLE(told, &result)))
        (void)visit();
    return result;
}

static void regular(es_term boss)
{
    while (!there_is(fine)) {
        EXPECT(ANSWERS(till, edition, 1));
        es_send(boss, note);
        es_sleep(1);
    }
}

SIMULATED_RELEASE_STORY(old_conversations_finish_on_the_old_version_and_new_ones_start_on_the_new, "REL-13")
{
    es_pid old = es_whereis(till), guest = es_spawn_link(regular, es_self());
    int seen[3] = {0}, in_a_row = 0;
    EXPECT(got(note));
    begin_proxy((es_release_proxy){.steps = half});
    es_pid proxy = es_whereis(till);
    while (in_a_row < 60) {
        const int version = visit();
        seen[version]++;
        in_a_row = version == 2 ? in_a_row + 1 : 0;
    }
    EXPECT(seen[0] == 0 && seen[1] > 0 && RUNS("1") && es_is_alive(old) && ANSWERS(proxy, edition, 2));
    es_send(guest, fine);
    EXPECT(got(ES_TUPLE(told, (int)ES_OK)) && RUNS("2") && PRINTS("50 %") && ANSWERS(clerk, edition, 2));
    wait_for_end(old);
    es_pid new = es_whereis(till);
    EXPECT(!es_pid_equal(new, proxy) && ANSWERS(new, edition, 2) && ANSWERS(proxy, edition, 2));
    EXPECT(DO(STATUS) == ES_OK && PRINTS("proxy of till: callers 1") && DO(PROMOTE) == ES_OK &&
           is_unmapped_soon("1"));
    es_ref ref = es_monitor(proxy);
    es_send_exit(new, es_am_kill);
    EXPECT(got_down(ref, proxy, es_am_killed) &&
           SOON(ANSWERS(till, edition, 2))); /* the new one is supervised */
}

RELEASE_STORY(the_proxy_ends_with_its_last_client, "REL-13")
{
    es_info info;
    es_pid proxy;
    es_ref ref;
    int result;
    for (int tries = 1;; tries++) { /* on a busy machine a version may be refused as slow */
        begin_proxy((es_release_proxy){.steps = half, .at_random = true});
        proxy = es_whereis(till);
        ref = es_monitor(proxy);
        result = visit_until_it_ends();
        if (tries == 10 || result != ES_EPROTO || !PRINTS("it answers in"))
            break;
        es_demonitor(ref, ES_DEMONITOR_FLUSH);
    }
    EXPECT(result == ES_OK && !got_within(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY), 500));
    es_demonitor(ref, 0);
    EXPECT(SOON(!es_process_info(proxy, &info)) && ANSWERS(till, edition, 2));
}

SIMULATED_RELEASE_STORY(a_monitor_holds_the_old_process_and_a_link_or_a_call_holds_the_proxy, "")
{
    const es_ref ref = es_monitor(es_whereis(till));
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 1});
    const es_pid proxy = es_whereis(till);
    for (int i = 0; i < 300; i++)
        EXPECT(visit() > 0);
    EXPECT(es_link(proxy) == ES_OK && RUNS("1") && PRINTS("1 old conversations finish"));
    es_demonitor(ref, 0);
    EXPECT(got(ES_TUPLE(told, (int)ES_OK)));
    es_sleep(1000);
    EXPECT(ANSWERS(proxy, edition, 2));
    es_unlink(proxy);
    es_sleep(1000);
    EXPECT(ANSWERS(proxy, edition, 2));
}

static void is_refused_by_the_proxy(_Atomic int *fault, const char *reason)
{
    es_pid old = es_whereis(till);
    *fault = 2;
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 200});
    EXPECT(visit_until_it_ends() == ES_EPROTO && PRINTS(reason) && RUNS("1") &&
           es_pid_equal(es_whereis(till), old));
    EXPECT(UPGRADE("2") == ES_EINVAL && PRINTS(reason) && is_unmapped_soon("2"));
}

static void visit_until_all_go_to_the_new_version(void)
{
    while (!PRINTS("proxy: 100 %"))
        (void)visit();
}

SIMULATED_RELEASE_STORY(errors_that_begin_at_the_last_step_are_confirmed_at_the_step_before_it, "")
{
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 100});
    visit_until_all_go_to_the_new_version();
    shop_switches()->errs_in = 2;
    EXPECT(visit_until_it_ends() == ES_EPROTO);
    EXPECT(PRINTS("the versions are compared again"));
}

/* 17 errors are less than 1 % of the canary's calls, but more than the allowance of a minute. */
static void has_errors_after_many_good_calls(void)
{
    EXPECT(opens());
    begin_proxy((es_release_proxy){.steps = half, .step_ms = 100000, .at_random = true});
    es_sleep(101000);
    for (int i = 0; i < 1400; i++)
        (void)visit();
    es_sleep(100000);
    EXPECT(PRINTS("proxy: 100 %"));
    shop_switches()->errs_in = 2;
    for (int i = 0; i < 17; i++) {
        (void)visit();
        es_sleep(10);
    }
    EXPECT(PRINTS("the versions are compared again, because it has had"));
    EXPECT(es_release_do(&(es_release_command){.verb = ES_RELEASE_ROLLBACK}) == ES_OK);
    EXPECT(got(ES_TUPLE(told, (int)ES_EPROTO)));
}

TEST(many_good_calls_do_not_hide_excess_errors_at_the_last_step)
{
    folder_make();
    (void)story_trace(has_errors_after_many_good_calls, 1);
    remove_all(folder);
}

SIMULATED_RELEASE_STORY(errors_that_cease_after_the_last_step_reject_nothing, "")
{
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 100});
    visit_until_all_go_to_the_new_version();
    shop_switches()->errs_in = 2;
    while (!PRINTS("the versions are compared again"))
        (void)visit();
    shop_switches()->errs_in = 0;
    EXPECT(visit_until_it_ends() == ES_OK);
}

SIMULATED_RELEASE_STORY(the_step_after_a_return_replaces_the_calls_that_it_ignores, "")
{
    long long calls = 0;
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 100});
    visit_until_all_go_to_the_new_version();
    shop_switches()->errs_in = 2;
    while (!PRINTS("the versions are compared again"))
        (void)visit();
    shop_switches()->errs_in = 0;
    EXPECT(visit_until_it_ends() == ES_OK);
    const char *line = strstr(strstr(command_output, "compared again"), "version 2:");
    EXPECT(line && sscanf(line, "version 2: %lld calls", &calls) == 1);
    EXPECT(calls >= 200);
}

SIMULATED_RELEASE_STORY(an_outage_rejects_nothing_while_all_sessions_are_with_the_canary, "")
{
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 100});
    visit_until_all_go_to_the_new_version();
    EXPECT(ANSWERS(till, edition, 2));
    shop_switches()->errs_in = ALL_VERSIONS;
    for (int i = 0; i < 60; i++) {
        EXPECT(ANSWERS(till, ES_TUPLE(add, 1), ES_TUPLE(es_am_error, crash)));
        es_sleep(1);
    }
    EXPECT(PRINTS("the versions are compared again"));
    shop_switches()->errs_in = 0;
    es_sleep(20000);
    EXPECT(visit_until_it_ends() == ES_OK);
}

/* The old version has a long record without a fault, and the canary none. */
static void survives_an_outage(_Atomic int *fault)
{
    es_sleep(100000);
    begin_proxy((es_release_proxy){.steps = half, .step_ms = 1000, .step_calls = 1000, .at_random = true});
    while (!PRINTS("proxy: 50 %"))
        (void)visit();
    *fault = ALL_VERSIONS;
    for (int i = 0; i < 60; i++)
        (void)visit();
    *fault = 0;
    EXPECT(visit_until_it_ends() == ES_OK);
}

SIMULATED_RELEASE_STORY(errors_in_both_versions_reject_no_canary, "")
{
    survives_an_outage(&shop_switches()->errs_in);
}

SIMULATED_RELEASE_STORY(crashes_in_both_versions_reject_no_canary, "")
{
    survives_an_outage(&shop_switches()->crashes_in);
}

static void add_for_seconds(int seconds)
{
    for (int i = 0; i < 100 * seconds; i++) {
        EXPECT(ANSWERS(till, ES_TUPLE(add, 1), ES_ANY));
        es_sleep(10);
    }
}

static void has_errors_after_its_canary(void)
{
    release.trial_ms = 5000;
    release.trial_reductions = 1;
    EXPECT(opens());
    begin_proxy((es_release_proxy){.steps = half, .step_calls = 100});
    EXPECT(visit_until_it_ends() == ES_OK);
    EXPECT(es_sys_no_debug(till) == ES_OK);
    shop_switches()->errs_in = 2;
    add_for_seconds(8);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("version 2 stays on trial while it has excess errors"));
}

static void is_promoted_when_its_errors_cease(void)
{
    has_errors_after_its_canary();
    EXPECT(!ANSWERS(till, ES_TUPLE(crash, crash), ES_ANY));
    EXPECT(SOON(ANSWERS(till, edition, 2)));
    shop_switches()->errs_in = 0;
    add_for_seconds(20);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("current, known good"));
    EXPECT(!PRINTS("excess errors"));
}

TEST(error_replies_after_a_canary_postpone_the_promotion_until_they_cease)
{
    folder_make();
    (void)story_trace(is_promoted_when_its_errors_cease, 1);
    remove_all(folder);
}

static void counts_each_error_once(void)
{
    long long errors = 0;
    has_errors_after_its_canary();
    es_sleep(2000);
    EXPECT(DO(STATUS) == ES_OK);
    const char *line = strstr(command_output, "excess errors:");
    EXPECT(line && sscanf(line, "excess errors: %lld", &errors) == 1);
    EXPECT(errors == 800);
}

TEST(the_trial_counts_an_error_reply_whichever_way_it_is_sent)
{
    for (int replier = REPLIES_ON_RETURN; replier <= REPLIES_BY_HELPER; replier++) {
        folder_make();
        shop_switches()->replier = replier;
        (void)story_trace(counts_each_error_once, 1);
        remove_all(folder);
    }
}

static void is_promoted_despite_its_errors(void)
{
    has_errors_after_its_canary();
    EXPECT(DO(PROMOTE) == ES_OK);
    EXPECT(PRINTS("warning: version 2 has excess errors"));
    add_for_seconds(2);
    EXPECT(DO(STATUS) == ES_OK);
    EXPECT(PRINTS("current, known good"));
    EXPECT(!PRINTS("excess errors"));
}

TEST(promote_warns_of_excess_errors)
{
    folder_make();
    (void)story_trace(is_promoted_despite_its_errors, 1);
    remove_all(folder);
}

SIMULATED_RELEASE_STORY(a_canary_that_excludes_no_error_rate_in_time_fails_but_is_not_refused, "")
{
    by_proxy = (es_release_command){
        .verb = ES_RELEASE_UPGRADE,
        .version = "2",
        .timeout_ms = 200,
        .proxy = {.service = "till", .steps = half, .step_ms = 20, .max_error_percent = 0.01F}};
    es_spawn_link(upgrades, es_self());
    EXPECT(visit_until_it_ends() == ES_ETIMEOUT);
    EXPECT(PRINTS("do not exclude an error rate of 0.01 %"));
    EXPECT(RUNS("1"));
    EXPECT(UPGRADE("2") == ES_OK);
}

SIMULATED_RELEASE_STORY(a_canary_waits_until_its_calls_exclude_the_given_error_rate, "")
{
    double percent = 100;
    begin_proxy((es_release_proxy){.steps = half, .max_error_percent = 0.5F});
    EXPECT(visit_until_it_ends() == ES_OK);
    const char *line = strstr(command_output, "error rate above");
    EXPECT(line && sscanf(line, "error rate above %lf", &percent) == 1);
    EXPECT(percent <= 0.5);
}

RELEASE_STORY(the_proxy_goes_back_for_crashes, "")
{
    is_refused_by_the_proxy(&shop_switches()->crashes_in, "has crashed");
}

RELEASE_STORY(the_proxy_goes_back_for_errors, "")
{
    is_refused_by_the_proxy(&shop_switches()->errs_in, "of its replies are errors");
}

SIMULATED_RELEASE_STORY(the_proxy_goes_back_for_slow_answers, "")
{
    is_refused_by_the_proxy(&shop_switches()->is_slow_in, "it answers in");
}

/* Reads a receipt as far as it comes. */
static void reader(es_term boss)
{
    receipt_client_Empty *paper = receipt_connect(es_lend(till), STORY_PATIENCE_MS);
    if (paper)
        receipt_client_Empty_RECV(paper, first)
            ES_ON(Line, listed) {
                receipt_client_Listed_RECV(listed, second)
                    ES_ON(Sum)
                        EXPECT(second.Sum.amount == first.Line.amount);
                    ES_ON(PEER_GONE)
                        EXPECT(first.Line.amount == 2);
                ES_ON_END
            }
            ES_ON(PEER_GONE)
                EXPECT(false);
    ES_ON_END es_send(boss, note);
}

RELEASE_STORY(the_proxy_goes_back_for_one_violation_of_a_contract, "")
{
    shop_switches()->breaks_in = 2;
    for (int aside = 0, result = 1; aside < 2; aside++) {
        shop_switches()->prints_aside = aside;
        begin_proxy((es_release_proxy){.steps = half, .step_calls = 200});
        do {
            es_spawn_link(reader, es_self());
            EXPECT(got(note));
        } while (!got_within(ES_TUPLE(told, &result), 1));
        EXPECT(result == ES_EPROTO && PRINTS("has violated a contract") && ANSWERS(till, edition, 1));
    }
}

static void roll_back_proxy(void)
{
    EXPECT(es_release_do(&(es_release_command){.verb = ES_RELEASE_ROLLBACK}) == ES_OK &&
           got(ES_TUPLE(told, (int)ES_EPROTO)));
}

SIMULATED_RELEASE_STORY(the_proxy_of_an_earlier_trial_is_no_old_conversation, "")
{
    begin_proxy((es_release_proxy){0});
    es_monitor(es_whereis(till));
    roll_back_proxy();
    begin_proxy((es_release_proxy){0});
    EXPECT(visit_until_it_ends() == ES_OK && !PRINTS("the time is over"));
}

SIMULATED_RELEASE_STORY(a_rollback_that_names_a_version_ends_only_the_proxy_of_that_one, "")
{
    begin_proxy((es_release_proxy){0});
    EXPECT(DO(ROLLBACK, .version = "3") == ES_OK && PRINTS("the proxy goes on"));
    EXPECT(DO(ROLLBACK, .version = "1") == ES_EBUSY);
    EXPECT(DO(ROLLBACK, .version = "2") == ES_OK && got(ES_TUPLE(told, (int)ES_EPROTO)));
}

SIMULATED_RELEASE_STORY(a_key_keeps_its_version_whoever_calls, "")
{
    int first[40];
    begin_proxy((es_release_proxy){.steps = half, .key = 2, .step_calls = 100000});
    es_sleep(100);
    for (int round = 0; round < 2; round++)
        for (int i = 0; i < 40; i++) {
            int version = 0;
            es_atom key = named((char[]){'k', (char)('0' + i), '\0'});
            EXPECT(ANSWERS(till, ES_TUPLE(edition, key), &version) && (round == 0 || version == first[i]));
            first[i] = version;
        }
    EXPECT(memcmp(first, first + 1, sizeof first - sizeof *first) != 0); /* both versions have some */
    EXPECT(!ANSWERS(till, never_sent, ES_ANY) && strstr(es_last_detail(), "undef"));
    roll_back_proxy();
}

SIMULATED_RELEASE_STORY(the_service_has_its_name_again_when_it_or_its_proxy_has_ended, "")
{
    es_pid old = es_whereis(till);
    begin_proxy((es_release_proxy){.steps = half});
    es_send_exit(old, es_am_kill);
    EXPECT(SOON(visit() == 1));
    es_send_exit(es_whereis(till), es_am_kill);
    EXPECT(got(ES_TUPLE(told, (int)ES_ECLOSED)) && ANSWERS(till, edition, 1));
    EXPECT(UPGRADE("2", .proxy.service = "nobody") == ES_ENOTFOUND &&
           UPGRADE("2", .proxy.service = "root") == ES_EINVAL);
    shop_switches()->fails_to_start_in = 2;
    EXPECT(UPGRADE("2", .proxy.service = "till") == ES_EINVAL && PRINTS("its start has failed") &&
           ANSWERS(till, edition, 1));
}

/* ---- calls that bypass the proxy's process ---- */

static const int all[] = {100, 0};

static void waits_for_new_version(es_term boss)
{
    EXPECT(SOON(visit() == 2));
    es_send(boss, fine);
}

/* Begins a trial that does not end by itself. The old version has had enough calls for a comparison, and gets
 * no new conversation. */
static void begin_last_step(es_release_proxy how)
{
    how.steps = all;
    how.step_ms = 100;
    how.step_calls = 1000000;
    begin_proxy(how);
    for (int i = 0; i < 20; i++)
        EXPECT(visit() > 0);
    es_spawn_link(waits_for_new_version, es_self());
    EXPECT(got(fine));
}

static void holds_for_a_while(es_term boss)
{
    EXPECT(es_suspend(es_whereis(till)) == ES_OK);
    es_send(boss, note);
    es_sleep(10);
}

SIMULATED_RELEASE_STORY(a_call_goes_past_the_proxy_unless_that_has_a_message_of_the_caller, "")
{
    es_term answer = es_none();
    begin_proxy((es_release_proxy){.step_ms = ES_INFINITY});
    EXPECT(ANSWERS(till, edition, 1));
    for (int way = 1; way <= 4; way++) {
        es_spawn_link(holds_for_a_while, es_self());
        EXPECT(got(note) && es_try_ask(till, edition, 1, 1) == ES_OK);
        if (way == 1)
            es_cast(till, ES_TUPLE(add, way));
        else if (way == 2)
            EXPECT(es_send_wait(till, ES_TUPLE(es_am_gen_cast, ES_TUPLE(add, way)), 0) == ES_OK);
        else if (way == 3)
            es_send(till, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), told), ES_TUPLE(add, 1)));
        else
            EXPECT(esi_try_call_as(es_from_atom(es_am_system), es_lend(till), es_lend(named("suspend")), 0,
                                   &answer) == ES_ETIMEOUT);
        EXPECT(way < 4 ? ANSWERS(till, total, ES_TUPLE(way, 0, true))
                       : es_try_ask(till, total, 100, ES_ANY) == ES_ETIMEOUT);
    }
}

/* One caller, so that the proxy's process sees only the first call. */
static bool calls_until_suspected(int64_t timeout_ms, const char *reason)
{
    for (int i = 0; i < 5000 && !PRINTS("the versions are compared again"); i++) {
        (void)!es_try_ask(till, i % 4 == 3 ? es_lend(ES_TUPLE(add, 1)) : es_lend(edition), timeout_ms,
                          ES_ANY);
        es_sleep(i % 4 == 3 ? 6 : 0);
    }
    const bool is_suspected = PRINTS(reason);
    roll_back_proxy();
    return is_suspected;
}

SIMULATED_RELEASE_STORY(errors_and_late_answers_count_in_a_long_conversation, "")
{
    begin_last_step((es_release_proxy){0});
    shop_switches()->errs_in = 2;
    EXPECT(calls_until_suspected(ES_INFINITY, "of its replies are errors"));
    shop_switches()->errs_in = 0;
    begin_last_step((es_release_proxy){0});
    for (int i = 0; i < 1100; i++) /* from now on only a sample is timed */
        EXPECT(ANSWERS(till, edition, 2));
    shop_switches()->is_slow_in = 2;
    EXPECT(calls_until_suspected(ES_INFINITY, "it answers in"));
}

SIMULATED_RELEASE_STORY(an_answer_counts_with_its_whole_time_when_its_caller_does_not_wait, "")
{
    begin_last_step((es_release_proxy){0});
    shop_switches()->is_slow_in = 2;
    EXPECT(calls_until_suspected(1, "it answers in"));
}

static void crashes_on_request(es_term boss)
{
    EXPECT(ANSWERS(till, edition, 2) && es_send(boss, fine) == ES_OK && got(go));
    EXPECT(!ANSWERS(till, ES_TUPLE(crash, crash), ES_ANY) && strstr(es_last_detail(), "crash"));
    EXPECT(ANSWERS(till, edition, 1) && es_send(boss, fine) == ES_OK);
}

SIMULATED_RELEASE_STORY(the_old_version_takes_the_calls_of_a_new_process_that_has_crashed, "")
{
    begin_last_step((es_release_proxy){0});
    const es_pid other = es_spawn_link(crashes_on_request, es_self());
    EXPECT(got(fine) && ANSWERS(till, edition, 2));
    es_spawn_link(holds_for_a_while, es_self());
    EXPECT(got(note));
    es_send(till, ES_TUPLE(es_am_gen_call, ES_TUPLE(es_self(), told), edition)); /* before the proxy's DOWN */
    es_send(other, go);
    EXPECT(got(ES_TUPLE(told, 1)) && got(fine));
}

SIMULATED_RELEASE_STORY(a_conversation_ends_when_it_is_silent_and_no_earlier, "")
{
    begin_proxy((es_release_proxy){.steps = all, .step_ms = 100, .step_calls = 1000000, .idle_ms = 250});
    for (int i = 0; i < 10; i++) {
        EXPECT(ANSWERS(till, edition, 1));
        es_sleep(249);
    }
    es_sleep(200);
    EXPECT(ANSWERS(till, edition, 2));
}

static void calls_slowly(es_term boss)
{
    EXPECT(ANSWERS(till, edition, 2));
    es_send(boss, note);
    EXPECT(ANSWERS(till, ES_TUPLE(add, 1), ES_ANY));
    es_send(boss, fine);
}

SIMULATED_RELEASE_STORY(going_back_waits_for_the_calls_of_callers_that_live, "")
{
    begin_last_step((es_release_proxy){0});
    shop_switches()->is_slow_in = 2;
    const es_pid doomed = es_spawn(calls_slowly, es_self());
    for (int i = 0; i < 5; i++)
        es_spawn_link(calls_slowly, es_self());
    for (int i = 0; i < 6; i++)
        EXPECT(got(note));
    es_sleep(1);
    es_send_exit(doomed, es_am_kill);
    const int64_t begun_ns = es_now_ns();
    roll_back_proxy();
    EXPECT(es_now_ns() - begun_ns < 500000000);
    for (int i = 0; i < 5; i++)
        EXPECT(got(fine));
}

static void calls_and_casts(es_term boss)
{
    for (int i = 0;; i++) {
        (void)ANSWERS(till, i % 2 ? es_lend(edition) : es_lend(ES_TUPLE(edition, i % 6)), ES_ANY);
        if (i % 16 == 0)
            es_cast(till, note);
        if (i % 200 == 199)
            es_send(boss, note);
    }
}

/* For ThreadSanitizer and AddressSanitizer. */
REAL_RELEASE_STORY(callers_and_the_proxy_may_end_at_any_moment, "")
{
    for (int round = 0; round < 6; round++) {
        es_pid callers[3] = {0};
        begin_proxy((es_release_proxy){
            .steps = half, .step_ms = 1, .step_calls = 1000000000, .key = 2, .idle_ms = 1});
        for (int i = 0; i < 9; i++) {
            if (!es_pid_is_none(callers[i % 3]))
                es_send_exit(callers[i % 3], es_am_kill);
            callers[i % 3] = es_spawn(calls_and_casts, es_self());
            while (there_is(note)) {
            }
            EXPECT(got(note));
        }
        if (round % 2)
            es_send_exit(es_whereis(till), es_am_kill);
        else /* a busy machine may have made a version slow, and ended the trial already */
            (void)!es_release_do(&(es_release_command){.verb = ES_RELEASE_ROLLBACK});
        EXPECT(got(ES_TUPLE(told, ES_ANY)) && SOON(ANSWERS(till, edition, 1)));
        for (int i = 0; i < 3; i++)
            es_send_exit(callers[i], es_am_kill);
    }
}

/* ---- no step below 100 % ---- */

static void begin_only_step(int64_t step_calls)
{
    begin_proxy((es_release_proxy){.steps = all, .step_calls = step_calls, .at_random = true});
    visit_until_all_go_to_the_new_version();
}

SIMULATED_RELEASE_STORY(an_outage_rejects_no_canary_that_has_only_the_last_step, "")
{
    begin_only_step(300);
    shop_switches()->errs_in = ALL_VERSIONS;
    for (int i = 0; i < 150; i++)
        (void)visit();
    shop_switches()->errs_in = 0;
    EXPECT(visit_until_it_ends() == ES_OK);
    EXPECT(PRINTS("proxy: 50 %"));
}

SIMULATED_RELEASE_STORY(errors_at_the_only_step_reject_a_canary_once_a_control_confirms_them, "")
{
    begin_only_step(300);
    shop_switches()->errs_in = 2;
    EXPECT(visit_until_it_ends() == ES_EPROTO);
    EXPECT(PRINTS("proxy: 50 %"));
    EXPECT(PRINTS("of its replies are errors"));
}

SIMULATED_RELEASE_STORY(crashes_at_the_only_step_reject_a_canary_without_a_control, "")
{
    begin_only_step(300);
    shop_switches()->crashes_in = 2;
    EXPECT(visit_until_it_ends() == ES_EPROTO);
    EXPECT(!PRINTS("proxy: 50 %"));
    EXPECT(PRINTS("has crashed"));
}

static void calls_and_hangs(void)
{
    (void)ANSWERS(till, slow, ES_ANY);
}

static void hangs_without_a_control(void)
{
    EXPECT(opens());
    by_proxy = (es_release_command){.verb = ES_RELEASE_UPGRADE,
                                    .version = "2",
                                    .timeout_ms = 7000,
                                    .proxy = {.service = "till", .steps = all, .step_ms = 20}};
    command_output[0] = '\0';
    es_spawn_link(upgrades, es_self());
    visit_until_all_go_to_the_new_version();
    es_spawn(calls_and_hangs);
    es_sleep(10000);
    EXPECT(got(ES_TUPLE(told, (int)ES_ETIMEOUT)));
    EXPECT(PRINTS("has not answered 1 calls"));
    EXPECT(UPGRADE("2") == ES_OK);
}

TEST(an_unanswered_call_without_a_control_fails_a_canary_but_does_not_refuse_it)
{
    folder_make();
    (void)story_trace(hangs_without_a_control, 1);
    remove_all(folder);
}

/* ---- under faults ---- */

static void busy_customer(void)
{
    for (es_pid pid;; es_sleep(1)) {
        (void)ANSWERS(clerk, ES_TUPLE(via, till, ES_TUPLE(add, 1)), ES_ANY);
        if (es_random() % 8 == 0 && es_start_child(tills, 0, &pid, NULL) == ES_OK && es_random() % 2)
            es_send_exit(pid, es_am_kill);
    }
}

static uint64_t changes_made;

static void changes(void)
{
    for (es_release_command c = {.verb = ES_RELEASE_UPGRADE, .again = true, .timeout_ms = 50};; es_sleep(2)) {
        c.version = (const char *const[]){"1", "2", "3"}[es_random() % 3];
        c.accepted_losses = usual_losses;
        changes_made += es_release_do(&c) == ES_OK;
    }
}

static bool all_run_one_version(void)
{
    const int version = *es_atom_text(es_release_version()) - '0';
    es_term children = es_none(), child;
    es_pid pid;
    bool is_so = ANSWERS(till, edition, version) && ANSWERS(clerk, edition, version) &&
                 ANSWERS(porter, edition, version) && ANSWERS(gate, total, ES_TUPLE(version, ES_ANY)) &&
                 es_which_children(tills, &children) == ES_OK;
    for (es_term rest = children; is_so && es_get_cons(rest, &child, &rest);)
        is_so = !es_get_pid(es_tuple_get(child, 1), &pid) ||
                (ANSWERS(pid, edition, version) && ANSWERS(pid, total, ES_TUPLE(ES_ANY, ES_ANY, true)));
    es_drop(children);
    return is_so;
}

enum { FAULTS_FROM_MS = 50, FAULTS_MS = 60 };

static void upgrades_under_faults(void *unused)
{
    (void)unused;
    if (!opens() || !EXPECT(DO(LOAD, .version = "2") == ES_OK && DO(LOAD, .version = "3") == ES_OK))
        return;
    es_sleep(FAULTS_FROM_MS - 10);
    const es_pid busy[] = {es_spawn(busy_customer), es_spawn(busy_customer), es_spawn(changes)};
    es_sleep(FAULTS_MS + 20);
    for (size_t i = 0; i < sizeof busy / sizeof *busy; i++)
        es_send_exit(busy[i], es_am_kill);
    es_sleep(3000); /* a process may be frozen for a second */
    if (es_pid_is_none(es_whereis(named("engset_release"))) || !es_application_runs("shop"))
        return; /* a fault has ended them: nothing is left to ask */
    EXPECT(SOON(all_run_one_version()));
    EXPECT((RUNS("2") || UPGRADE("2", .again = true) == ES_OK) && all_run_one_version());
    story_notes.is_told = true;
}

TEST(under_faults_all_processes_end_up_in_one_version)
{
    const uint64_t seeds = ESI_TSAN ? 2 : (uint64_t)rounds(2000) * (rounds(2000) < 2000 && !ESI_ASAN ? 5 : 1);
    uint64_t whole = 0;
    folder_make();
    for (uint64_t seed = test_seed_or(1); seed <= test_seed_or(seeds); seed++) {
        const es_simulation how = {.seed = seed,
                                   .faults = ES_FAULTS_ORDER | ES_FAULTS_PROCESSES,
                                   .faults_from_ms = FAULTS_FROM_MS,
                                   .faults_ms = FAULTS_MS};
        story_begin(NULL);
        const int status = es_simulate(upgrades_under_faults, NULL, &how);
        if (story_notes.failures || status != 0)
            fail_msg("seed %lu: status %d, %s\n%s", (unsigned long)seed, status, story_notes.first,
                     command_output);
        whole += story_notes.is_told;
    }
    remove_all(folder);
    assert_true(whole >= seeds / 2);
    assert_true(changes_made >= seeds);
}

/* ---- the node for proxy_test.erl ---- */

static void serves_erlang(void *unused)
{
    (void)unused;
    release.node = "c1@127.0.0.1";
    if (opens() && puts("c1@127.0.0.1 is ready") >= 0 && fflush(stdout) == 0)
        waits();
}

static int run_node(void)
{
    folder_make();
    const int status = es_run(serves_erlang, NULL, &(es_options){.schedulers = 2});
    remove_all(folder);
    return status;
}

int main(int argc, char **argv)
{
    be_quiet();
    if (argc > 1 && strcmp(argv[1], "--node") == 0)
        return run_node();
    if (argc > 1)
        setenv("ES_TEST_ONLY", argv[1], 1);
    return run_all_tests(NULL, NULL);
}
