/* exchange/leg.c - the dialog with one telephone, as a process: dialog.h decides, this does.
 *
 * It waits for messages of its telephone, wishes of its call, and the time. Where it stands is with the
 * directory before its telephone hears anything, so that somebody else can say goodbye when this process
 * crashes. That somebody is a leg, too: one that begins with a card instead of a call.
 *
 *   idle --serve, INVITE--> in_service --released--> lingering --time--> (normal)
 *           card ---------------^ */
#include "exchange.h"
#include "bugs.h"
#include "site.h"
#include "talks.h"

ES_ATOMS(serve, crash, declare, directory, router, releasing, released, in, out, farewell, refusal, stands,
         tick, hand_over);

enum { INVITE_MS = 5000, ASKED_MAX = 8 };

/* Thousands of these wait for their next message. So between two events the leg is folded: see
 * dialog_fold.c. */
typedef struct {
    union {
        struct leg *leg; /* on the stack, while an event is handled */
        void *folded;    /* at all other times; NULL: it has not begun */
    };
    es_pid call; /* none: nobody wants news */
    union {
        es_term callee; /* idle, outgoing: {Index, Uri, Ip, Port} */
        parcel *
            *asked; /* ASKED_MAX heads of requests that the other telephone has not answered yet; or NULL */
    };
    parcel *invite; /* incoming: its head, as long as the leg needs it */
    char *kept;     /* the datagram that is repeated */
    struct {
        uint64_t id, pid; /* of the reference of the timer that sends `tick`; id 0: none */
    } alarm;
    uint32_t folded_size, kept_length;
    uint8_t next_asked : 3;
    bool is_outgoing : 1;  /* as long as it is idle */
    bool is_releasing : 1; /* in place of a leg that crashed */
    bool is_retired : 1;   /* it is in that group */
    uint8_t told;          /* enum leg_state */
} line;
_Static_assert(sizeof(line) <= 80, "with what the state machine adds it fits into 128 bytes");

static es_step idle(line *me, const es_event *event);
static es_step in_service(line *me, const es_event *event);
static es_step lingering(line *me, const es_event *event);

static es_atom direction(const line *me)
{
    return me->leg->card.outgoing ? out : in;
}

static bool is_released(const line *me)
{
    return me->leg->card.state == LEG_LINGERING || leg_is_over(me->leg);
}

/* ---- between two events ---- */

static void unfold(line *me, struct leg *leg)
{
    void *folded = me->folded;
    me->leg = leg;
    if (folded && !leg_unfold(leg, &exchange->times, folded, me->folded_size))
        es_exit(es_am_badarg);
    es_free(folded);
}

static void fold(line *me)
{
    const struct leg *leg = me->leg;
    me->folded_size = (uint32_t)leg_fold(leg, NULL);
    me->folded = es_alloc(me->folded_size);
    leg_fold(leg, me->folded);
}

/* Has `tick` come when the leg is due, and no more at `before_ms`, when it was due before. A time-out of the
 * state machine would take four times as much memory. */
static void wake_at(line *me, int64_t deadline_ms, int64_t before_ms)
{
    const int64_t now_ms = exchange_now_ms();
    if (deadline_ms == before_ms && me->alarm.id)
        return;
    if (me->alarm.id)
        (void)es_cancel_timer((es_ref){.id = me->alarm.id, .pid = me->alarm.pid});
    me->alarm.id = 0;
    if (deadline_ms == INT64_MAX)
        return;
    es_ref timer = es_send_after(deadline_ms > now_ms ? deadline_ms - now_ms : 0, es_self(), tick);
    me->alarm.id = timer.id;
    me->alarm.pid = timer.pid;
}

/* ---- telling others ---- */

static void retire(line *me)
{
    if (!me->is_retired)
        (void)!es_join(exchange_retired, es_self());
    me->is_retired = true;
}

static void hand_in_card(const line *me)
{
    char card[sizeof me->leg->card];
    const size_t size = leg_card_fold(&me->leg->card, card);
    const es_pid call = es_pid_is_none(me->call) ? es_self() : me->call;
    if (es_send(directory, ES_TUPLE(stands, es_self(), call, es_bytes(card, size))) == ES_ENOMEM)
        es_exit(es_am_system_limit);
    if (me->leg->card.state == LEG_TRYING)
        exchange_give(directory, parcel_copy(me->invite, true));
}

