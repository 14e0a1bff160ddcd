/* idle.c - the limit on active entities, and the warning for a timer that an idle stop drops. */
#include "bounds.h"
#include "fixture.h"
#include "outcome.h"

ES_ATOMS(chain, timer, tidy_timer);

#define KEY(number) ES_ENTITY("bank", number)

typedef struct {
    es_ref timer;
} watch;

static _Atomic(int64_t) started_count, ended_count, last_ended;

static es_answer watch_init(watch *self, es_term key)
{
    (void)self, (void)key;
    started_count++;
    return es_ok();
}

/* {chain, N} calls the N entities below its own key, one through the other. */
static es_answer watch_call(watch *self, es_term request, es_from from)
{
    int64_t key = 0, length;
    (void)from;
    es_get_int64(es_entity_key(), &key);
    if (es_match(request, ES_TUPLE(chain, &length)) && length > 0)
        es_ask(KEY(key - 1), ES_TUPLE(chain, length - 1), ES_INFINITY, key - 1);
    if (es_is(request, timer))
        es_send_after(1000000, es_self(), timer);
    if (es_is(request, tidy_timer))
        self->timer = es_send_after(1000000, es_self(), timer);
    if (es_is(request, remind))
        return es_with_timeout(es_reply(key), 1000000);
    return es_reply(key);
}

static void watch_terminate(watch *self, es_term reason)
{
    int64_t key = 0;
    (void)reason;
    es_cancel_timer(self->timer);
    es_get_int64(es_entity_key(), &key);
    last_ended = key;
    ended_count++;
}

ES_SERVER(watch_server, watch, .init = watch_init, .call = watch_call, .terminate = watch_terminate);

static void limited_start(int64_t active_max)
{
    bank_start();
    spec.active_max = active_max;
    spec.idle_ms = ES_INFINITY;
}

static void watches_start(int64_t active_max)
{
    started_count = ended_count = last_ended = 0;
    limited_start(active_max);
    spec.server = &watch_server;
    spec.stored_version = 0;
}

/* In a simulated world the time moves only when all processes wait. */
static void use(int64_t key, es_atom request)
{
    number_of(KEY(key), request);
    es_sleep(1);
}

static int64_t limit_of(int64_t key, int64_t active_max, int64_t idle_ms, int32_t stored_version)
{
    spec.active_max = active_max;
    spec.idle_ms = idle_ms;
    spec.stored_version = stored_version;
    number_of(KEY(key), get);
    return ((struct esi_directory *)service->directory)->idle.max;
}

STORY(only_a_stored_entity_that_may_be_idle_has_a_default_limit, "")
{
    bank_start();
    EXPECT_INT(limit_of(1, 0, 0, 1), 100000);
    EXPECT_INT(limit_of(2, ES_INFINITY, 0, 1), 0);
    EXPECT_INT(limit_of(3, 7, 0, 1), 7);
    EXPECT_INT(limit_of(4, 0, ES_INFINITY, 1), 0);
    EXPECT_INT(limit_of(5, 0, 0, ES_NOT_STORED), 0);
}

/* The limit is lowered, which stands for the start of 100,000 entities. */
SIMULATED_STORY(an_entity_that_owes_a_reply_since_far_below_the_limit_is_not_stopped, "")
{
    limited_start(100000);
    use(1, get);
    use(2, get);
    use(2, get);
    call_begin(later);
    EXPECT(got(ES_TUPLE(later, ES_ANY)));
    spec.active_max = 1;
    use(3, get);
    EXPECT_INT(service->active, 2);
    number_of(KEY(1), release);
    EXPECT(call_ended(later, ES_OK, 1));
}

static bool is_active(int64_t key)
{
    struct esi_entity_address to = {.directory = service->directory, .key = es_lend(ES_T(key))};
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    to.hash = esi_entity_key_hash(es_bytes(bytes, (size_t)esi_entity_key_encode(to.key, bytes)));
    return esi_directory_whereis(&to) != 0;
}

/* ---- the limit ---- */

SIMULATED_STORY(the_longest_idle_entity_stops_first_and_runs_terminate, "")
{
    watches_start(3);
    spec.idle_ms = 1000;
    use(1, get);
    use(2, get);
    es_sleep(100);
    use(3, get);
    use(1, get);
    es_sleep(200); /* the checks for idleness of 1 and 2 are no use of them */
    EXPECT_INT(ended_count, 0);
    use(4, get);
    EXPECT_INT(last_ended, 2);
    use(5, get);
    EXPECT_INT(last_ended, 3);
    use(6, get);
    EXPECT_INT(last_ended, 1);
    EXPECT_INT(service->active, 3);
}

