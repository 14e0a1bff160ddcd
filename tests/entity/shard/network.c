/* network.c - what a service sends, and what its callers see when links and machines fail. Machine 0 is a
 * client. */
#include <engset/entity.h>
#include "machines.h"
#include "platform/sim/cluster.h"

ES_ATOMS(status, drain, held, unheld, holders, problem, voters, where, slow, count, tester);
ES_ATOM(process, "service/accounts");

enum { SHARDS = 12, KEYS = 40, LEASE_MS = 2000, IDLE_MS = 60000, SLOW_MS = 20000 };

/* It outlasts the waits of a story, but not the simulation: a machine that stops has no timer, so the clock
 * may advance to the retransmission after the cut. */
enum { LONG_CUT_MS = 4 * PATIENCE_MS };

static es_answer account_call(int *self, es_term request, es_from from)
{
    (void)from;
    for (int i = 0; es_is(request, slow) && i < SLOW_MS; i += 1000)
        es_sleep(1000);
    return es_reply(es_is(request, count) ? *self : this_machine());
}

static es_answer account_cast(int *self, es_term message)
{
    *self += es_match(message, *self);
    return es_noreply();
}
ES_SERVER(account_server, int, .call = account_call, .cast = account_cast);
ES_ENTITIES(accounts, .server = &account_server, .shards = SHARDS, .lease_ms = LEASE_MS, .settings = "bank",
            .idle_ms = ES_INFINITY, .shutdown_ms = 2 * (int64_t)SLOW_MS);

/* The term stays with the caller. */
static es_term status_of(int machine, es_atom key)
{
    es_term answer = es_none(), value = es_none();
    if (es_try_call(ES_AT(process, node_of(machine)), status, PATIENCE_MS, &answer) == ES_OK)
        value = es_keep(es_map_get(es_tuple_get(answer, 1), es_from_atom(key)));
    es_drop(answer);
    return value;
}

static void begin(void)
{
    on_all_listed(starts);
    starts();
    EVENTUALLY(es_equal(
        status_of(0, holders),
        es_lend(ES_LIST(ES_TUPLE(node_of(1), 4), ES_TUPLE(node_of(2), 4), ES_TUPLE(node_of(3), 4)))));
}

static int key_on(int machine)
{
    int key = 0;
    while (key < KEYS && es_try_ask(ES_ENTITY("accounts", key), where, PATIENCE_MS, machine) != ES_OK)
        key++;
    EXPECT(key < KEYS);
    return key;
}

static void sever(int a, int b, int64_t time_ms)
{
    const uint64_t until_ns = (uint64_t)(es_now_ns() + time_ms * 1000000);
    esi_sim_link_cut(a, b, until_ns);
    esi_sim_link_cut(b, a, until_ns);
}

static void vanishes(int machine)
{
    for (int other = 0; other < MACHINES; other++)
        if (other != machine)
            sever(machine, other, LONG_CUT_MS);
}

/* ---- a call under way ---- */

SIMULATED_CLUSTER_STORY(a_call_ends_as_unknown_when_its_holder_is_replaced)
{
    es_term reason = es_none();
    begin();
    const int key = key_on(3);
    vanishes(3);
    EXPECT_INT(es_try_call(ES_ENTITY("accounts", key), where, 4 * (int64_t)LEASE_MS, &reason), ES_ECLOSED);
    EXPECT(es_match(reason, ES_TUPLE(ES_ANY, ES_ANY)));
    EXPECT(strstr(es_last_detail(), "n3@10.0.0.4 has been replaced"));
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", key), where, LEASE_MS, ES_ANY), ES_OK);
}

static void drains_soon(void)
{
    es_sleep(500);
    es_ask(ES_AT(process, node_of(3)), ES_TUPLE(drain, es_am_true), PATIENCE_MS, ES_ANY);
}

SIMULATED_CLUSTER_STORY(a_move_keeps_its_lease_for_a_slow_call)
{
    begin();
    const int key = key_on(3);
    es_spawn_link(drains_soon);
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", key), slow, PATIENCE_MS, 3), ES_OK);
    EVENTUALLY(es_match(status_of(3, held), 0));
}

/* ---- an idle client ---- */

static int64_t reductions_of(es_pid pid)
{
    es_info info = {0};
    EXPECT(es_process_info(pid, &info));
    return info.reductions;
}

