/* disturbances.c - a broken connection, a slow start, a stop and a restart of the store stay where they
 * happen, and do not spread to healthy members. */
#include "../history/lists.h"
#include "cluster/conn/connection_table.h"
#include "cluster/service/vacate.h"
#include "fleet.h"

enum { SHARDS = 24, KEYS = 100, CALL_MS = 2 * L, RESETS = 100, NAP_MS = 100 };

/* Of w->values. */
enum { LOSSES, OTHER_LOSSES, WARNINGS, SLOW_START_MS, CHILD_STEP };
enum child_step { CHILD_SLEEPS, CHILD_CALLS, CHILD_CHECKS };

static bool pod_call(void)
{
    return client_operate(&w->history, (uint32_t)(es_random() % KEYS), es_random() % 2, CALL_MS) == ANSWERED;
}

static es_answer child_init(int *unused, es_term args)
{
    (void)unused, (void)args;
    es_sleep(w->values[SLOW_START_MS]);
    if (w->values[CHILD_STEP] == CHILD_CALLS)
        REQUIRE(client_read_all(KEYS, NULL), ==, true);
    if (w->values[CHILD_STEP] == CHILD_CHECKS)
        WITHIN(2 * (int64_t)L, es_service_check("lists") == ES_OK);
    return es_ok();
}

static es_answer job_call(int *unused, es_term request, es_from from)
{
    (void)unused, (void)request, (void)from;
    es_sleep(NAP_MS);
    return es_reply(es_am_ok);
}

ES_SERVER(child, int, .init = child_init);
ES_SERVER(job, int, .call = job_call);
ES_ENTITIES(naps, .server = &job, .shards = 4, .settings = "fleet", .store = &fleet_store);
ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, .stored_version = 1, .shards = SHARDS, .settings = "fleet",
            .store = &fleet_store);
ES_SERVICE(single, ES_START(job), .settings = "fleet", .store = &fleet_store);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)}, {.id = "child", ES_START(child)},
                                {.id = "single", ES_START(single), .shutdown_ms = ES_INFINITY}));
ES_SUPERVISOR(hasty,
              ES_CHILDREN({.id = "root", ES_START(root), .type = ES_CHILD_SUPERVISOR, .shutdown_ms = 5000}));
ES_APPLICATION(shop, .supervisor = &root);
ES_APPLICATION(blog, .supervisor = &root);

static void await_equal_shares(int count)
{
    for (int pod = 1; pod <= count; pod++)
        WITHIN(3 * (int64_t)L, number_of(pod, held) == SHARDS / count);
}

static void begin_with(int count)
{
    start_up_to(count);
    await_equal_shares(count);
}

/* ---- connections ---- */

/* Only the connection between the pods 1 and 2 is reset. */
static void watcher_main(void)
{
    es_atom node;
    es_must(es_monitor_nodes(true));
    for (;;) {
        es_receive {
            es_case(ES_TUPLE(es_am_nodedown, &node)) {
                const bool is_reset =
                    es_simulated_machine() <= 2 && es_atom_equal(node, pod_name(3 - es_simulated_machine()));
                w->values[is_reset ? LOSSES : OTHER_LOSSES]++;
            }
            es_case(ES_ANY) {
            }
        }
    }
}

static void warning_count(int level, const char *line, size_t length)
{
    if (level > ESI_LOG_WARNING || !this_pod()->runs)
        return;
    w->values[WARNINGS]++;
    if (test_seed_or(0))
        fprintf(stderr, "machine %d: %.*s", es_simulated_machine(), (int)length, line);
}

/* The argument is whether it allows overlap. */
static void watches(void)
{
    es_global_allow_overlap(this_pod()->argument);
    es_spawn(watcher_main);
    esi_log_set_sink(warning_count);
}

static void resets(void)
{
    WITHIN(L, esi_conn_table_is_up(pod_name(2)));
    es_send_exit(esi_conn_table_find(pod_name(2)), es_am_kill);
}

/* The pods from `first` on allow overlap. */
static void begin_watched(int count, int first)
{
    begin_with(count);
    for (int pod = 1; pod <= count; pod++)
        on(pod, watches, pod >= first);
    es_sleep(5 * (int64_t)L); /* for the exchanges of global names */
    w->is_loaded = true;
}

SCRIPT(a_hundred_resets_of_one_connection_close_no_other_and_fail_no_other_call, 8)
{
    begin_watched(8, 1);
    w->pods[1].gets_calls = w->pods[2].gets_calls = false;
    for (int i = 0; i < RESETS; i++) {
        on(1, resets, 0);
        es_sleep((int64_t)(es_random() % (L / 4)));
    }
    require_no_failure();
    es_sleep(30000); /* a node waits that long for global names, and then disconnects */
    REQUIRE(w->values[LOSSES], >=, 2 * (int64_t)RESETS);
    REQUIRE(w->values[OTHER_LOSSES], ==, 0);
    REQUIRE(w->values[WARNINGS], ==, 0);
}

