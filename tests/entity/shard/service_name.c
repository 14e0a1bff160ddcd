/* service_name.c - calls, sends and requests to ES_SERVICE_NAME(). */
#include <pthread.h>
#include "machines.h"

ES_ATOMS(where, hang, fail_, not_done, tester, seen);

#define SHOP ES_SERVICE_NAME("shop")

static es_answer store_call(int *self, es_term request, es_from from)
{
    es_pid witness;
    (void)self, (void)from;
    if (es_match(request, ES_TUPLE(ES_ANY, &witness)))
        es_send(witness, seen);
    if (es_match(request, ES_TUPLE(fail_, ES_ANY)))
        es_exit(es_am_noproc);
    return es_is(request, hang) ? es_noreply() : es_reply(this_machine());
}

static es_answer store_tell(int *self, es_term witness)
{
    (void)self;
    es_send(witness, seen);
    return es_noreply();
}
ES_SERVER(store_server, int, .call = store_call, .cast = store_tell, .info = store_tell);
ES_SUPERVISOR(tree, ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")}));
ES_SERVICE(shop, ES_START(tree), .published = "store", .lease_ms = 2000, .settings = "bank");

static int holder(void)
{
    int machine = -1;
    const es_err error = es_try_ask(SHOP, where, PATIENCE_MS, &machine);
    story_expect(error == ES_OK, es_last_detail(), __FILE__, __LINE__);
    return machine;
}

static void uses_each_form(void)
{
    es_term answer = es_none();
    const int machine = holder();
    EXPECT_EQUAL(es_call(SHOP, where, PATIENCE_MS), machine);
    EXPECT_INT(es_receive_response(es_send_request(SHOP, where), PATIENCE_MS, &answer), ES_OK);
    EXPECT_EQUAL(answer, machine);
    EXPECT_INT(es_cast(SHOP, es_self()), ES_OK);
    EXPECT(got(seen));
    EXPECT_INT(es_send(SHOP, es_self()), ES_OK);
    EXPECT(got(seen));
    EXPECT_INT(es_sys_statistics(SHOP, true), ES_OK);
    EXPECT(is_quiet());
}

static void delivers_once(void)
{
    es_term reason = es_none();
    EXPECT_INT(es_try_call(SHOP, ES_TUPLE(fail_, es_self()), PATIENCE_MS, &reason), ES_ECLOSED);
    EXPECT_EQUAL(reason, es_am_noproc);
    EXPECT(got(seen));
    holder();
    EXPECT(is_quiet());
}

STORY(the_name_works_in_each_form_on_one_node, "")
{
    starts();
    uses_each_form();
    delivers_once();
}

static void *thread_main(void *witness)
{
    holder();
    EXPECT_INT(es_send(SHOP, *(es_pid *)witness), ES_OK);
    return NULL;
}

REAL_STORY(a_thread_calls_and_sends, 1, "")
{
    es_pid self = es_self();
    pthread_t thread;
    starts();
    if (!EXPECT_INT(pthread_create(&thread, NULL, thread_main, &self), 0))
        return;
    EXPECT(got(seen));
    pthread_join(thread, NULL);
}

static void calls_briefly(void)
{
    es_drop(es_call(SHOP, where, 100));
}

SIMULATED_STORY(a_caller_can_tell_not_done_from_unknown, "")
{
    es_term answer = es_none();
    EXPECT_INT(es_try_call(ES_SERVICE_NAME("shpo"), where, ES_INFINITY, &answer), ES_EINVAL);
    starts();
    EXPECT_INT(es_try_call(SHOP, hang, 100, &answer), ES_ETIMEOUT);
    stops();
    EXPECT_INT(es_try_call(SHOP, where, 100, &answer), ES_EBUSY);
    EXPECT(strstr(es_last_detail(), "not delivered"));
    EXPECT(es_is_none(answer));
    EXPECT_INT(es_send(SHOP, where), ES_ENAME);
    es_trap_exit(true);
    const es_pid caller = es_spawn_link(calls_briefly);
    EXPECT(got_exit(caller, ES_TUPLE(not_done, ES_ANY)));
    EXPECT_INT(es_receive_response(es_send_request(ES_SERVICE_NAME("shpo"), where), 100, &answer),
               ES_ECLOSED);
    EXPECT(es_match(answer, ES_TUPLE(es_am_badarg, ES_ANY)));
}

SIMULATED_STORY(a_request_waits_for_a_holder_until_it_is_given_up, "")
{
    es_term answer;
    starts();
    stops();
    const es_request kept = es_send_request(SHOP, where);
    EXPECT_INT(es_receive_response(es_send_request(SHOP, ES_TUPLE(where, es_self())), 500, &answer),
               ES_ETIMEOUT);
    es_sleep(500);
    starts();
    EXPECT_INT(es_receive_response(kept, 500, &answer), ES_OK);
    EXPECT(!got_within(ES_ANY, 500));
}

static void begin(void)
{
    on_all_listed(starts);
    es_send(ES_AT(tester, node_of(3)), go); /* connects */
    EVENTUALLY(holder() == 1);
}

SIMULATED_CLUSTER_STORY(the_name_works_on_listed_and_other_nodes)
{
    begin();
    uses_each_form();
    on_all_listed(uses_each_form);
    delivers_once();
}

static void finds_a_successor(void)
{
    EXPECT(holder() > 1);
}

SIMULATED_CLUSTER_STORY(a_call_waits_for_the_successor_of_a_dead_holder)
{
    begin();
    on(1, dies);
    on(3, finds_a_successor);
    finds_a_successor();
}

static void falls_silent(void)
{
    EXPECT_INT(es_sys_suspend(SHOP), ES_OK);
    EXPECT_INT(es_sys_suspend(service), ES_OK);
}

SIMULATED_CLUSTER_STORY(no_request_goes_to_a_silent_holder)
{
    begin();
    on(1, falls_silent);
    finds_a_successor();
}

int main(void)
{
    be_quiet();
    tested = &shop;
    return run_all_tests(NULL, NULL);
}
