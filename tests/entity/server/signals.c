/* signals.c - a call is "not done" only if its entity has signalled no other process. */
#include "fixture.h"
#include "quiet.h"

ES_ATOM(nobody, "nobody@nowhere");

/* The entity runs `action` in the callback `stage`. */
static enum stage { IN_CALL, IN_TERMINATE, IN_INIT, IN_CODE_CHANGE, IN_CONTINUE } stage;
static enum ending { BY_RETURN, BY_EXIT, BY_FAULT, BY_KILL, BY_STORE } ending; /* of a start */
static void (*action)(void);
static es_pid sink;
static es_term plain_from;

static void sink_main(void)
{
    for (es_term from;;) {
        es_receive {
            es_case_call(from, ES_ANY)
                es_reply_to(from, 0);
            es_case(ES_ANY) {
            }
        }
    }
}

static void act_in(enum stage now_in)
{
    if (stage == now_in)
        action();
}

static es_answer actor_init(account *self, es_term key)
{
    (void)key;
    act_in(IN_INIT);
    if (stage == IN_CONTINUE)
        return es_with_continue(es_ok(), 0);
    if (stage != IN_INIT)
        return es_ok();
    if (ending == BY_EXIT)
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    if (ending == BY_FAULT)
        __builtin_trap();
    if (ending == BY_KILL)
        es_send_exit(es_self(), es_am_kill);
    self->balance++;
    is_down = ending == BY_STORE;
    return ending == BY_STORE ? es_ok() : es_stop(es_am_shutdown);
}

static es_answer actor_continued(account *self, es_term what)
{
    (void)self, (void)what;
    action();
    es_exit(ES_TUPLE(es_am_shutdown, crash));
}

static es_err actor_change(account *self, es_term old, es_term fields)
{
    (void)self, (void)old, (void)fields;
    action();
    return ES_EINVAL;
}

static es_answer actor_call(account *self, es_term request, es_from from)
{
    (void)from;
    act_in(IN_CALL);
    self->balance += !es_is(request, get);
    return es_is(request, last) ? es_stop_reply(es_am_normal, 0) : es_reply(self->balance);
}

static void actor_terminate(account *self, es_term reason)
{
    (void)self, (void)reason;
    act_in(IN_TERMINATE);
}
ES_SERVER(actor, account, .init = actor_init, .call = actor_call, .continued = actor_continued,
          .code_change = actor_change, .terminate = actor_terminate, .state = ES_STATE(account));

static es_answer refuser_init(account *self, es_term key)
{
    (void)self, (void)key;
    return es_stop(es_am_shutdown);
}

static void refuser_terminate(account *self, es_term reason)
{
    (void)self, (void)reason;
    es_send(tester, note);
}
ES_SERVER(refuser, account, .init = refuser_init, .terminate = refuser_terminate, .state = ES_STATE(account));

/* ---- what a callback may do ---- */

static void stays_silent(void)
{
    es_log(ES_LOG_WARNING, "a line of the log is no signal");
    es_drop(es_keep(ES_TUPLE(1, "text")));
    es_send_after(60000, es_self(), note);
    es_sleep(1);
}

static void sends(void)
{
    es_send(sink, note);
}

static void sends_and_waits(void)
{
    es_must(es_send_wait(sink, note, ES_INFINITY));
}

static void gives(void)
{
    es_must(es_give(sink, es_new(account)));
}

static void casts(void)
{
    es_cast(sink, note);
}

static void casts_to_an_entity(void)
{
    es_cast(ES_ENTITY("bank", 2), note);
}

static void calls(void)
{
    es_ask(sink, get, ES_INFINITY, 0);
}

static void requests(void)
{
    (void)!es_send_request(sink, get).ref.id;
}

static void replies(void)
{
    es_reply_to(plain_from, 0);
}

static void does_nothing(void)
{
}

static void spawns(void)
{
    es_spawn(does_nothing);
}

static void sets_a_timer(void)
{
    es_send_after(60000, sink, note);
}

static void sends_an_exit(void)
{
    es_send_exit(sink, es_am_normal);
}

static void links(void)
{
    es_link(es_whereis(service->host));
}

static void sends_to_another_node(void)
{
    es_send(ES_AT(tester, nobody), note);
}

static void sends_later(void *resource)
{
    (void)resource;
    sends();
}

static void owns(void)
{
    es_must(es_own(&sink, sends_later));
}

static es_chan(int) channel;

static void uses_a_channel(void)
{
    es_must(es_chan_send(es_out(channel), 1));
}

/* ---- the stories ---- */

static void begin(enum stage in, void (*what)(void))
{
    bank_start();
    spec.server = &actor;
    sink = es_spawn(sink_main);
    stage = in;
    action = what;
}

/* Waits for the end of the entity, so that the next call gets another one. */
static es_err outcome_of(es_atom request)
{
    es_term answer = es_none();
    const es_err error = es_try_call(ONE, request, ES_INFINITY, &answer);
    if (error == ES_ECLOSED)
        EXPECT(es_match(answer, ES_TUPLE(unknown, ES_ANY)));
    es_drop(answer);
    while (service->active > 0)
        es_sleep(1);
    return error;
}

