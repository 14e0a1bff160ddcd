/* cluster.c - where the shards of a service are, when nodes come and go. Machine 0 is a client. */
#include "cluster/service/vacate.h"
#include "entity/shard/record.h"
#include "machines.h"

ES_ATOMS(status, drain, held, unheld, voters, holders, problem, lease_ms, where, hang);
ES_ATOM(process, "service/accounts");

enum { SHARDS = 12, KEYS = 40 };

static es_answer account_call(int *self, es_term request, es_from from)
{
    (void)self;
    es_reply_to(from, this_machine());
    if (es_is(request, hang))
        waits();
    return es_noreply();
}
ES_SERVER(account_server, int, .call = account_call);
ES_ENTITIES(accounts, .server = &account_server, .shards = SHARDS, .lease_ms = 2000, .settings = "bank");

/* The term stays with the caller. */
static es_term status_of(int machine, es_atom key)
{
    es_term answer = es_none(), value = es_none();
    if (es_try_call(ES_AT(process, node_of(machine)), status, PATIENCE_MS, &answer) == ES_OK)
        value = es_keep(es_map_get(es_tuple_get(answer, 1), es_from_atom(key)));
    es_drop(answer);
    return value;
}

static bool holds(int machine, int count)
{
    return es_match(status_of(machine, held), count);
}

static void await_even_spread(void)
{
    EVENTUALLY(es_equal(
        status_of(0, holders),
        es_lend(ES_LIST(ES_TUPLE(node_of(1), 4), ES_TUPLE(node_of(2), 4), ES_TUPLE(node_of(3), 4)))));
}

static void begin(void)
{
    on_all_listed(starts);
    starts();
    await_even_spread();
}

static es_err ask_where(int key, int *at)
{
    return es_try_ask(ES_ENTITY("accounts", key), where, PATIENCE_MS, at);
}

/* A real node that is held up loses its leases, and the call under way fails. */
static void all_answer_without(int machine)
{
    for (int key = 0, at = 0; key < KEYS; key++) {
        if (is_real)
            EVENTUALLY(ask_where(key, &at) == ES_OK);
        else
            EXPECT_INT(ask_where(key, &at), ES_OK);
        EXPECT(at != machine);
    }
}

static bool drains(int machine, bool is_on)
{
    return es_try_ask(ES_AT(process, node_of(machine)), ES_TUPLE(drain, is_on), PATIENCE_MS,
                      ES_TUPLE(es_am_ok, es_am_ok)) == ES_OK;
}

static int64_t now_ms(void)
{
    return es_now_ns() / 1000000;
}

/* As at `engset upgrade --restart` whose new OS process fails. */
static void leaves_and_returns(void)
{
    const es_term drained = esi_services_vacate();
    leaves();
    joins();
    esi_services_readmit(drained);
    es_drop(drained);
}

static void calls_for_ever(es_term key)
{
    for (int at;; es_sleep(1))
        EXPECT_INT(es_try_ask(ES_ENTITY("accounts", key), where, PATIENCE_MS, &at), ES_OK);
}

SIMULATED_CLUSTER_STORY(a_node_that_gives_up_its_name_fails_no_call_and_serves_after_its_return)
{
    es_pid callers[KEYS];
    begin();
    for (int key = 0; key < KEYS; key++)
        callers[key] = es_spawn(calls_for_ever, ES_T(key));
    for (int round = 0; round < 6; round++) {
        on(1 + round % 3, leaves_and_returns);
        await_even_spread();
    }
    for (int key = 0; key < KEYS; key++)
        es_send_exit(callers[key], es_am_kill);
    all_answer_without(0);
}

CLUSTER_STORY(the_shards_of_a_dead_node_spread_evenly_within_three_leases)
{
    begin();
    all_answer_without(0);
    const int64_t from_ms = now_ms();
    on(1, is_real ? is_killed : dies);
    EVENTUALLY(holds(2, 6) && holds(3, 6));
    all_answer_without(1);
    if (is_real)
        fprintf(stderr, "all entities answer %lld ms after SIGKILL\n", (long long)(now_ms() - from_ms));
    else
        EXPECT(now_ms() - from_ms < 6000);
}

static void calls_until_told(void)
{
    for (int key = 0; !got_within(go, 10); key++) {
        const es_err error = es_try_ask(ES_ENTITY("accounts", key % KEYS), where, PATIENCE_MS, ES_ANY);
        story_expect(error == ES_OK, es_last_detail(), __FILE__, __LINE__);
    }
}

/* The service starts before its node has joined. */
SIMULATED_CLUSTER_STORY(a_rolling_restart_waits_for_no_lease_and_fails_no_call)
{
    begin();
    const es_pid caller = es_spawn(calls_until_told);
    for (int machine = 1; machine < MACHINES; machine++) {
        on(machine, stops_and_leaves);
        EXPECT_EQUAL(status_of(machine % 3 + 1, held), 6);
        on(machine, starts);
        on(machine, joins);
        EVENTUALLY(holds(machine, 4));
    }
    es_send(caller, go);
    wait_for_end(caller);
}

SIMULATED_CLUSTER_STORY(a_drained_node_votes_and_holds_nothing)
{
    begin();
    EXPECT(drains(1, true));
    EXPECT(drains(2, true));
    EVENTUALLY(holds(3, SHARDS));
    EXPECT(!drains(3, true));
    es_sleep(10000);
    EXPECT_EQUAL(status_of(3, held), SHARDS);
    EXPECT_INT(es_list_length(status_of(3, voters)), 3);
    EXPECT(drains(1, false));
    EXPECT(drains(2, false));
    await_even_spread();
}