SIMULATED_STORY(an_entity_that_is_busy_or_suspended_or_owes_a_reply_stays, "")
{
    limited_start(1);
    call_begin(later);
    es_spawn(caller_main, ES_TUPLE(KEY(2), pause_));
    const es_term callback = await_call(paused);
    EXPECT_INT(es_sys_suspend(KEY(3)), ES_OK);
    use(4, get);
    use(5, get);
    EXPECT_INT(service->active, 4);
    EXPECT(!is_active(4));
    EXPECT(is_active(5));

    EXPECT_INT(es_sys_resume(KEY(3)), ES_OK);
    es_reply_to(callback, 0);
    EXPECT(call_ended(pause_, ES_OK, 0));
    use(1, release);
    EXPECT(call_ended(later, ES_OK, 1));
    EXPECT_INT(service->active, 1);
}

SIMULATED_STORY(an_entity_that_has_answered_early_or_crashed_is_counted_rightly, "")
{
    limited_start(2);
    EXPECT_INT(es_try_ask(ONE, crash, ES_INFINITY, ES_ANY), ES_ECLOSED);
    use(2, now);
    use(3, get);
    EXPECT_INT(service->active, 2);
    use(4, get);
    EXPECT(!is_active(2));
    EXPECT_INT(service->active, 2);
}

SIMULATED_STORY(an_entity_whose_first_request_is_withdrawn_can_be_stopped, "")
{
    limited_start(1);
    for (int key = 1; key <= 20; key++)
        EXPECT_COMPARE(es_try_ask(KEY(key), get, 0, ES_ANY), !=, ES_ECLOSED);
    use(21, get);
    EXPECT_INT(service->active, 1);
}

STORY(entities_that_call_each_other_exceed_the_limit_for_a_while, "")
{
    watches_start(2);
    es_ask(KEY(50), ES_TUPLE(chain, 49), ES_INFINITY, 50);
    REPEAT_UNTIL(service->active == 2, es_sleep(1));
    EXPECT_INT(started_count, 50);
    EXPECT_INT(ended_count, 48);
}

enum { ADDERS = 4, KEYS = 5, ADDS_FOR_EACH_KEY = 10 };

static void adder_main(es_term start)
{
    int first = 0;
    es_match(start, &first);
    for (int i = first; i < first + KEYS * ADDS_FOR_EACH_KEY; i++)
        number_of(KEY(i % KEYS), add);
    es_send(tester, es_am_done);
}

STORY(calls_race_with_the_limit_and_each_runs_once, "")
{
    limited_start(1);
    for (int i = 0; i < ADDERS; i++)
        es_spawn_link(adder_main, i);
    for (int i = 0; i < ADDERS; i++)
        EXPECT(got(es_am_done));
    for (int key = 0; key < KEYS; key++)
        EXPECT_INT(number_of(KEY(key), get), (int64_t)ADDERS * ADDS_FOR_EACH_KEY);
    REPEAT_UNTIL(service->active == 1, es_sleep(1));
}

/* An entity that stops still counts as active, and its thread may be paused. So the bound has a wide margin.
 * With a sanitizer, the start of an entity takes up to a millisecond. */
REAL_STORY(reads_of_unknown_keys_keep_few_entities, 100000, "")
{
    enum { LIMIT = 100, PEAK_MAX = 10000, READS = (ESI_ASAN || ESI_TSAN ? 2 : 10) * PEAK_MAX };
    int64_t peak = 0;
    limited_start(LIMIT);
    for (int key = 0; key < READS; key++) {
        number_of(KEY(key), get);
        const int64_t active = service->active;
        peak = active > peak ? active : peak;
    }
    print_message("at most %lld entities were active\n", (long long)peak);
    EXPECT_COMPARE(peak, <, PEAK_MAX);
    REPEAT_UNTIL(service->active == LIMIT, es_sleep(1));
    EXPECT_COMPARE(es_processes(NULL, 0), <, LIMIT + 20);
    EXPECT_INT(write_count, 0);
}

/* ---- timers ---- */

#define WARNING "es_entity_set_alarm()"

static void expect_one_warning(es_atom request, int64_t active_max)
{
    watches_start(active_max);
    spec.idle_ms = 1000;
    use(1, get);
    use(2, tidy_timer);
    use(3, get);
    es_sleep(2000);
    EXPECT_INT(ended_count, 3);
    EXPECT_INT(times_logged(WARNING), 0);
    use(4, request);
    use(5, request);
    if (active_max)
        EXPECT_INT(times_logged(WARNING), 1);
    es_sleep(2000);
    EXPECT_INT(ended_count, 5);
    EXPECT_INT(times_logged(WARNING), 1);
}

LOGGED_STORY(an_idle_stop_that_drops_a_timer_warns_once)
{
    expect_one_warning(timer, 0);
}

LOGGED_STORY(an_idle_stop_that_drops_the_timeout_of_the_server_warns_once)
{
    expect_one_warning(remind, 0);
}

LOGGED_STORY(a_stop_for_the_limit_that_drops_a_timer_warns_once)
{
    expect_one_warning(timer, 1);
    EXPECT(is_logged("entity 4 of bank"));
}