static void refuses_a_commit(void)
{
    es_reply_to(await_call(commits), (int)REFUSED);
}

static es_err outcome_of_refused(es_atom request, void (*what)(void))
{
    action = what;
    is_gated = true;
    es_unregister(tester);
    es_must(es_register(tester, es_spawn(refuses_a_commit)));
    return outcome_of(request);
}

SIMULATED_STORY(a_refused_write_is_unknown_after_each_kind_of_signal, "")
{
    begin(IN_CALL, does_nothing);
    plain_from = es_keep(ES_TUPLE(es_self(), ES_CONS(es_am_alias, es_make_ref())));
    channel = es_chan_new(int, 1);
    EXPECT_INT(outcome_of_refused(add, stays_silent), ES_EBUSY);
    EXPECT_INT(outcome_of_refused(add, sends), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, sends_and_waits), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, gives), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, casts), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, calls), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, requests), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, replies), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, spawns), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, sets_a_timer), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, sends_an_exit), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, links), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, sends_to_another_node), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, uses_a_channel), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(add, owns), ES_ECLOSED);
    EXPECT_INT(outcome_of_refused(last, stays_silent), ES_EBUSY);
    EXPECT_INT(outcome_of_refused(last, sends), ES_ECLOSED);
    spec.idle_ms = 10;
    EXPECT_INT(outcome_of_refused(add, casts_to_an_entity), ES_ECLOSED);
}

STORY(the_signals_of_an_earlier_call_do_not_count, "")
{
    begin(IN_CALL, sends);
    EXPECT_INT(number_of(ONE, add), 1);
    EXPECT_INT(outcome_of_refused(add, stays_silent), ES_EBUSY);
}

STORY(terminate_may_pass_on_the_state_that_was_refused, "")
{
    begin(IN_TERMINATE, does_nothing);
    EXPECT_INT(outcome_of_refused(add, stays_silent), ES_EBUSY);
    EXPECT_INT(outcome_of_refused(add, sends), ES_ECLOSED);
}

static void loses_the_lease(void)
{
    service->shards[0].expires_ns = 0;
}

STORY(a_silent_read_is_not_done_if_the_lease_ends_in_its_callback, "")
{
    begin(IN_CALL, loses_the_lease);
    EXPECT_INT(outcome_of(get), ES_EBUSY);
}

static void expect_start_fails(void)
{
    action = stays_silent;
    EXPECT_INT(outcome_of(get), ES_EBUSY);
    is_down = false;
    es_sleep(10000); /* the writer connects again */
    action = sends;
    EXPECT_INT(outcome_of(get), ES_ECLOSED);
    is_down = false;
    es_sleep(10000);
}

SIMULATED_STORY(a_start_that_fails_after_a_signal_is_unknown, "")
{
    begin(IN_INIT, does_nothing);
    ending = BY_RETURN;
    expect_start_fails();
    ending = BY_EXIT;
    expect_start_fails();
    ending = BY_FAULT;
    expect_start_fails();
    ending = BY_STORE;
    expect_start_fails();
    ending = BY_KILL;
    EXPECT_INT(outcome_of(get), ES_ECLOSED);
    stage = IN_CONTINUE;
    expect_start_fails();

    stage = IN_CODE_CHANGE;
    EXPECT_INT(stored_balance(ONE), 0);
    EXPECT_INT(number_of(ONE, add), 1);
    shard_close();
    spec.stored_version = 2;
    shard_open();
    expect_start_fails();
}

STORY(terminate_does_not_run_after_a_failed_init, "")
{
    bank_start();
    spec.server = &refuser;
    EXPECT_INT(outcome_of(get), ES_EBUSY);
    EXPECT(!there_is(note));
}

static void asks_in_vain(void)
{
    action = does_nothing;
    is_down = true;
    es_ask(ES_ENTITY("bank", 2), add, ES_INFINITY, ES_ANY);
}

static void asks_one(void)
{
    es_ask(ONE, add, ES_INFINITY, ES_ANY);
}

STORY(the_not_done_of_an_inner_call_is_unknown_for_the_outer_one, "")
{
    begin(IN_CALL, asks_in_vain);
    es_trap_exit(true);
    const es_pid caller = es_spawn_link(asks_one);
    EXPECT(got_exit(caller, ES_TUPLE(unknown, ES_ANY)));
}

STORY(the_not_done_of_an_inner_call_is_unknown_through_a_relay, "")
{
    begin(IN_CALL, asks_in_vain);
    EXPECT_INT(es_try_ask(host, ES_TUPLE(es_am_call, 1, add, es_am_infinity), ES_INFINITY,
                          ES_TUPLE(es_am_error, ES_TUPLE(unknown, ES_ANY))),
               ES_OK);
}

int main(void)
{
    be_quiet();
    return run_all_tests(NULL, NULL);
}