static int64_t work_in(int64_t time_ms, bool calls)
{
    const int64_t before = reductions_of(service);
    for (int64_t i = 0; i < time_ms; i += 1000) {
        if (calls)
            es_ask(ES_ENTITY("accounts", 1), where, PATIENCE_MS, ES_ANY);
        es_sleep(1000);
    }
    return reductions_of(service) - before;
}

SIMULATED_CLUSTER_STORY(an_idle_client_polls_seldom_and_shows_the_holders)
{
    begin();
    const int64_t busy = work_in(IDLE_MS, true);
    work_in(IDLE_MS, false);
    const int64_t idle = work_in(IDLE_MS, false);
    EXPECT(idle * 20 < busy);
    EXPECT_EQUAL(status_of(0, unheld), 0);
    EXPECT_INT(es_list_length(status_of(0, voters)), 3);
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", 1), where, 200, ES_ANY), ES_OK);
}

SIMULATED_CLUSTER_STORY(an_idle_client_sends_nothing_to_a_former_holder)
{
    begin();
    const int key = key_on(3);
    es_sleep(IDLE_MS);
    vanishes(3);
    es_sleep(3 * (int64_t)LEASE_MS);
    for (int i = 0; i < 5; i++)
        es_cast(ES_ENTITY("accounts", key), i);
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", key), count, 200, 5), ES_OK);
}

SIMULATED_CLUSTER_STORY(an_idle_client_delivers_the_cast_before_its_stop)
{
    begin();
    es_sleep(IDLE_MS);
    es_cast(ES_ENTITY("accounts", 1), 0);
    stops();
    starts();
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", 1), count, PATIENCE_MS, 1), ES_OK);
}

/* ---- one link ---- */

static bool problem_has(int machine, const char *part)
{
    char text[600];
    es_print(text, sizeof text, status_of(machine, problem));
    return strstr(text, part) != NULL;
}

SIMULATED_CLUSTER_STORY(both_ends_of_a_cut_link_name_it)
{
    begin();
    sever(1, 3, 10 * (int64_t)LEASE_MS);
    es_sleep(6 * (int64_t)LEASE_MS);
    EXPECT(problem_has(1, "the link to n3@10.0.0.4"));
    EXPECT(problem_has(3, "the link to n1@10.0.0.2"));
    EXPECT_EQUAL(status_of(2, problem), es_am_undefined);
    EXPECT_EQUAL(status_of(2, held), 4);
    key_on(3);
    EVENTUALLY(es_is(status_of(1, problem), es_am_undefined));
}

SIMULATED_CLUSTER_STORY(a_drain_gives_the_keys_back_to_the_other_end_of_a_cut_link)
{
    begin();
    sever(1, 3, LONG_CUT_MS);
    EVENTUALLY(problem_has(1, "the link to"));
    drains_soon();
    EVENTUALLY(es_match(status_of(1, unheld), 0));
}

SIMULATED_CLUSTER_STORY(a_machine_that_is_gone_is_no_cut_link)
{
    begin();
    vanishes(3);
    for (int i = 0; i < 100; i++) {
        EXPECT_EQUAL(status_of(0, problem), es_am_undefined);
        EXPECT_EQUAL(status_of(1, problem), es_am_undefined);
        es_sleep(LEASE_MS / 10);
    }
}

/* ---- a further node ---- */

static void restarts_with_four(void)
{
    stops();
    es_application_set_env("bank", nodes, ES_LIST(node_of(1), node_of(2), node_of(3), node_of(0)));
    starts();
}

/* The steps of docs/clusters/services.md. */
SIMULATED_CLUSTER_STORY(a_fourth_node_joins_when_the_others_restart_without_a_wait)
{
    begin();
    restarts_with_four();
    es_sleep(5 * (int64_t)LEASE_MS);
    EXPECT_EQUAL(status_of(1, held), 4);
    on_all_listed(restarts_with_four);
    for (int key = 0; key < KEYS; key++)
        EXPECT_INT(es_try_ask(ES_ENTITY("accounts", key), where, 3 * (int64_t)LEASE_MS, ES_ANY), ES_OK);
    for (int machine = 0; machine < MACHINES; machine++)
        EVENTUALLY(es_match(status_of(machine, held), SHARDS / MACHINES));
}

int main(void)
{
    be_quiet();
    tested = &accounts;
    return run_all_tests(NULL, NULL);
}
