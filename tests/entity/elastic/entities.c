/* entities.c - elastic members of a service of entities come, go and fail, and their callers notice
 * little. */
#include "../history/lists.h"
#include "cluster/service/vacate.h"
#include "fleet.h"

ES_ATOMS(connections);

enum { SHARDS = 24, KEYS = 100, CALL_MS = 2000 };

ES_SERVER(list_server, list, .call = list_call, .state = ES_STATE(list));
ES_ENTITIES(lists, .server = &list_server, .stored_version = 1, .shards = SHARDS, .settings = "fleet",
            .store = &fleet_store);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "lists", ES_START(lists)}));

static bool pod_call(void)
{
    return client_operate(&w->history, (uint32_t)(es_random() % KEYS), es_random() % 2, CALL_MS) == ANSWERED;
}

static void reads_all(void)
{
    REQUIRE(client_read_all(KEYS, NULL), ==, true);
}

static void checks_history(void)
{
    REQUIRE(client_read_all(KEYS, &w->history), ==, true);
}

static void require_all_keys_answer(int pod, int64_t since_ms, int64_t limit_ms)
{
    on(pod, reads_all, 0);
    REQUIRE(now_ms() - since_ms, <=, limit_ms);
}

static void require_equal_shares(void)
{
    int count = 0;
    es_sleep(2 * (int64_t)L);
    for (int pod = 1; pod <= PODS_MAX; pod++)
        count += w->pods[pod].runs;
    for (int pod = 1; pod <= PODS_MAX; pod++) {
        if (!w->pods[pod].runs)
            continue;
        const int64_t share = number_of(pod, held);
        REQUIRE(share, >=, SHARDS / count);
        REQUIRE(share, <=, (SHARDS + count - 1) / count);
    }
}

static void begin_with(int count)
{
    start_up_to(count);
    require_equal_shares();
}

/* ---- changes of size ---- */

SCRIPT(growing_shrinking_and_renaming_fail_no_call, 8)
{
    static const int sizes[] = {1, 3, 5, 8, 5, 3, 1, 3};
    w->is_loaded = true;
    for (size_t i = 0; i < sizeof sizes / sizeof *sizes; i++) {
        start_up_to(sizes[i]);
        for (int pod = 8; pod > sizes[i]; pod--)
            if (w->pods[pod].runs)
                stop(pod);
        require_equal_shares();
    }
    for (int pod = 1; pod <= 3; pod++) {
        w->pods[pod + 3].name = 1;
        start(pod + 3);
        stop(pod);
    }
    require_equal_shares();
    require_no_failure();
    REQUIRE(w->longest_ms, <=, 500);
    REQUIRE(number_of(4, evictions), ==, 0);
    on(4, checks_history, 0);
}

/* With the names that have left, the first pod has called far more hosts than run at any time. */
SCRIPT(a_member_outlives_many_peers_with_new_names, 3)
{
    begin_with(2);
    w->is_loaded = true;
    for (int name = 1; name <= 20; name++) {
        const int pod = 2 + name % 2;
        w->pods[pod].name = name;
        start(pod);
        stop(5 - pod);
    }
    require_no_failure();
}

SCRIPT(a_drain_and_its_undoing_fail_no_call, 3)
{
    begin_with(3);
    w->is_loaded = true;
    REQUIRE_TEXT(on(1, drains, true), "{ok,ok}");
    REQUIRE_TEXT(on(2, drains, true), "{ok,ok}");
    WITHIN(L / 4, number_of(3, held) == SHARDS);
    REQUIRE_TEXT(on(3, drains, true), "no other node could take its shards");
    REQUIRE_TEXT(on(3, reads_status, 0), "{'n0@10.0.0.2',drained,0}");
    REQUIRE(w->pods[1].is_ready, ==, true);
    on(1, drains, false);
    on(2, drains, false);
    require_equal_shares();
    require_no_failure();
}

