/* running_requests.c - how long a change of version waits for a request that never responds. test_http.py has
 * real requests, but cannot make a fallback due at this moment: no failure counts during the steps. */
#include "upgrade/steps/running_requests.h"
#include "bounds.h"
#include "listener/http_hooks.h"
#include "proc/schedule/schedule.h"
#include "story.h"
#include "upgrade/trial/trial.h"

enum { MS = 1000000, TIMEOUT_MS = 1000, ALARM_MS = 100 };

static void request_main(void)
{
    es_sleep(ES_INFINITY);
}

static void connection_main(void)
{
    es_spawn_link(request_main);
    es_sleep(ES_INFINITY);
}

bool __wrap_esi_version_is_http_request(const void *function);
bool __wrap_esi_version_is_http_request(const void *function)
{
    return (uintptr_t)function == (uintptr_t)request_main;
}

static bool never_responds(es_pid connection, es_pid handler, int64_t timeout_ms)
{
    (void)connection, (void)handler;
    es_sleep(timeout_ms);
    return false;
}

const struct esi_http_hooks *__wrap_esi_version_http_hooks(const void *function);
const struct esi_http_hooks *__wrap_esi_version_http_hooks(const void *function)
{
    static const struct esi_http_hooks hooks = {.has_responded = never_responds};
    return (uintptr_t)function == (uintptr_t)connection_main ? &hooks : NULL;
}

static void alarm_main(void)
{
    es_sleep(ALARM_MS);
    esi_enter();
    esi_trial_raise_alarm(esi_trial_state(), ESI_TRIAL_RULE_CRASHES);
    esi_leave();
}

SIMULATED_STORY(the_wait_lasts_until_the_timeout_or_until_a_fallback_is_due, "")
{
    const struct esi_upgrade_plan plan = {.requests_ms = TIMEOUT_MS}; /* the test's code is in no version */
    const es_pid connection = es_spawn(connection_main);
    es_sleep(1);
    EXPECT(!esi_running_requests_await(&plan));

    const int64_t begin_ns = es_now_ns();
    esi_trial_step(ESI_TRIAL_EVENT_BEGIN, ESI_TRIAL_RULE_NONE);
    es_spawn(alarm_main);
    const bool is_in_time = esi_running_requests_await(&plan);
    esi_trial_clear();
    EXPECT(is_in_time);
    EXPECT_COMPARE(es_now_ns() - begin_ns, >=, ALARM_MS * MS);
    EXPECT_COMPARE(es_now_ns() - begin_ns, <, 2 * ALARM_MS * MS);
    es_send_exit(connection, es_am_kill);
}
