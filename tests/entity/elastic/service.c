/* service.c - an ES_SERVICE() on elastic members: where its copy runs, and which copy gets a state. The
 * unstored entities beside it have no mark of their mode in the store either. */
#include "cluster/service/vacate.h"
#include "fleet.h"

ES_ATOMS(next, where);

/* Of w->values. */
enum { COPY_POD, COPY_NUMBER, LAST_TICKET, FAILING_POD, STATE_BYTES };

static es_answer counter_init(int64_t *count, es_term args)
{
    es_term state = es_none();
    (void)args;
    es_trap_exit(true);
    if (w->values[FAILING_POD] == es_simulated_machine())
        return es_stop(es_am_badarg);
    if (es_service_take_state("tickets", &state) == ES_OK)
        es_match(state, ES_TUPLE(count, ES_ANY));
    es_drop(state);
    REQUIRE(es_service_number("tickets"), >, w->values[COPY_NUMBER]);
    w->values[COPY_NUMBER] = es_service_number("tickets");
    w->values[COPY_POD] = es_simulated_machine();
    return es_ok();
}

static es_answer counter_call(int64_t *count, es_term request, es_from from)
{
    (void)request, (void)from;
    REQUIRE(w->values[COPY_POD], ==, es_simulated_machine());
    w->values[LAST_TICKET] = ++*count;
    return es_reply(*count);
}

static void counter_terminate(int64_t *count, es_term reason)
{
    const size_t size = (size_t)w->values[STATE_BYTES];
    (void)reason;
    if (es_service_is_moving("tickets"))
        es_must(es_service_hand_over("tickets", ES_TUPLE(*count, es_bytes(es_alloc(size + 1), size))));
}

static es_answer echo_call(int *unused, es_term request, es_from from)
{
    (void)unused, (void)request, (void)from;
    return es_reply(es_simulated_machine());
}

ES_SERVER(counter, int64_t, .init = counter_init, .call = counter_call, .terminate = counter_terminate);
ES_SERVER(echo, int, .call = echo_call);
ES_SERVICE(tickets, ES_START(counter), .settings = "fleet", .store = &fleet_store, .hand_over_ms = L / 2);
ES_ENTITIES(echoes, .server = &echo, .shards = 4, .settings = "fleet");
ES_SUPERVISOR(root,
              ES_CHILDREN({.id = "tickets", ES_START(tickets), .shutdown_ms = 10000, .restart = ES_TEMPORARY},
                          {.id = "echoes", ES_START(echoes)}));

static bool pod_call(void)
{
    return es_try_ask(ES_SERVICE_NAME("tickets"), next, L, ES_ANY) == ES_OK;
}

static void takes_ticket(void)
{
    es_ask(ES_SERVICE_NAME("tickets"), next, 3 * (int64_t)L, ES_ANY);
}

static int64_t ticket_on(int pod)
{
    on(pod, takes_ticket, 0);
    return w->values[LAST_TICKET];
}

static void begin_with(int count)
{
    start_up_to(count);
    es_sleep(L);
    REQUIRE(w->values[COPY_POD], ==, 1);
    REQUIRE(ticket_on(count), ==, 1);
}

SCRIPT(the_copy_moves_with_its_state_only_when_its_node_drains_or_stops, 4)
{
    begin_with(3);
    on(4, starts_as_client, 3);
    on(1, drains, true);
    WITHIN(L / 4, w->values[COPY_POD] == 2);
    REQUIRE(ticket_on(4), ==, 2);
    on(1, drains, false);
    es_sleep(5 * (int64_t)L);
    REQUIRE(w->values[COPY_POD], ==, 2);
    on(2, stops, 0);
    WITHIN(L / 4, w->values[COPY_POD] == 1);
    REQUIRE(ticket_on(3), ==, 3);
    REQUIRE(ticket_on(4), ==, 4);
}

SCRIPT(so_it_does_if_its_node_loses_the_store_as_it_stops, 3)
{
    begin_with(3);
    w->pods[1].lacks_store = true;
    on(1, stops, 0);
    WITHIN(4 * (int64_t)L, w->values[COPY_POD] != 1);
    REQUIRE(ticket_on(3), ==, 2);
}

SCRIPT(a_lone_survivor_starts_the_copy_without_a_state, 3)
{
    begin_with(3);
    lose(1);
    lose(2);
    WITHIN(9 * L / 4, w->values[COPY_POD] == 3);
    REQUIRE(ticket_on(3), ==, 1);
}

