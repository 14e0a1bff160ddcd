/* exchange/call_server.c - the process of one call: call.h decides, this acts.
 *
 * For each event the process loads the call from the store, changes it, saves it, and only then sends datagrams.
 * If it ends before the call is saved, the event's datagram is lost; if afterwards, those that it would have sent.
 * SIP repeats both. So a new process takes the call over at any moment, with no code for that. */
#include "bugs.h"
#include "calls.h"
#include "exchange.h"
#include "keeper.h"
#include "records.h"
#include "talks.h"

ES_ATOMS(tick, hangup, ping, crash, watch, recovery, router, board, begun, resumed, set_up, lost, own, other,
         over);
ES_ATOM(of_call, "call");

enum { INVITE_MS = 5000 }; /* a new call ends if no INVITE comes: the router has crashed */

static const char crashed[] = "crashed";

typedef struct {
    char *key;
    es_ref timer;       /* sends `tick` */
    int64_t timer_ms;   /* when; INT64_MAX: there is no timer */
    int64_t arrived_ns; /* when the INVITE came; 0: the call is answered, or began in another process */
    bool is_watched;    /* by `recovery` */
    bool is_member;     /* by exchange_calls_join() */
} connection;

static void connection_wake_at(connection *self, int64_t deadline_ms)
{
    const int64_t now_ms = calls_now_ms();
    if (deadline_ms == self->timer_ms)
        return;
    if (self->timer_ms != INT64_MAX)
        (void)es_cancel_timer(self->timer);
    self->timer_ms = deadline_ms;
    if (deadline_ms != INT64_MAX)
        self->timer = es_send_after(deadline_ms > now_ms ? deadline_ms - now_ms : 0, es_self(), tick);
}

/* `how` is `begun` or `resumed`. */
static void connection_join(connection *self, es_atom how)
{
    es_term ancestors = exchange_ancestors(es_self());
    exchange_note(how, of_call, self->key, es_self(), ancestors);
    es_drop(ancestors);
    if (!self->is_member && exchange_calls_join() != ES_OK)
        es_exit(es_am_system_limit);
    self->is_member = true;
}

static void connection_report(connection *self, const struct call *c)
{
    if (self->arrived_ns && c->ends[1] != CALL_NOBODY) {
        es_send(board, ES_TUPLE(set_up, (es_now_ns() - self->arrived_ns) / 1000));
        self->arrived_ns = 0;
    }
    if (c->lost)
        es_send(board, ES_TUPLE(lost, c->lost == crashed ? own : other));
    if (self->is_member && call_is_released(c)) {
        exchange_note(over, self->key);
        exchange_calls_leave();
        self->is_member = false;
    }
}

/* Saves the call, carries out its steps, and frees it. False: it is over. A line of calls.log, and the
 * journal's `lost`, are written first: a crash may then double them, but not lose them. */
static bool connection_commit(connection *self, struct call *c)
{
    const bool goes_on = !call_is_over(c);
    int sent = 0;
    for (int i = 0; i < 2; i++)
        if (c->ended[i])
            records_add(c->ended[i]);
    if (c->lost)
        exchange_note(lost, self->key, c->lost);
    calls_save(self->key, c);
    for (const struct call_step *step = c->steps; step; step = step->next)
        for (int i = 0; i < step->plan.send_count; i++) {
            if (sent++ == 0)
                keeper_await_write();
            exchange_send(step->plan.send[i].to, step->plan.send[i].bytes, step->plan.send[i].length);
        }
    connection_report(self, c);
    connection_wake_at(self, call_deadline_ms(c));
    call_free(c);
    return goes_on;
}

/* Runs before the first event, which may be the one that crashed the process before. */
static void connection_take_over(connection *self)
{
    es_drop(exchange_ask(recovery, ES_TUPLE(watch, self->key, es_self())));
    self->is_watched = true;
    struct call *c = calls_load(self->key);
    if (!call_is_released(c))
        connection_join(self, resumed);
    if (!self->is_member || c->has_ended || !calls_keeps_crashing(self->key)) {
        call_free(c);
        return;
    }
    call_end(c, crashed, 500);
    c->lost = crashed;
    connection_commit(self, c);
}

static struct call *connection_begin(connection *self, const parcel *invite)
{
    connection_join(self, begun);
    self->arrived_ns = invite->arrived_ns;
    struct call *c = call_new(calls_now_ms());
    if (calls_keeps_crashing(self->key)) {
        call_refuse(c, parcel_message(invite), crashed, 500);
        c->lost = crashed;
    } else {
        call_begin(c, parcel_message(invite));
    }
    es_send(board, begun);
    return c;
}

/* `p` is given away. False: the call is over. */
static bool connection_on_parcel(connection *self, parcel *p)
{
    struct call *c = calls_load(self->key);
    const struct sip_message *m = parcel_message(p);
    p->is_stray = false;
    /* clang-format off */
    telephone_GIVEN_parcel(p)
        ES_ON(sent)     p->is_stray = !call_message(c, m);
        ES_ON(replaces) call_replace(c, m);
        ES_ON(begins)
            if (!call_message(c, m) && call_may_begin_again(c)) {
                call_free(c);
                c = connection_begin(self, p);
            }
        ES_ON(UNKNOWN)  es_exit(es_am_badarg);
    ES_ON_END
    const bool goes_on = connection_commit(self, c);
    if (p->is_stray)
        exchange_give(router, p);
    else
        es_free(p);
    return goes_on;
}
/* clang-format on */

static es_answer connection_info(connection *self, es_term message)
{
    int bug;
    parcel *p = parcel_in(message);
    const bool is_tick = !p && es_is(message, tick);
    if (!p && es_match(message, ES_TUPLE(crash, &bug)))
        bug_commit(bug);
    if (!p && !is_tick && !es_is(message, hangup))
        return es_unknown(message);
    if (!self->is_watched)
        connection_take_over(self);
    if (p)
        return connection_on_parcel(self, p) ? es_noreply() : es_stop(es_am_normal);
    struct call *c = calls_load(self->key);
    if (is_tick)
        call_tick(c);
    else if (self->is_member)
        call_end(c, "closed", 480);
    connection_wake_at(self, INT64_MAX);
    return connection_commit(self, c) ? es_noreply() : es_stop(es_am_normal);
}

/* The answer to `ping` shows that the call has handled all messages before it. */
static es_answer connection_call(connection *self, es_term request, es_from from)
{
    (void)self;
    (void)from;
    return es_is(request, ping) ? es_reply(es_am_ok) : es_unknown(request);
}

/* `key` is a binary. The supervisor waits, so all work is left to the first event. */
static es_answer connection_init(connection *self, es_term key)
{
    es_bin text;
    if (!es_get_bin(key, &text))
        return es_stop(es_am_badarg);
    self->key = memcpy(es_alloc(text.size + 1), text.data, text.size);
    self->timer_ms = INT64_MAX;
    es_label("call %s", self->key);
    connection_wake_at(self, calls_now_ms() + (calls_owner_of(self->key) == CALLS_NONE ? INVITE_MS : 0));
    return es_ok();
}

ES_SERVER(call_server, connection, .init = connection_init, .call = connection_call, .info = connection_info);