SCRIPT(a_drained_member_serves_when_the_last_other_has_died, 2)
{
    begin_with(2);
    on(1, drains, true);
    es_sleep(L);
    lose(2);
    require_all_keys_answer(1, now_ms(), 3 * (int64_t)L);
}

static es_term vacated;

static void vacates(void)
{
    vacated = esi_services_vacate();
    REQUIRE(es_node_leave(1000), ==, ES_OK);
    this_pod()->name++;
    joins();
}

static void is_readmitted(void)
{
    esi_services_readmit(vacated);
}

/* These are the steps of `engset upgrade --restart`. The old OS process still calls entities for its last
 * clients. */
SCRIPT(a_member_leaves_before_it_gives_up_its_name_and_still_calls, 2)
{
    begin_with(2);
    w->is_loaded = true;
    w->pods[1].gets_calls = false;
    on(1, vacates, 0);
    REQUIRE(number_of(2, held), ==, SHARDS);
    REQUIRE(es_list_length(es_map_get(status_of(2), es_from_atom(nodes))), ==, 1);
    w->pods[1].gets_calls = true;
    es_sleep(2 * (int64_t)L);
    on(1, is_readmitted, 0);
    require_equal_shares();
    require_no_failure();
    stop(2);
    const int64_t begin_ms = now_ms();
    on(1, vacates, 0);
    REQUIRE(now_ms() - begin_ms, <, L / 4);
    on(2, starts, 0);
    require_all_keys_answer(2, begin_ms, L / 2);
}

/* ---- failures of members ---- */

SCRIPT(two_members_take_over_from_a_third, 3)
{
    begin_with(3);
    lose(1);
    const int64_t begin_ms = now_ms();
    WITHIN(3 * (int64_t)L, number_of(2, evictions) == 1);
    REQUIRE(w->pods[2].is_ready && w->pods[3].is_ready, ==, true);
    require_all_keys_answer(2, begin_ms, 9 * L / 4);
    REQUIRE_TEXT(on(3, reads_status, 0), "evicted => [{'n0@10.0.0.2',");
    require_equal_shares();
}

SCRIPT(one_survivor_of_five_serves_all_keys, 5)
{
    begin_with(5);
    for (int pod = 1; pod < 5; pod++)
        lose(pod);
    require_all_keys_answer(5, now_ms(), 9 * L / 4);
}

SCRIPT(a_paused_member_is_evicted_and_joins_again, 3)
{
    begin_with(3);
    w->is_loaded = true;
    begin_on(1, pauses, 3 * (int64_t)L);
    require_all_keys_answer(2, now_ms(), 9 * L / 4);
    es_sleep(L);
    require_equal_shares();
    REQUIRE(number_of(1, evictions), ==, 1);
    w->is_loaded = false;
    es_sleep(CALL_MS);
    on(1, checks_history, 0);
}

/* Simulated machines can share only the name of a node that has none. */
SCRIPT(the_namesake_of_a_paused_member_waits_for_its_eviction, 2)
{
    w->pods[1].name = w->pods[2].name = -1;
    begin_with(1);
    w->is_loaded = true;
    es_sleep(L);
    begin_on(1, pauses, 3 * (int64_t)L);
    const int64_t begin_ms = now_ms();
    on(2, starts, 0);
    require_all_keys_answer(2, begin_ms, 9 * L / 4);
    REQUIRE(now_ms() - begin_ms, >=, 3 * L / 2);
    es_sleep(3 * (int64_t)L);
    REQUIRE(number_of(1, held), ==, 0);
    w->is_loaded = false;
    es_sleep(CALL_MS);
    on(2, checks_history, 0);
}

SCRIPT(a_lone_member_waits_only_after_a_kill, 1)
{
    begin_with(1);
    stop(1);
    int64_t begin_ms = now_ms();
    on(1, starts, 0);
    require_all_keys_answer(1, begin_ms, L / 2);
    on(1, is_killed, 0);
    begin_ms = now_ms();
    on(1, starts, 0);
    require_all_keys_answer(1, begin_ms, 9 * L / 4);
    REQUIRE(now_ms() - begin_ms, >=, 3 * L / 2);
}