/* `news` is given away. */
static void tell_call(es_pid call, enum leg_event event, parcel *news)
{
    switch (event) {
    case LEG_NOTHING:
    case LEG_ANOTHER: /* it goes to the router */
        news_changed(call, news);
        break;
    case LEG_RINGING:
        news_ringing(call, news);
        break;
    case LEG_ACCEPTED:
        news_accepted(call, news);
        break;
    case LEG_CONFIRMED:
        news_confirmed(call, news);
        break;
    case LEG_RELEASED:
        news_released(call, news);
        break;
    case LEG_ASKED:
        news_asked(call, news);
        break;
    case LEG_REPLIED:
        news_replied(call, news);
        break;
    }
}

/* `about` is given away: the message that brought the news, or NULL. */
static void tell_news(const line *me, const struct leg_plan *plan, parcel *about)
{
    parcel *news = about ? about : parcel_new(0);
    news->leg = es_self();
    news->reason = (int32_t)plan->reason;
    news->status = plan->status;
    news->number = plan->number;
    news->is_done = is_released(me);
    news->is_over = leg_is_over(me->leg);
    tell_call(me->call, plan->event, news);
}

static void on_change(line *me)
{
    hand_in_card(me);
    old_calls_note(&me->leg->card);
    if (me->invite && !leg_needs_invite(me->leg)) {
        es_free(me->invite);
        me->invite = NULL;
    }
    if (me->is_releasing && is_released(me)) {
        me->is_releasing = false;
        exchange_note(released, direction(me), me->leg->card.call_id);
    }
}

/* ---- plans ---- */

/* An empty one with room for all that can be said about a message of `size` bytes. */
static struct leg_plan new_plan(const line *me, size_t size)
{
    const size_t room = LEG_ROOM + 2 * size + (me->invite ? parcel_message(me->invite)->size : 0);
    return (struct leg_plan){.room = es_alloc(room), .size = room};
}

static void keep_datagram(line *me, const struct leg_send *send)
{
    es_free(me->kept);
    me->kept = es_alloc(send->length);
    me->kept_length = (uint32_t)send->length;
    memcpy(me->kept, send->bytes, send->length);
}

/* Does what the plan says, and forgets it. `about` is the message that it follows from, or NULL, and is given
 * away. */
static void carry_out(line *me, const struct leg_plan *plan, parcel *about)
{
    const bool is_change = me->leg->card.state != me->told;
    me->told = (uint8_t)me->leg->card.state;
    if (plan->keep >= 0)
        keep_datagram(me, &plan->send[plan->keep]);
    if (is_change)
        on_change(me);
    for (int i = 0; i < plan->send_count; i++) {
        const struct leg_send *send = &plan->send[i];
        exchange_send(send->to, send->bytes ? send->bytes : me->kept,
                      send->bytes ? send->length : me->kept_length);
    }
    if (!me->leg->has_kept) {
        es_free(me->kept);
        me->kept = NULL;
    }
    if (plan->event == LEG_NOTHING || es_pid_is_none(me->call)) {
        es_free(about);
        about = NULL;
    }
    if (!es_pid_is_none(me->call) && (plan->event != LEG_NOTHING || is_change))
        tell_news(me, plan, about);
    if (plan->event == LEG_RELEASED || is_released(me))
        retire(me);
    es_free(plan->room);
}

/* Where it is now, and until when it waits: that was `before_ms`; -1: it has just begun. */
static es_step go_on(line *me, int64_t before_ms)
{
    const bool is_lingering = is_released(me);
    if (leg_is_over(me->leg))
        return es_stop_machine(es_am_normal);
    wake_at(me, leg_deadline_ms(me->leg), before_ms);
    fold(me);
    return is_lingering ? es_next_state(lingering) : es_next_state(in_service);
}

/* ---- what happens ---- */

/* The place of the request with that CSeq, or of the one that waits longest. */
static parcel **place_of(line *me, uint32_t cseq)
{
    if (!me->asked)
        me->asked = es_alloc(ASKED_MAX * sizeof *me->asked);
    for (int i = 0; i < ASKED_MAX; i++)
        if (me->asked[i] && parcel_message(me->asked[i])->head.cseq == cseq)
            return &me->asked[i];
    me->next_asked = (uint8_t)((me->next_asked + 1) % ASKED_MAX);
    return &me->asked[me->next_asked];
}

/* When no request waits. */
static void forget_places(line *me)
{
    for (int i = 0; i < ASKED_MAX; i++)
        if (me->asked[i])
            return;
    es_free(me->asked);
    me->asked = NULL;
}

/* The telephone asks something that the other one answers: what the answer needs is kept, an INVITE's until
 * its ACK. */
static void expect_answer(line *me, const parcel *p)
{
    const struct sip_message *m = parcel_message(p);
    parcel **place = place_of(me, m->head.cseq);
    es_free(*place);
    *place = m->method == SIP_ACK ? NULL : parcel_copy(p, true);
    forget_places(me);
}

