/* exchange/directory.c - which process has which Call-ID, and what is to be said in its place when it crashes.
 *
 * Each leg hands in its card whenever it stands elsewhere: {stands, Leg, Call, Card}. When a leg ends otherwise
 * than `normal`, for whatever reason, another one is started from its card, which says goodbye to its
 * telephone: so no process has to be right about the end of another, and a call's processes can all die
 * together. The directory monitors the call. It monitors a leg when it does not know the leg's call, or when
 * the call has crashed. After a restart it asks all calls and legs, which are groups, for what it has to know. */
#include "exchange.h"
#include "bugs.h"
#include "records.h"
#include "routes.h"

ES_ATOMS(find, begun, declare, refusal, farewells, board, crash, crashed, lost, own, undefined, ask_all,
         stands);
ES_ATOM(of_call, "call");
ES_ATOM(over_, "over");

enum { ALL_ANSWER_MS = 10000, AGAIN_MS = 100, ASKED_MOST = 128 };

typedef struct {
    struct routes routes;
} directory;

/* ---- who has what ---- */

/* `record` is empty when the router tells of it. */
static void enter_call(directory *self, es_bin call_id, es_pid pid, es_bin record)
{
    if (!routes_of(&self->routes, pid) && routes_add(&self->routes, call_id, pid, true))
        es_monitor(pid);
    struct route *route = routes_of(&self->routes, pid);
    if (route && record.size > 0)
        routes_keep_record(&self->routes, route, record);
}

static void forget(directory *self, es_pid pid)
{
    struct route *route = routes_of(&self->routes, pid);
    if (!route)
        return;
    es_free(route->invite);
    routes_remove(&self->routes, pid);
}

/* Another leg works for this Call-ID already: the caller repeated the INVITE when nobody knew of the call, since
 * the directory had crashed before the call had made itself known. The later one goes, with all its call,
 * before its telephone has heard of it. */
static bool is_second(const directory *self, es_pid leg, const struct leg_card *card)
{
    const struct route *other = routes_find(&self->routes, card->call_id);
    return card->state == LEG_TRYING && other && !other->is_call && other->pid != leg.id &&
           other->state != LEG_NEW && other->state != LEG_LINGERING;
}

/* Whether the end of that call is the end of the leg, and its Call-ID tells how to find the leg then. */
static bool is_leg_of(const struct route *call, const struct leg_card *card)
{
    return call && call->is_call &&
           strcmp(call->call_id, card->call_id + (card->outgoing ? strlen("b.") : 0)) == 0;
}

static void enter_leg(directory *self, es_pid leg, es_pid call, const struct leg_card *card)
{
    if (!routes_add(&self->routes, es_bytes(card->call_id, strlen(card->call_id)), leg, false))
        return;
    if (is_leg_of(routes_of(&self->routes, call), card))
        routes_of(&self->routes, leg)->call = call.id;
    else
        es_monitor(leg);
}

static void on_card(directory *self, es_pid leg, es_pid call, es_bin folded)
{
    struct leg_card card;
    if (!leg_card_unfold(&card, folded.data, folded.size))
        return;
    if (is_second(self, leg, &card)) {
        es_send_exit(leg, es_am_shutdown);
        return;
    }
    if (card.state == LEG_OVER) {
        forget(self, leg);
        return;
    }
    if (!routes_of(&self->routes, leg))
        enter_leg(self, leg, call, &card);
    struct route *route = routes_of(&self->routes, leg);
    if (!route)
        return;
    route = routes_keep_card(&self->routes, route, &card);
    if (route->invite && card.state != LEG_TRYING) {
        es_free(route->invite);
        route->invite = NULL;
    }
}

/* The INVITE that a leg has not answered yet; `p` is kept. */
static void on_invite(directory *self, parcel *p)
{
    const struct route *found = routes_find(&self->routes, sip_text(parcel_message(p), SIP_CALL_ID));
    struct route *route = found ? routes_of(&self->routes, route_pid(found)) : NULL;
    if (route && route->state == LEG_TRYING && !route->invite)
        route->invite = p;
    else
        es_free(p);
}

/* ---- in place of who crashed ---- */

static void say_goodbye(const struct route *route)
{
    es_pid pid;
    es_err error = ES_OK;
    const parcel *p = route->invite;
    struct leg_card card;
    if (p)
        error =
            exchange_start(farewells, ES_TUPLE(refusal, es_bytes(p->message, parcel_message(p)->size)), &pid);
    else if (route_card(route, &card) && leg_may_say_goodbye(&card))
        error = exchange_say_goodbye(&card);
    if (error != ES_OK)
        exchange_note(lost, route->call_id, es_strerror(error));
}

/* Once for a call, whichever of its processes it was: they are linked, and end for the same reason. */
static void on_crash(const struct route *call, es_term reason)
{
    const enum bug bug = bug_of_reason(reason);
    if (route_record(call).size > 0)
        records_crashed(route_record(call));
    exchange_note(crashed, of_call, call->call_id, bug_name(bug));
    es_send(board, ES_TUPLE(crash, (int)bug));
    es_send(board, ES_TUPLE(lost, own));
}

static void on_leg_down(directory *self, const struct route *leg, bool is_crash)
{
    if (is_crash)
        say_goodbye(leg);
    forget(self, route_pid(leg));
}