SCRIPT(by_default_a_reset_closes_other_connections, 4)
{
    begin_watched(4, 5);
    on(1, resets, 0);
    WITHIN(L, w->values[OTHER_LOSSES] > 0);
    WITHIN(L, w->values[WARNINGS] > 0);
}

SCRIPT(nodes_that_allow_overlap_ignore_the_reports_of_two_that_do_not, 4)
{
    begin_watched(4, 3);
    on(1, resets, 0);
    es_sleep(2 * (int64_t)L);
    REQUIRE(w->values[LOSSES], ==, 2);
    REQUIRE(w->values[OTHER_LOSSES], ==, 0);
}

SCRIPT(a_stop_logs_no_warning_on_another_node, 8)
{
    begin_watched(8, 1);
    for (int pod = 1; pod <= 6; pod++)
        stop(pod);
    es_sleep(3 * (int64_t)L);
    require_no_failure();
    REQUIRE(w->values[WARNINGS], ==, 0);
}

/* ---- a new name ---- */

static void calls_slowly(es_term key)
{
    for (;;) {
        if (es_match(key, 0))
            es_ask(ES_SERVICE_NAME("single"), es_am_ok, CALL_MS, ES_ANY);
        else
            es_ask(ES_ENTITY("naps", key), es_am_ok, CALL_MS, ES_ANY);
        w->call_count++;
    }
}

/* These are the steps of `engset upgrade --restart`. A caller that is killed must not delay them. */
static void renames(void)
{
    const es_pid killed = es_spawn(calls_slowly, 1);
    for (int key = 0; key < 8; key++)
        es_spawn_link(calls_slowly, key);
    es_sleep(L + NAP_MS / 2);
    es_send_exit(killed, es_am_kill);
    const int64_t begin_ms = now_ms();
    es_drop(esi_services_vacate());
    REQUIRE(now_ms() - begin_ms, <, L / 2);
    REQUIRE(es_node_leave(1000), ==, ES_OK);
    this_pod()->name++;
    joins();
}

static void starts_naps(void)
{
    es_start(&naps, 0);
}

SCRIPT(a_node_that_gives_up_its_name_loses_none_of_its_own_calls, 2)
{
    begin_with(2);
    on(1, starts_naps, 0);
    on(2, starts_naps, 0);
    es_sleep(2 * (int64_t)L);
    on(2, renames, 0);
    const int64_t count = w->call_count;
    WITHIN(L, w->call_count > count + 40);
}

/* ---- applications ---- */

static void application_start(const char *name)
{
    es_must(es_application_set_env("fleet", nodes, elastic));
    es_must(es_application_set_env("fleet", lease_ms, w->lease_ms));
    REQUIRE(es_application_start(name, ES_START_TEMPORARY, ES_INFINITY, NULL), ==, ES_OK);
    this_pod()->runs = this_pod()->gets_calls = true;
}

static void starts_shop(void)
{
    joins();
    application_start("shop");
}

static void starts_blog(void)
{
    joins();
    application_start("blog");
}

static void stops_blog(void)
{
    REQUIRE(es_application_stop("blog", ES_INFINITY), ==, ES_OK);
    leaves();
}

SCRIPT(a_joiner_takes_shards_when_its_application_runs_or_after_two_leases, 3)
{
    begin_with(1);
    w->values[SLOW_START_MS] = L;
    begin_on(2, starts_shop, 0);
    es_sleep(L - 2 * STEP_MS);
    REQUIRE(number_of(1, held), ==, SHARDS);
    WITHIN(L / 4, number_of(1, held) < SHARDS);
    await_equal_shares(2);
    w->values[SLOW_START_MS] = FOR_EVER_MS;
    begin_on(3, starts_shop, 0);
    es_sleep(2 * L - 2 * STEP_MS);
    REQUIRE(number_of(1, held), ==, SHARDS / 2);
    WITHIN(L / 4, number_of(1, held) < SHARDS / 2);
}

SCRIPT(a_service_outside_an_application_does_not_wait_for_its_siblings, 2)
{
    begin_with(1);
    w->values[SLOW_START_MS] = FOR_EVER_MS;
    begin_on(2, starts, 0);
    WITHIN(L / 4, number_of(1, held) < SHARDS);
}

/* The first start on a store waits 1.5 leases. */
static void require_prompt_starts(enum child_step step)
{
    w->values[CHILD_STEP] = step;
    begin_on(1, starts_shop, 0);
    WITHIN(7 * L / 4, w->pods[1].runs);
    begin_on(2, starts_shop, 0);
    WITHIN(L / 2, w->pods[2].runs);
    await_equal_shares(2);
}

SCRIPT(a_child_that_calls_entities_in_its_init_starts_alone_and_as_a_joiner, 2)
{
    require_prompt_starts(CHILD_CALLS);
}

SCRIPT(a_child_that_waits_for_readiness_in_its_init_starts_alone_and_as_a_joiner, 2)
{
    require_prompt_starts(CHILD_CHECKS);
}