static void reply(line *me, const parcel *w, struct leg_plan *plan)
{
    if (!me->asked)
        return;
    parcel **place = place_of(me, w->number);
    const struct sip_message *request = *place ? parcel_message(*place) : NULL;
    if (!request || request->head.cseq != w->number)
        return;
    leg_reply(me->leg, request, w->status, w->room ? parcel_message(w) : NULL, plan);
    if (request->method != SIP_INVITE && w->status >= 200) {
        es_free(*place);
        *place = NULL;
        forget_places(me);
    }
}

/* `w` is given away. */
static void fulfil(line *me, parcel *w)
{
    const struct sip_message *m = w->room ? parcel_message(w) : NULL;
    struct leg_plan plan = new_plan(me, m ? m->size : 0);
    const struct sip_body body = m ? sip_body_of(m) : (struct sip_body){0};
    plan.keep = -1;
    wish_GIVEN_parcel(w) ES_ON(ring) leg_ring(me->leg, w->status, body, &plan);
    ES_ON(answer)
        leg_answer(me->leg, body, exchange_now_ms(), &plan);
    ES_ON(confirm)
        leg_confirm(me->leg, body, exchange_now_ms(), &plan);
    ES_ON(refuse)
        leg_refuse(me->leg, w->status, exchange_now_ms(), &plan);
    ES_ON(hangup) {
        retire(me);
        leg_hangup(me->leg, exchange_now_ms(), &plan);
    }
    ES_ON(ask)
        leg_ask(me->leg, m, &plan);
    ES_ON(reply)
        reply(me, w, &plan);
    ES_ON(meet)
        leg_meet(me->leg, m, exchange_now_ms(), &plan);
    ES_ON(UNKNOWN) {
        /* it is dropped */
    }
ES_ON_END
es_free(w);
carry_out(me, &plan, NULL);
}

static void on_tick(line *me)
{
    while (leg_deadline_ms(me->leg) <= exchange_now_ms()) {
        struct leg_plan plan = new_plan(me, 0);
        leg_tick(me->leg, exchange_now_ms(), &plan);
        carry_out(me, &plan, NULL);
    }
}

/* `p` is given away. */
static void on_message(line *me, parcel *p)
{
    struct leg_plan plan = new_plan(me, parcel_message(p)->size);
    leg_message(me->leg, parcel_message(p), exchange_now_ms(), &plan);
    if (plan.event == LEG_ASKED)
        expect_answer(me, p);
    if (plan.event == LEG_ANOTHER) {
        p->is_new = true;
        exchange_give(router, p);
        p = NULL;
        plan.event = LEG_NOTHING;
    }
    carry_out(me, &plan, p);
}

/* A telephone wants to take the place of ours: its user was transferred to the other one. `p` is given
 * away. */
static void on_replacement(line *me, parcel *p)
{
    const enum leg_state state = me->leg->card.state;
    const bool is_there = state == LEG_UP || state == LEG_ANSWERED || state == LEG_UNCONFIRMED;
    if (is_there && !es_pid_is_none(me->call) && leg_is_replaced_by(&me->leg->card, parcel_message(p))) {
        p->leg = es_self();
        news_replaced(me->call, p);
    } else {
        exchange_answer(parcel_message(p), 481, NULL, -1);
        es_free(p);
    }
}

static void on_parcel(line *me, parcel *p)
{
    telephone_GIVEN_parcel(p) ES_ON(sent) on_message(me, p);
    ES_ON(replaces)
        on_replacement(me, p);
    ES_ON(UNKNOWN)
        fulfil(me, p);
ES_ON_END
}

static es_step on_info(line *me, const es_event *event)
{
    const int64_t before_ms = leg_deadline_ms(me->leg);
    parcel *p = parcel_in(event->content);
    int bug;
    if (p) {
        on_parcel(me, p);
    } else if (es_is(event->content, declare)) { /* the directory has forgotten all */
        hand_in_card(me);
    } else if (es_is(event->content, hand_over)) { /* the keeper may have lost the last change */
        old_calls_note(&me->leg->card);
    } else if (es_is(event->content, tick)) {
        if (exchange_now_ms() >= before_ms) /* else it is of a timer that was cancelled too late */
            me->alarm.id = 0;
        on_tick(me);
    } else if (es_match(event->content, ES_TUPLE(crash, &bug))) {
        bug_commit(bug);
    } else {
        fold(me);
        return es_unknown_event(event);
    }
    return go_on(me, before_ms);
}

static es_step in_service(line *me, const es_event *event)
{
    struct leg leg;
    if (event->type != ES_EVENT_INFO)
        return es_unknown_event(event);
    unfold(me, &leg);
    return on_info(me, event);
}