/* A leg may run on until it next waits. Its own DOWN comes behind all that it has sent. */
static void on_call_down(directory *self, const struct route *leg, bool is_crash)
{
    const es_pid pid = route_pid(leg);
    if (!is_crash) {
        forget(self, pid);
        return;
    }
    routes_of(&self->routes, pid)->call = 0;
    es_monitor(pid);
}

static void on_down(directory *self, es_pid pid, es_term reason)
{
    const bool is_crash = !es_is(reason, es_am_normal);
    const struct route *route = routes_of(&self->routes, pid), *leg;
    char call_id[SIP_CALL_ID_MAX];
    if (!route)
        return;
    if (!route->is_call) {
        on_leg_down(self, route, is_crash);
        return;
    }
    if (is_crash && route->state != LEG_OVER)
        on_crash(route, reason);
    if ((leg = routes_leg(&self->routes, pid, route->call_id)))
        on_call_down(self, leg, is_crash);
    for (int i = 0; leg_call_id(route->call_id, i, call_id); i++)
        if ((leg = routes_leg(&self->routes, pid, call_id)))
            on_call_down(self, leg, is_crash);
    forget(self, pid);
}

/* ---- after a restart ---- */

static bool is_known_or_gone(directory *self, es_pid pid)
{
    es_info info;
    return routes_of(&self->routes, pid) || !es_process_info(pid, &info);
}

/* False: none came for a while. */
static bool takes_card(directory *self)
{
    bool is_there = false;
    es_pid leg, call;
    es_bin text, record;
    es_receive {
        es_case(ES_TUPLE(begun, &text, &call, &record)) {
            enter_call(self, text, call, record);
            is_there = true;
        }
        es_case(ES_TUPLE(stands, &leg, &call, &text)) {
            on_card(self, leg, call, text);
            is_there = true;
        }
        es_after(AGAIN_MS) {
        }
    }
    return is_there;
}

/* When this returns, all legs have handed in their cards, or are gone, or have not answered for ALL_ANSWER_MS. A
 * leg that did not hear the question is asked again. Until then no request is answered, as "not there" would
 * be believed. */
static void await_cards(directory *self, const es_pid *legs, int64_t count)
{
    const int64_t give_up_ns = es_now_ns() + ALL_ANSWER_MS * INT64_C(1000000);
    for (int64_t i = 0; es_now_ns() < give_up_ns;) {
        while (i < count && is_known_or_gone(self, legs[i]))
            i++;
        if (i == count)
            return;
        if (!takes_card(self))
            es_send(legs[i], declare);
    }
}

/* Asks a few at a time. The answers of all would take much memory at once, and a call that finds none for its
 * answer ends. A lack of memory may well be why the directory has been restarted. */
static void ask_all_of(directory *self, const es_pid *pids, int64_t count)
{
    int asked = 0;
    for (int64_t i = 0; i < count; i++) {
        if (asked == ASKED_MOST)
            asked = takes_card(self) ? asked - 1 : 0;
        es_send(pids[i], declare);
        asked++;
    }
}

static es_answer directory_continued(directory *self, es_term what)
{
    int64_t call_count, leg_count;
    es_pid *calls = exchange_members(exchange_calls, &call_count);
    es_pid *legs = exchange_members(exchange_legs, &leg_count);
    (void)what;
    ask_all_of(self, calls, call_count); /* they can wait: who has a Call-ID is the leg, if there is one */
    ask_all_of(self, legs, leg_count);
    await_cards(self, legs, leg_count);
    es_free(calls);
    es_free(legs);
    return es_noreply();
}

static es_answer directory_init(directory *self, es_term args)
{
    (void)args;
    (void)self;
    return es_with_continue(es_ok(), ask_all);
}

/* ---- what it is asked ---- */

static es_answer directory_call(directory *self, es_term request, es_from from)
{
    es_bin call_id;
    char text[SIP_CALL_ID_MAX] = "";
    (void)from;
    if (!es_match(request, ES_TUPLE(find, &call_id)))
        return es_unknown(request);
    if (call_id.size < sizeof text)
        memcpy(text, call_id.data, call_id.size);
    const struct route *route = routes_find(&self->routes, text);
    return route ? es_reply(route_pid(route)) : es_reply(undefined);
}

static es_answer directory_info(directory *self, es_term message)
{
    parcel *p;
    es_pid pid, call;
    es_bin text, record = es_bytes("", 0);
    es_term reason;
    if (es_match(message, ES_TUPLE(stands, &pid, &call, &text))) {
        on_card(self, pid, call, text);
    } else if (es_match(message, ES_TUPLE(begun, &text, &pid)) ||
               es_match(message, ES_TUPLE(begun, &text, &pid, &record))) {
        enter_call(self, text, pid, record);
    } else if (es_match(message, ES_TUPLE(over_, &pid))) { /* its legs have some time left */
        struct route *route = routes_of(&self->routes, pid);
        if (route)
            route->state = LEG_OVER;
    } else if ((p = parcel_in(message))) {
        on_invite(self, p);
    } else if (es_match(message, ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, &pid, &reason))) {
        on_down(self, pid, reason);
    } else {
        return es_unknown(message);
    }
    return es_noreply();
}

ES_SERVER(directory_server, directory, .init = directory_init, .continued = directory_continued,

          .call = directory_call, .info = directory_info);