static bool has_text(int pod, const char *text)
{
    return strstr(on(pod, reads_status, 0), text);
}

SCRIPT(a_member_of_another_application_is_reported_while_it_is_a_member, 4)
{
    on(1, starts_shop, 0);
    on(2, starts_shop, 0);
    on(3, starts, 0);
    await_equal_shares(3);
    for (int pod = 1; pod <= 3; pod++)
        REQUIRE_TEXT(on(pod, reads_status, 0), "problem => undefined");
    on(4, starts_blog, 0);
    WITHIN(L / 4, has_text(4, "belongs to the application shop, and this one to blog"));
    WITHIN(L, has_text(1, "n0@10.0.0.5 belongs to the application blog, and this one to shop"));
    await_equal_shares(4);
    REQUIRE(w->pods[4].is_ready, ==, true);
    REQUIRE_TEXT(on(3, reads_status, 0), "problem => undefined");
    on(4, stops_blog, 0);
    WITHIN(L, has_text(1, "problem => undefined"));
}

SCRIPT(a_member_that_cannot_reach_the_other_application_reports_it_too, 2)
{
    sever(1, 2, FOR_EVER_MS);
    on(1, starts_shop, 0);
    WITHIN(2 * (int64_t)L, w->pods[1].is_ready);
    on(2, starts_blog, 0);
    WITHIN(L, has_text(2, "belongs to the application shop"));
}

/* ---- a restart of the store ---- */

/* The argument is whether both services must be ready. */
static void checks_readiness(void)
{
    REQUIRE(es_service_check("lists") == ES_OK, ==, this_pod()->argument);
    REQUIRE(es_service_check("single") == ES_OK, ==, this_pod()->argument);
}

SCRIPT(after_a_long_outage_members_and_clients_are_ready_only_when_shards_have_holders, 3)
{
    begin_with(2);
    on(3, starts_as_client, 1);
    WITHIN(L, w->pods[3].is_ready);
    store_set_down(true);
    es_sleep(L);
    w->restart_count++;
    store_set_down(false);
    es_sleep(L);
    for (int pod = 1; pod <= 3; pod++)
        on(pod, checks_readiness, false);
    es_sleep(L);
    for (int pod = 1; pod <= 3; pod++)
        on(pod, checks_readiness, true);
}

/* The pod 1 has the copy of the service. */
SCRIPT(a_member_that_dies_during_a_quick_restart_leaves_the_others_ready, 3)
{
    begin_with(3);
    w->restart_count++;
    lose(1);
    for (const int64_t end_ms = now_ms() + 3 * (int64_t)L; now_ms() < end_ms;) {
        on(2, checks_readiness, true);
        on(3, checks_readiness, true);
    }
}

static void finds_copy(void)
{
    REQUIRE(es_pid_is_none(es_service_whereis("single")), ==, false);
}

static void vacates(void)
{
    es_drop(esi_services_vacate());
}

/* No member has noticed the restart when `task` begins. Calls wait for a holder, so their time shows a gap. */
static void require_no_gap_after_restart(void (*task)(void))
{
    begin_with(3);
    w->pods[1].gets_calls = false;
    w->restart_count++;
    begin_on(1, task, 0);
    es_sleep(L);
    on(2, finds_copy, 0);
    REQUIRE(number_of(2, unheld), ==, 0);
    w->is_loaded = true;
    WITHIN(L, !w->pods[1].task);
    require_no_failure();
    REQUIRE(w->longest_ms, <=, L / 4);
    REQUIRE(number_of(2, held), ==, SHARDS / 2);
}

SCRIPT(a_member_that_stops_after_a_restart_serves_until_others_may_claim, 3)
{
    require_no_gap_after_restart(stops);
}

SCRIPT(a_member_that_vacates_after_a_restart_serves_until_others_may_claim, 3)
{
    require_no_gap_after_restart(vacates);
}

static void starts_hasty(void)
{
    joins();
    es_must(es_application_set_env("fleet", nodes, elastic));
    es_must(es_application_set_env("fleet", lease_ms, w->lease_ms));
    tree = es_start(&hasty, 0);
    this_pod()->runs = true;
}

/* Claims wait for 15 s here. A member that its supervisor kills would keep its seat. */
SCRIPT(a_member_leaves_before_the_time_limit_of_a_supervisor_above_it, 2)
{
    w->lease_ms = 10000;
    on(1, starts_hasty, 0);
    start(2);
    await_equal_shares(2);
    w->restart_count++;
    const int64_t begin_ms = now_ms();
    on(1, stops, 0);
    REQUIRE(now_ms() - begin_ms, >, 1000);
    REQUIRE(now_ms() - begin_ms, <, 5000);
    WITHIN(3 * w->lease_ms, number_of(2, held) == SHARDS);
    REQUIRE(number_of(2, evictions), ==, 0);
}

int main(void)
{
    tested = "lists";
    return run_all_tests(NULL, NULL);
}