/* ---- failures of the store ---- */

SCRIPT(a_quick_restart_of_the_store_reopens_no_shard, 3)
{
    w->lease_ms = 10000;
    begin_with(3);
    const int64_t latest = number_of(1, number);
    store_set_down(true);
    w->restart_count++;
    es_sleep(3000);
    store_set_down(false);
    es_sleep(3 * w->lease_ms);
    for (int pod = 1; pod <= 3; pod++) {
        REQUIRE(number_of(pod, number), ==, latest);
        REQUIRE(number_of(pod, held), ==, SHARDS / 3);
        REQUIRE_TEXT(on(pod, reads_status, 0), "problem => undefined");
    }
}

SCRIPT(after_a_long_outage_each_member_has_its_shards_again, 5)
{
    begin_with(5);
    const int64_t move_count = number_of(1, moves);
    store_set_down(true);
    w->restart_count += (int64_t)(es_random() % 2);
    es_sleep(5 * (int64_t)L);
    REQUIRE(number_of(1, held), ==, 0);
    REQUIRE(w->pods[1].is_ready, ==, false);
    REQUIRE_TEXT(on(1, reads_status, 0), "the store is down");
    for (int pod = 1; pod <= 5; pod++) {
        es_sleep(pod > 1 ? L / 4 : 0);
        w->pods[pod].lacks_store = false;
    }
    require_all_keys_answer(1, now_ms(), 2 * (int64_t)L);
    es_sleep(2 * (int64_t)L);
    REQUIRE(number_of(1, moves), ==, move_count);
    for (int pod = 1; pod <= 5; pod++)
        REQUIRE(number_of(pod, evictions), ==, 0);
}

SCRIPT(the_others_take_over_from_a_member_that_alone_lacks_the_store, 3)
{
    begin_with(3);
    w->pods[1].lacks_store = true;
    es_sleep(L);
    require_all_keys_answer(1, now_ms() - L, 9 * L / 4);
    w->pods[1].lacks_store = false;
    require_equal_shares();
}

/* ---- failures of the network ---- */

/* While segments wait at a cut link, the simulator lets time pass between any two steps of a process. So the
 * holders are checked first, and the reads get a lease. */
static void require_ready_pods_answer(int count, int ready_count)
{
    es_sleep(3 * (int64_t)L);
    for (int pod = 1; pod <= count; pod++)
        if (w->pods[pod].is_ready)
            REQUIRE(number_of(pod, unheld), ==, 0);
    for (int pod = 1; pod <= count; pod++) {
        if (!w->pods[pod].is_ready)
            continue;
        require_all_keys_answer(pod, now_ms(), L);
        ready_count--;
    }
    REQUIRE(ready_count, ==, 0);
}

SCRIPT(a_member_that_is_cut_from_its_peers_yields, 3)
{
    begin_with(3);
    sever(1, 2, 8 * (int64_t)L);
    sever(1, 3, 8 * (int64_t)L);
    require_ready_pods_answer(3, 2);
    REQUIRE_TEXT(on(1, reads_status, 0), "cannot reach each other");
    WITHIN(10 * (int64_t)L, w->pods[1].is_ready);
    require_equal_shares();
}

SCRIPT(one_end_of_a_cut_link_yields, 3)
{
    begin_with(3);
    sever(1, 3, FOR_EVER_MS);
    require_ready_pods_answer(3, 2);
    REQUIRE(w->pods[3].is_ready, ==, false);
}