/* Released: it only answers what the network repeats. */
static es_step lingering(line *me, const es_event *event)
{
    return in_service(me, event);
}

/* ---- the beginnings ---- */

static struct leg_setup new_setup(void)
{
    struct leg_setup setup = {.times = exchange->times, .local = exchange->address, .seed = es_random()};
    return setup;
}

static void enter_service(es_atom what, const char *call_id)
{
    es_label("%s leg %s", es_atom_text(what), call_id);
    exchange_note_begun(what, call_id);
    exchange_join(exchange_legs);
}

/* `invite` is given away. */
static void open_incoming(line *me, parcel *invite)
{
    struct leg_setup setup = new_setup();
    me->invite = parcel_copy(invite, true);
    struct leg_plan plan = new_plan(me, 0);
    enter_service(in, sip_text(parcel_message(invite), SIP_CALL_ID));
    leg_open_incoming(me->leg, &setup, parcel_message(me->invite), exchange_now_ms(), &plan);
    carry_out(me, &plan, invite);
}

/* `invite` is given away. */
static void open_outgoing(line *me, parcel *invite)
{
    struct leg_setup setup = new_setup();
    const struct sip_message *m = parcel_message(invite);
    struct leg_plan plan = new_plan(me, m->size);
    char call_id[SIP_CALL_ID_MAX], target[SIP_URI_MAX];
    es_bin uri;
    unsigned ip, port;
    int index;
    if (!es_match(me->callee, ES_TUPLE(&index, &uri, &ip, &port)) || uri.size >= sizeof target ||
        !leg_call_id(sip_text(m, SIP_CALL_ID), index, call_id))
        es_exit(es_am_badarg);
    memcpy(target, uri.data, uri.size);
    target[uri.size] = '\0';
    es_drop(me->callee);
    me->asked = NULL;
    enter_service(out, call_id);
    struct leg_callee callee = {call_id, target, {ip, (uint16_t)port}, m};
    leg_open_outgoing(me->leg, &setup, &callee, exchange_now_ms(), &plan);
    carry_out(me, &plan, invite);
}

/* The call sends `serve`, then the INVITE. If they come too late, the leg ends. */
static es_step idle(line *me, const es_event *event)
{
    es_atom way;
    es_term callee;
    parcel *invite;
    struct leg leg;
    if (es_is(event->content, tick))
        return es_stop_machine(es_am_normal);
    if (es_match(event->content, ES_TUPLE(serve, &way, &me->call, &callee))) {
        me->is_outgoing = es_atom_equal(way, out);
        me->callee = es_keep(callee);
        return es_keep_state();
    }
    if (event->type != ES_EVENT_INFO || !(invite = parcel_in(event->content)))
        return es_unknown_event(event);
    unfold(me, &leg);
    if (me->is_outgoing) {
        open_outgoing(me, invite);
    } else {
        me->asked = NULL;
        open_incoming(me, invite);
    }
    return go_on(me, -1);
}

static es_step begin_farewell(line *me, const struct leg_card *card)
{
    struct leg_plan plan = new_plan(me, 0);
    struct leg_setup setup = new_setup();
    if (!leg_farewell(me->leg, &setup, card, exchange_now_ms(), &plan))
        return es_ignore_machine();
    enter_service(farewell, card->call_id);
    retire(me);
    me->is_releasing = true;
    exchange_note(releasing, direction(me), card->call_id);
    carry_out(me, &plan, NULL);
    return go_on(me, -1);
}

static es_step begin_refusal(line *me, es_bin message)
{
    parcel *invite = parcel_new(message.size);
    memcpy(invite->message, message.data, message.size);
    open_incoming(me, invite);
    retire(me);
    struct leg_plan plan = new_plan(me, 0);
    leg_refuse(me->leg, 500, exchange_now_ms(), &plan);
    carry_out(me, &plan, NULL);
    return go_on(me, -1);
}

static es_step leg_init(line *me, es_term args)
{
    struct leg_card card;
    struct leg leg;
    es_bin bytes;
    if (es_match(args, ES_TUPLE(farewell, &bytes)) && leg_card_unfold(&card, bytes.data, bytes.size)) {
        unfold(me, &leg);
        return begin_farewell(me, &card);
    }
    if (es_match(args, ES_TUPLE(refusal, &bytes))) {
        unfold(me, &leg);
        return begin_refusal(me, bytes);
    }
    wake_at(me, exchange_now_ms() + INVITE_MS, -1);
    return es_next_state(idle);
}

ES_STATEM(leg_machine, line, .init = leg_init, .states = ES_STATES(idle, in_service, lingering));