SIMULATED_CLUSTER_STORY(an_entity_that_hangs_does_not_keep_its_shard)
{
    int at = 0;
    begin();
    es_ask(ES_ENTITY("accounts", 1), where, PATIENCE_MS, &at);
    (void)!es_try_ask(ES_ENTITY("accounts", 1), hang, 100, ES_ANY); /* the reply may wait for the callback */
    EXPECT(drains(at, true));
    EVENTUALLY(holds(at, 0));
    all_answer_without(at);
}

static void has_no_lease(void)
{
    const struct esi_entities *record = esi_entities_find(es_bytes("accounts", 8));
    for (int shard = 0; shard < SHARDS; shard++)
        EXPECT(!esi_shard_is_held(record, shard, record->shards[shard].number));
}

static void is_suspended(void)
{
    EXPECT_INT(es_sys_suspend(service), ES_OK);
}

static void resumes(void)
{
    EXPECT_INT(es_sys_resume(service), ES_OK);
}

SIMULATED_CLUSTER_STORY(leases_end_before_their_successors_begin_also_while_the_service_is_suspended)
{
    begin();
    on(1, is_suspended);
    EVENTUALLY(!holds(2, 4));
    on(1, has_no_lease);
    on(1, resumes);
    await_even_spread();
}

SIMULATED_CLUSTER_STORY(a_minority_holds_nothing)
{
    begin();
    on(1, dies);
    on(1, has_no_lease);
    on(2, dies);
    EVENTUALLY(holds(3, 0));
    EVENTUALLY(es_match(status_of(0, unheld), SHARDS));
    EXPECT_INT(es_try_ask(ES_ENTITY("accounts", 1), where, 500, ES_ANY), ES_EBUSY);
}

static void starts_with_another_lease(void)
{
    es_application_set_env("bank", lease_ms, 3000);
    starts();
}

static void starts_with_another_list(void)
{
    es_application_set_env("bank", nodes, ES_LIST(node_of(3), node_of(2), node_of(1)));
    starts();
}

static void other_main(es_term args)
{
    static const es_entities_spec spec = {.server = &account_server, .lease_ms = 2000, .settings = "bank"};
    static const es_behaviour other = {
        .name = "accounts", .main = other_main, .state_bytes = sizeof spec, .calls = &spec};
    esi_entities_main(&other, args);
}

static void starts_with_other_shards(void)
{
    static const es_behaviour other = {.name = "accounts", .main = other_main};
    service = es_start(&other, 0);
}

static void expect_no_vote(void (*start)(void))
{
    char text[600];
    on(1, starts);
    on(3, start);
    es_sleep(10000);
    EXPECT_EQUAL(status_of(1, held), 0);
    es_print(text, sizeof text, status_of(1, problem));
    EXPECT(strstr(text, "n3@10.0.0.4 gets no vote"));
    on(2, starts);
    EVENTUALLY(holds(1, 6) && holds(2, 6));
    EXPECT_EQUAL(status_of(3, held), 0);
}

SIMULATED_CLUSTER_STORY(a_node_with_another_lease_gets_no_vote)
{
    expect_no_vote(starts_with_another_lease);
}

SIMULATED_CLUSTER_STORY(a_node_with_another_list_gets_no_vote)
{
    expect_no_vote(starts_with_another_list);
}

SIMULATED_CLUSTER_STORY(a_node_with_another_number_of_shards_gets_no_vote)
{
    expect_no_vote(starts_with_other_shards);
}

SIMULATED_CLUSTER_STORY(a_node_in_a_cluster_reports_a_missing_list)
{
    char text[300];
    es_application_unload("bank");
    starts();
    es_print(text, sizeof text, status_of(0, problem));
    EXPECT(strstr(text, "bank.nodes is not set"));
}

/* No node has heard of another one's drain when it takes its own. */
SIMULATED_CLUSTER_STORY(one_node_undoes_its_drain_when_all_are_drained_at_once)
{
    es_request requests[MACHINES];
    begin();
    on_all_listed(is_suspended);
    for (int machine = 1; machine < MACHINES; machine++)
        requests[machine] = es_send_request(ES_AT(process, node_of(machine)), ES_TUPLE(drain, es_am_true));
    es_sleep(100);
    on_all_listed(resumes);
    for (int machine = 1; machine < MACHINES; machine++) {
        es_term answer = es_none();
        EXPECT_INT(es_receive_response(requests[machine], PATIENCE_MS, &answer), ES_OK);
        EXPECT_EQUAL(es_tuple_get(answer, 0), es_am_ok);
    }
    es_sleep(6000);
    EXPECT_EQUAL(status_of(1, held), SHARDS);
    all_answer_without(2);
}

SIMULATED_CLUSTER_STORY(one_node_undoes_its_drain_when_the_last_holder_dies)
{
    begin();
    EXPECT(drains(2, true));
    EXPECT(drains(3, true));
    EVENTUALLY(holds(1, SHARDS));
    on(1, dies);
    EVENTUALLY(holds(2, SHARDS) || holds(3, SHARDS));
}

int main(void)
{
    be_quiet();
    tested = &accounts;
    return run_all_tests(NULL, NULL);
}