SCRIPT(the_second_of_two_nameless_processes_is_a_standby, 2)
{
    for (int pod = 1; pod <= 2; pod++) {
        w->pods[pod].name = -1;
        begin_on(pod, starts, 0);
    }
    require_ready_pods_answer(2, 1);
    const int holder = w->pods[1].is_ready ? 1 : 2, standby = 3 - holder;
    REQUIRE_TEXT(on(standby, reads_status, 0), "this node is a standby");
    stop(holder);
    require_all_keys_answer(standby, now_ms(), L / 2);
}

/* ---- clients ---- */

static void lists_keys(void)
{
    es_listing listing = {.service = "lists"};
    list one;
    int count = 0;
    es_entities_each(&listing, list, &one)
        count++;
    REQUIRE(listing.error, ==, ES_OK);
    REQUIRE(count, >, 0);
}

SCRIPT(a_client_follows_the_members_after_the_first_one_has_gone, 4)
{
    begin_with(1);
    w->pods[4].lacks_store = true;
    on(4, starts_as_client, 1);
    WITHIN(L / 2, w->pods[4].is_ready);
    w->is_loaded = true;
    start(2);
    stop(1);
    start(3);
    es_sleep(L);
    stop(2);
    require_no_failure();
    REQUIRE(number_of(3, held), ==, SHARDS);
    REQUIRE_TEXT(on(4, reads_status, 0), "members => [{'n0@10.0.0.4',active,24}]");
    on(4, lists_keys, 0);
    stop(3);
    WITHIN(2 * (int64_t)L, !w->pods[4].is_ready);
    REQUIRE_TEXT(on(4, reads_status, 0), "no member responds to this client");
}

/* ---- modes and settings ---- */

static void is_refused_without_a_list(void)
{
    REQUIRE(start_in_mode(ES_NIL), ==, false);
}

static void starts_without_a_list(void)
{
    REQUIRE(start_in_mode(ES_NIL), ==, true);
}

static void is_refused_as_member(void)
{
    REQUIRE(start_in_mode(ES_T(elastic)), ==, false);
}

SCRIPT(the_store_of_elastic_members_refuses_another_mode, 2)
{
    start(1);
    REQUIRE_TEXT(on(2, is_refused_without_a_list, 0), "was last used with nodes = elastic");
}

SCRIPT(the_store_of_another_mode_refuses_a_member, 2)
{
    on(1, starts_without_a_list, 0);
    WITHIN(L, w->pods[1].is_ready);
    REQUIRE_TEXT(on(2, is_refused_as_member, 0), "was last used without nodes = elastic");
}

static void sets_connections(void)
{
    es_must(es_application_set_env("fleet", connections, this_pod()->argument));
}

static void counts_writers(void)
{
    es_pid pids[200];
    es_info info;
    int count = 0;
    for (int64_t i = es_processes(pids, 200); i-- > 0;)
        count += es_process_info(pids[i], &info) && strcmp(info.label, "store: writer") == 0;
    REQUIRE(count, ==, this_pod()->argument);
}

SCRIPT(the_setting_connections_is_the_number_of_writers, 1)
{
    on(1, sets_connections, 9);
    REQUIRE_TEXT(on(1, is_refused_as_member, 0), "connections must be an integer from 1 to 8");
    on(1, sets_connections, 5);
    start(1);
    on(1, counts_writers, 5);
}

static void starts_with_a_list(void)
{
    joins();
    REQUIRE(start_in_mode(ES_LIST(pod_name(1), pod_name(2), pod_name(3))), ==, true);
}

SCRIPT(a_listed_node_is_ready_while_it_votes_in_a_majority, 3)
{
    on(1, starts_with_a_list, 0);
    es_sleep(3 * (int64_t)L);
    REQUIRE(w->pods[1].is_ready, ==, false);
    on(2, starts_with_a_list, 0);
    WITHIN(3 * (int64_t)L, w->pods[1].is_ready);
    require_all_keys_answer(1, now_ms(), L / 4);
    lose(2);
    WITHIN(2 * (int64_t)L, !w->pods[1].is_ready);
}

int main(void)
{
    tested = "lists";
    return run_all_tests(NULL, NULL);
}