SCRIPT(a_quick_restart_of_the_store_keeps_the_number, 2)
{
    w->lease_ms = 10000;
    begin_with(2);
    const int64_t first = w->values[COPY_NUMBER];
    store_set_down(true);
    w->restart_count++;
    es_sleep(3000);
    store_set_down(false);
    es_sleep(3 * w->lease_ms);
    REQUIRE(w->values[COPY_NUMBER], ==, first);
    REQUIRE(ticket_on(2), ==, 2);
}

SCRIPT(a_long_outage_stops_the_copy_and_it_starts_again_on_its_node, 2)
{
    begin_with(2);
    store_set_down(true);
    es_sleep(3 * (int64_t)L);
    REQUIRE(number_of(1, held), ==, 0);
    store_set_down(false);
    REQUIRE(ticket_on(2), ==, 1);
    REQUIRE(w->values[COPY_POD], ==, 1);
}

SCRIPT(a_state_that_does_not_arrive_stays_and_moves_later, 2)
{
    begin_with(2);
    w->values[STATE_BYTES] = 200000;
    esi_sim_link_throttle(1, 2, 100000, (uint64_t)es_deadline_in_ms(2 * (int64_t)L));
    on(1, drains, true);
    es_sleep(L);
    REQUIRE(ticket_on(1), ==, 2);
    REQUIRE(w->values[COPY_POD], ==, 1);
    REQUIRE_TEXT(on(1, reads_status, 0), "its move has failed");
    WITHIN(4 * (int64_t)L, w->values[COPY_POD] == 2);
    REQUIRE(ticket_on(1), ==, 3);
}

SCRIPT(a_successor_that_cannot_start_returns_the_state, 2)
{
    begin_with(2);
    w->values[FAILING_POD] = 2;
    on(1, drains, true);
    es_sleep(L);
    REQUIRE(ticket_on(1), ==, 2);
    REQUIRE(w->values[COPY_POD], ==, 1);
}

static void vacates(void)
{
    es_drop(esi_services_vacate());
    REQUIRE(w->values[COPY_POD], ==, 2);
    REQUIRE(es_node_leave(1000), ==, ES_OK);
    this_pod()->name++;
    joins();
}

SCRIPT(the_copy_moves_before_its_node_gives_up_its_name, 2)
{
    begin_with(2);
    on(1, vacates, 0);
    REQUIRE(ticket_on(1), ==, 2);
}

/* ---- other modes ---- */

static void starts_with_a_list(void)
{
    joins();
    REQUIRE(start_in_mode(ES_LIST(pod_name(1), pod_name(2), pod_name(3))), ==, true);
}

static void starts_beside(void)
{
    joins();
    es_monitor_node(pod_name((int)this_pod()->argument), true);
    WITHIN(L, es_nodes(NULL, 0) > 0);
    REQUIRE(start_in_mode(ES_T(elastic)), ==, true);
}

static void serves_no_entity(void)
{
    REQUIRE(es_try_ask(ES_ENTITY("echoes", 1), where, L, ES_ANY), ==, ES_EBUSY);
}

static void serves_entities(void)
{
    es_ask(ES_ENTITY("echoes", 1), where, L, es_simulated_machine());
}

SCRIPT(a_joiner_takes_nothing_while_a_connected_node_has_a_list, 4)
{
    on(1, starts_with_a_list, 0);
    on(2, starts_with_a_list, 0);
    WITHIN(3 * (int64_t)L, w->values[COPY_POD] == 1);
    on(4, starts_beside, 1);
    es_sleep(4 * (int64_t)L);
    REQUIRE(number_of(4, held), ==, 0);
    REQUIRE_TEXT(on(4, reads_status, 0), "runs it without nodes = elastic");
    on(4, serves_no_entity, 0);
    REQUIRE(ticket_on(2), ==, 1);
    on(2, stops, 0);
    on(1, stops, 0);
    WITHIN(2 * (int64_t)L, w->values[COPY_POD] == 4);
    on(4, serves_entities, 0);
}

SCRIPT(the_voters_of_a_list_abstain_while_a_member_holds, 3)
{
    begin_with(1);
    on(2, starts_with_a_list, 0);
    on(3, starts_with_a_list, 0);
    es_sleep(5 * (int64_t)L);
    REQUIRE(w->values[COPY_POD], ==, 1);
    REQUIRE(w->pods[2].is_ready, ==, false);
    on(2, serves_no_entity, 0);
    on(1, serves_entities, 0);
}

int main(void)
{
    tested = "tickets";
    return run_all_tests(NULL, NULL);
}
