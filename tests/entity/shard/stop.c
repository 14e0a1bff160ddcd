/* stop.c - the entities of a service have time to stop, as long as they make progress. */
#include <engset.h>
#include <engset/entity.h>
#include "expect.h"
#include "outcome.h"

ES_ATOMS(ledger, hang, work);

enum { ENTITIES = 300, STEP_MS = 100 }; /* half a minute in all */

static int terminated, worked;
static int64_t terminate_ms;

static void ledger_main(void)
{
    for (es_term from;;) {
        es_receive
            es_case_call(from, ES_ANY) {
                es_sleep(terminate_ms);
                es_reply_to(from, 0);
            }
    }
}

static es_answer cart_call(int *self, es_term request, es_from from)
{
    (void)self, (void)request, (void)from;
    return es_reply(0);
}

static es_answer cart_cast(int *self, es_term message)
{
    (void)self;
    es_sleep(es_is(message, hang) ? ES_INFINITY : STEP_MS);
    worked++;
    return es_noreply();
}

static void cart_terminate(int *self, es_term reason)
{
    (void)self, (void)reason;
    es_ask(ledger, 0, ES_INFINITY, 0);
    terminated++;
}
ES_SERVER(cart, int, .call = cart_call, .cast = cart_cast, .terminate = cart_terminate);
ES_ENTITIES(carts, .server = &cart);
ES_ENTITIES(patient_carts, .server = &cart, .shutdown_ms = 60000);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "carts", ES_START(carts)}, {.id = "more", ES_START(patient_carts)}));
ES_SUPERVISOR(hasty_root, ES_CHILDREN({.id = "carts", ES_START(carts), .shutdown_ms = 1050}));

static es_pid begin(const es_behaviour *supervisor, int count)
{
    terminated = worked = 0;
    terminate_ms = STEP_MS;
    es_must(es_register(ledger, es_spawn(ledger_main)));
    const es_pid tree = es_start(supervisor, 0);
    for (int key = 0; key < count; key++)
        es_ask(ES_ENTITY("carts", key), 0, ES_INFINITY, 0);
    return tree;
}

static void stop(es_pid tree)
{
    EXPECT_INT(es_stop_process(tree, es_am_shutdown, ES_INFINITY), ES_OK);
}

LOGGED_STORY(a_stop_goes_on_while_entities_end)
{
    stop(begin(&root, ENTITIES));
    EXPECT_INT(terminated, ENTITIES);
    EXPECT_INT(times_logged("killed"), 0);
}

LOGGED_STORY(a_stop_goes_on_while_an_entity_takes_its_messages)
{
    const es_pid tree = begin(&root, 1);
    for (int i = 0; i < ENTITIES; i++)
        es_cast(ES_ENTITY("carts", 0), work);
    stop(tree);
    EXPECT_INT(worked, ENTITIES);
    EXPECT_INT(terminated, 1);
}

LOGGED_STORY(entities_that_hang_are_killed_and_counted_in_one_line)
{
    const es_pid tree = begin(&root, ENTITIES);
    for (int key = 0; key < 7; key++)
        es_cast(ES_ENTITY("carts", key), hang);
    stop(tree);
    EXPECT_INT(terminated, ENTITIES - 7);
    EXPECT(is_logged("service carts: 7 entities were killed"));
    EXPECT_INT(times_logged("raise .shutdown_ms"), 1);
}

LOGGED_STORY(a_service_may_allow_a_slow_terminate)
{
    const es_pid tree = begin(&root, 0);
    es_ask(ES_ENTITY("patient_carts", 1), 0, ES_INFINITY, 0);
    terminate_ms = 50000;
    stop(tree);
    EXPECT_INT(terminated, 1);
}

LOGGED_STORY(the_entities_that_a_supervisor_cuts_short_are_counted)
{
    stop(begin(&hasty_root, ENTITIES));
    es_sleep(STEP_MS);
    EXPECT_INT(terminated, 10);
    EXPECT(is_logged("service carts: 290 entities were killed"));
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
