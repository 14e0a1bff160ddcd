/* callers.c - what calls of a service leave behind, and callers with different timeouts. Time is simulated. */
#include <engset.h>
#include "ending.h"
#include "expect.h"
#include "leftovers.h"
#include "outcome.h"

#define SHOP ES_SERVICE_NAME("shop")

enum { SHORT_MS = 30, WORK_MS = 200, LONG_MS = 5000 };

static int start_count, request_count;
static bool refuses;

static es_answer clerk_init(int *self, es_term args)
{
    (void)self, (void)args;
    start_count++;
    es_sleep(WORK_MS);
    return refuses ? es_stop(ES_TUPLE(es_am_shutdown, "refused")) : es_ok();
}

static es_answer clerk_call(int *self, es_term request, es_from from)
{
    (void)self, (void)from;
    request_count++;
    es_sleep(WORK_MS);
    if (es_is(request, es_am_stop))
        es_exit(ES_TUPLE(es_am_shutdown, "stopped"));
    return es_reply(ES_TUPLE(request));
}
ES_SERVER(clerk, int, .init = clerk_init, .call = clerk_call);
ES_SERVICE(shop, ES_START(clerk));

static es_err shop_start(void)
{
    es_pid pid;
    es_term reason = es_none();
    const es_err error = es_try_start(NULL, &shop, 0, &pid, &reason);
    es_drop(reason);
    return error;
}

/* ---- leftovers ---- */

static void fails_to_start(void)
{
    refuses = true;
    EXPECT_INT(shop_start(), ES_ECLOSED);
    refuses = false;
}

static void finds_no_holder(void)
{
    EXPECT_INT(es_try_ask(SHOP, 1, SHORT_MS, ES_ANY), ES_EBUSY);
    EXPECT_INT(es_try_ask(ES_SERVICE_NAME("unknown"), 1, SHORT_MS, ES_ANY), ES_EINVAL);
    EXPECT_INT(es_send(SHOP, "lost"), ES_ENAME);
    EXPECT_INT(es_service_number("shop"), ES_ECLOSED);
}

static void ends_the_copy(void)
{
    EXPECT_INT(shop_start(), ES_OK);
    EXPECT_INT(es_try_ask(SHOP, es_am_stop, LONG_MS, ES_ANY), ES_ECLOSED);
    es_sleep(LONG_MS);
}

static void gets_a_late_reply(void)
{
    EXPECT_INT(es_try_ask(SHOP, 1, SHORT_MS, ES_ANY), ES_ETIMEOUT);
    EXPECT_INT(es_try_ask(SHOP, 2, LONG_MS, ES_TUPLE(2)), ES_OK);
}

static void asks_the_service(void)
{
    es_term state;
    EXPECT(es_service_number("shop") > 0);
    EXPECT_INT(es_service_take_state("shop", &state), ES_ENOTFOUND);
    EXPECT_INT(es_service_hand_over("shop", "state"), ES_ECLOSED);
    EXPECT(shop_start() != ES_OK);
}

SIMULATED_STORY(calls_that_fail_leave_nothing, "")
{
    es_trap_exit(true);
    EXPECT_LEAVES_NOTHING(fails_to_start);
    EXPECT_LEAVES_NOTHING(finds_no_holder);
    EXPECT_LEAVES_NOTHING(ends_the_copy);
    EXPECT_INT(shop_start(), ES_OK);
    EXPECT_LEAVES_NOTHING(gets_a_late_reply);
    EXPECT_LEAVES_NOTHING(asks_the_service);
}

/* ---- callers that meet ---- */

static void starts(void)
{
    shop_start();
}

static void calls_patiently(void)
{
    EXPECT_INT(es_try_ask(SHOP, es_self(), LONG_MS, ES_TUPLE(es_self())), ES_OK);
}

static void gives_up_beside_patient_callers(es_err error)
{
    es_ref earlier, later;
    es_spawn_monitor(&earlier, calls_patiently);
    let_all_come_to_rest();
    es_spawn_monitor(&later, calls_patiently);
    EXPECT_INT(took_ms(EXPECT_INT(es_try_ask(SHOP, 1, SHORT_MS, ES_ANY), error)), SHORT_MS);
    EXPECT_DOWN(earlier, "normal");
    EXPECT_DOWN(later, "normal");
}

SIMULATED_STORY(two_starts_give_one_copy_and_each_caller_keeps_its_own_timeout, "")
{
    start_count = request_count = 0;
    es_spawn(starts);
    es_spawn(starts);
    let_all_come_to_rest();
    gives_up_beside_patient_callers(ES_EBUSY);
    EXPECT_INT(request_count, 2);
    gives_up_beside_patient_callers(ES_ETIMEOUT);
    es_sleep(LONG_MS);
    EXPECT_INT(request_count, 2 + 3);
    EXPECT_INT(start_count, 1);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
