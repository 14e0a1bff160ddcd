/* exchange/call.c - what connects two telephones: one process a call, with a leg for each telephone.
 *
 * What one leg learns, the other is told. There is no code for a leg that crashes: this process starts its
 * legs and is linked to them, so when one of them crashes, all end; the directory says goodbye to their
 * telephones. In order, this process ends as the last.
 *
 *   idle --INVITE--> setting_up --2xx--> up --released--> over --all legs have ended--> (normal)
 *                        +--------- refused, cancelled ---->+
 *
 * All telephones of the callee's number ring. The first that answers is the callee, the others are
 * cancelled. */
#include "exchange.h"
#include "bugs.h"
#include "hunt.h"
#include "records.h"
#include "talks.h"

ES_ATOMS(hangup, crash, set_up, lost, other, board, directory, serve, in, out, declare, begun, none, too_late,
         news);
ES_ATOM(of_call, "call");
ES_ATOM(over_, "over");

enum { INVITE_MS = 5000 };

/* How far the news of a leg has come. */
enum stage { EARLY, ANSWERED, RELEASED };

/* One leg, as its call sees it. */
struct side {
    es_pid pid;
    bool is_done;  /* released */
    bool is_over;  /* its process ends */
    uint8_t stage; /* enum stage */
};

/* Who calls, those who are called, and who takes the place of one of them. */
enum { CALLER = 0, SIDES_MAX = HUNT_MAX + 4, FIRST_SIDES = 2 };

typedef struct {
    struct side *sides;
    union {
        es_ref patience; /* idle: the timer that ends it when no INVITE comes */
        struct side first[FIRST_SIDES];
    };
    int8_t side_count, side_room;
    int8_t ends[2]; /* who talks to whom: places in `sides`; -1: nobody yet */
    int8_t next;    /* who is to take the place of another; -1: nobody */
    int8_t left;    /* whose place */
    bool has_left;  /* he has hung up already, and the other one waits for `next` */
    bool is_answered : 1, is_retired : 1;
    int64_t arrived_ns;         /* when the INVITE came */
    parcel *invite;             /* until it is answered, or refused */
    struct bindings *where;     /* whom to call, until the caller's leg works */
    struct hunt *hunt;          /* until it is answered */
    struct call_record *record; /* NULL: all telephones are released */
} connection;
_Static_assert(sizeof(connection) <= 112, "with what the state machine adds it fits into 160 bytes");

static es_step idle(connection *c, const es_event *event);
static es_step setting_up(connection *c, const es_event *event);
static es_step up(connection *c, const es_event *event);
static es_step over(connection *c, const es_event *event);

/* ---- telling the legs ---- */

/* A function of talks.contract. */
typedef es_err wish(es_term leg, parcel *about);

/* `p` is the message to pass on, and is given away; NULL: there is none. */
static void tell(const connection *c, int side, wish *wish, uint16_t status, parcel *p)
{
    if (!p)
        p = parcel_new(0);
    p->status = status;
    wish(es_lend(ES_T(c->sides[side].pid)), p);
}

static void hang_up(const connection *c, int side)
{
    if (side >= 0 && !c->sides[side].is_done)
        tell(c, side, wish_hangup, 0, NULL);
}

static void hang_up_all_but(const connection *c, int one, int another)
{
    for (int i = 0; i < c->side_count; i++)
        if (i != one && i != another)
            hang_up(c, i);
}

/* Who talks to `side`; -1: nobody. */
static int other_end(const connection *c, int side)
{
    return side == c->ends[0] ? c->ends[1] : side == c->ends[1] ? c->ends[0] : -1;
}

/* ---- its record ---- */

/* The directory has it written if this process crashes. */
static void hand_in_record(const connection *c)
{
    if (es_send(directory, ES_TUPLE(begun, records_call_id(c->record), es_self(),
                                    records_bytes(c->record))) == ES_ENOMEM)
        es_exit(es_am_system_limit);
}

static void end_record(const connection *c, enum leg_reason reason, unsigned status)
{
    records_ended(c->record, reason, status);
    hand_in_record(c);
}

/* ---- its beginning ---- */

static void add_room(connection *c)
{
    const int room = 2 * c->side_room;
    struct side *sides = es_alloc((size_t)room * sizeof *sides);
    memcpy(sides, c->sides, (size_t)c->side_count * sizeof *sides);
    if (c->sides != c->first)
        es_free(c->sides);
    c->sides = sides;
    c->side_room = (int8_t)room;
}

/* `callee` is none for a leg of who calls; `invite` is given away. Gives its place, or -1: there are too
 * many. */
static int new_side(connection *c, es_atom way, es_term callee, parcel *invite)
{
    if (c->side_count == SIDES_MAX) {
        es_free(invite);
        return -1;
    }
    es_pid pid = es_start_link(&leg_machine, way);
    if (es_pid_is_none(pid) || es_send(pid, ES_TUPLE(serve, way, es_self(), callee)) != ES_OK)
        es_exit(es_am_system_limit);
    telephone_sent(pid, invite);
    if (c->side_count == c->side_room)
        add_room(c);
    c->sides[c->side_count] = (struct side){.pid = pid};
    return c->side_count++;
}

/* A telephone that was tried before is not tried again, nor that which calls. */
static void call_telephone(connection *c, const char *uri, struct sip_address address)
{
    const struct sip_message *m = parcel_message(c->invite);
    if (strcmp(uri, m->contact) == 0)
        return;
    int index = hunt_try(c->hunt, uri, address);
    if (index < 0)
        return;
    es_term callee = es_keep(ES_TUPLE(index, uri, address.ip, address.port));
    new_side(c, out, callee, parcel_copy(c->invite, false));
    es_drop(callee);
}

static void call_all(connection *c, const struct bindings *where)
{
    for (uint32_t i = 0; i < where->count && i < BINDINGS_MAX; i++)
        call_telephone(c, where->all[i].uri, where->all[i].address);
}

static void refuse(connection *c, uint16_t status)
{
    end_record(c, LEG_REJECTED, status);
    tell(c, CALLER, wish_refuse, status, NULL);
}

/* As soon as the caller has heard that somebody works for him: else he would ask again, and the callee be
 * called twice. */
static void begin_out(connection *c)
{
    call_all(c, c->where);
    if (c->hunt->count == 0)
        refuse(c, c->where->count == 0 ? 404 : 486); /* who calls himself is busy */
    es_free(c->where);
    c->where = NULL;
}

/* It is noted before anybody outside hears of it. */
static void introduce(connection *c, const struct sip_message *m)
{
    c->record = records_begin(m);
    es_label("call %s", records_call_id(c->record));
    hand_in_record(c);
    exchange_note_begun(of_call, records_call_id(c->record));
    exchange_join(exchange_calls);
}

/* `invite` is kept. */
static es_step begin(connection *c, parcel *invite)
{
    const struct sip_message *m = parcel_message(invite);
    c->arrived_ns = invite->arrived_ns;
    c->invite = invite;
    c->ends[1] = c->next = -1;
    (void)es_cancel_timer(c->patience);
    memset(c->first, 0, sizeof c->first);
    c->sides = c->first;
    c->side_room = FIRST_SIDES;
    c->hunt = es_alloc(sizeof *c->hunt);
    introduce(c, m);
    new_side(c, in, es_from_atom(none), parcel_copy(invite, false));
    c->where = es_alloc(sizeof *c->where);
    exchange_find_callee(m, c->where);
    return es_next_state(setting_up);
}

/* ---- until somebody answers ---- */

static bool are_all_done(const connection *c)
{
    for (int i = 0; i < c->side_count; i++)
        if (!c->sides[i].is_done)
            return false;
    return true;
}

/* From now on only the legs have something to do: they answer what the network repeats. */
static void finish(connection *c)
{
    exchange_note(over_, records_call_id(c->record));
    es_free(c->record);
    c->record = NULL;
    es_send(directory, ES_TUPLE(over_, es_self()));
    es_leave(exchange_calls, es_self());
}

static es_step leave_service(connection *c)
{
    if (!c->is_retired)
        (void)!es_join(exchange_retired, es_self());
    c->is_retired = true;
    if (c->record && are_all_done(c))
        finish(c);
    for (int i = 0; i < c->side_count; i++)
        if (!c->sides[i].is_over)
            return es_next_state(over);
    return es_stop_machine(es_am_normal);
}

/* Where several telephones ring, what one of them plays would not be what the callee says: the caller hears
 * only that it rings. */
static void on_ringing(connection *c, parcel *p)
{
    const bool has_several = !c->hunt || c->hunt->count > 1;
    const uint16_t status = has_several ? 180 : p->status;
    if (has_several) {
        es_free(p);
        p = NULL;
    }
    tell(c, CALLER, wish_ring, status, p);
}

static es_step on_answer(connection *c, int side, parcel *p)
{
    if (c->ends[1] >= 0) { /* two have answered at once: the first has the call */
        es_free(p);
        hang_up(c, side);
        return es_keep_state();
    }
    c->ends[1] = (int8_t)side;
    c->is_answered = true;
    records_answered(c->record);
    hand_in_record(c);
    tell(c, CALLER, wish_answer, 200, p);
    hang_up_all_but(c, CALLER, side);
    es_free(c->invite);
    c->invite = NULL;
    es_free(c->hunt);
    c->hunt = NULL;
    es_send(board, ES_TUPLE(set_up, (es_now_ns() - c->arrived_ns) / 1000));
    return es_next_state(up);
}

/* A telephone says that its user is elsewhere: at another number of ours, or at an address. */
static void follow(connection *c, const struct sip_message *m)
{
    struct sip_contact to;
    struct sip_address address = {0};
    struct bindings *where = es_alloc(sizeof *where);
    for (int i = 0; sip_contact(m, i, &to); i++) {
        exchange_lookup(to.at.user, where);
        call_all(c, where);
        if (!sip_ip_parse(to.at.host, &address.ip))
            continue;
        address.port = to.at.port ? to.at.port : 5060;
        bool is_here = address.ip == exchange->address.ip && address.port == exchange->address.port;
        if (where->count == 0 && !is_here)
            call_telephone(c, to.uri, address);
    }
    es_free(where);
}

/* ---- the end ---- */

static bool is_an_ordinary_end(enum leg_reason reason)
{
    return reason == LEG_HUNG_UP || reason == LEG_CANCELLED || reason == LEG_REJECTED ||
           reason == LEG_NO_ANSWER || reason == LEG_TOO_LONG;
}

static es_step end_call(connection *c, enum leg_reason reason)
{
    end_record(c, reason, 0);
    if (!is_an_ordinary_end(reason)) {
        exchange_note(lost, records_call_id(c->record), leg_reason_text(reason));
        es_send(board, ES_TUPLE(lost, other));
    }
    hang_up_all_but(c, -1, -1);
    return leave_service(c);
}

/* One of those who are called does not take the call. */
static es_step on_refusal(connection *c, const parcel *p)
{
    const enum leg_reason reason = (enum leg_reason)p->reason;
    if (p->status / 100 == 3 && p->room && c->invite)
        follow(c, parcel_message(p));
    if (!hunt_fail(c->hunt, leg_reason_status(reason, p->status)))
        return es_keep_state();
    end_record(c, reason, hunt_status(c->hunt));
    refuse(c, hunt_status(c->hunt));
    return end_call(c, reason);
}

static es_step on_released(connection *c, int side, const parcel *p)
{
    if (!c->is_answered && side != CALLER)
        return on_refusal(c, p);
    if (side == c->next) {
        c->next = -1;
        if (!c->has_left)
            return es_keep_state();
    } else if (c->next >= 0 && side == c->left) {
        c->has_left = true;
        return es_keep_state();
    } else if (c->is_answered && other_end(c, side) < 0) {
        return es_keep_state();
    }
    return end_call(c, (enum leg_reason)p->reason);
}

/* ---- somebody takes the place of another (an attended transfer) ---- */

/* A telephone calls to speak to the one that `side` speaks to. Its INVITE may come twice. `p` is given
 * away. */
static void on_replacement(connection *c, int side, parcel *p)
{
    const struct sip_message *m = parcel_message(p);
    if (c->next < 0 && (other_end(c, side) < 0 || m->body_length == 0 || c->side_count == SIDES_MAX))
        exchange_answer(m, m->body_length == 0 ? 488 : 481, NULL, -1);
    if (c->next >= 0 || other_end(c, side) < 0 || m->body_length == 0 || c->side_count == SIDES_MAX) {
        es_free(p);
        return;
    }
    c->left = (int8_t)side;
    c->has_left = false;
    es_free(c->invite);
    c->invite = parcel_copy(p, false);
    c->next = (int8_t)new_side(c, in, es_from_atom(none), p);
}

/* The one who stays has heard the offer of the new one, and says what it thinks of it. `p` is given away. */
static es_step on_introduced(connection *c, int stays, parcel *p)
{
    const int next = c->next;
    if (p->status < 200) {
        es_free(p);
        return es_keep_state();
    }
    c->next = -1;
    if (p->status < 300) {
        c->ends[0] = (int8_t)stays;
        c->ends[1] = (int8_t)next;
        tell(c, next, wish_answer, 200, p);
        hang_up(c, c->left);
        return es_keep_state();
    }
    tell(c, next, wish_refuse, p->status, NULL);
    es_free(p);
    return c->has_left ? end_call(c, LEG_HUNG_UP) : es_keep_state();
}

/* ---- what the legs tell ---- */

/* A leg works, or has changed. */
static void on_progress(connection *c, int side)
{
    if (side == CALLER && c->where && !c->sides[side].is_done)
        begin_out(c);
    if (side == c->next && c->invite) {
        tell(c, other_end(c, c->left), wish_meet, 0, c->invite);
        c->invite = NULL;
    }
}

/* `p` is given away. */
static void on_confirmed(const connection *c, int side, parcel *p)
{
    if (other_end(c, side) >= 0)
        tell(c, other_end(c, side), wish_confirm, 0, p);
    else
        es_free(p);
}

/* `p` is given away. */
static void on_asked(connection *c, int side, parcel *p)
{
    if (other_end(c, side) >= 0)
        tell(c, other_end(c, side), wish_ask, 0, p);
    else
        es_free(p);
}

/* `p` is given away. */
static es_step on_replied(connection *c, int side, parcel *p)
{
    if (c->next >= 0 && side == other_end(c, c->left))
        return on_introduced(c, side, p);
    if (other_end(c, side) >= 0)
        tell(c, other_end(c, side), wish_reply, p->status, p);
    else
        es_free(p);
    return es_keep_state();
}

static int side_of(const connection *c, es_pid pid)
{
    int side = 0;
    while (side < c->side_count && !es_pid_equal(c->sides[side].pid, pid))
        side++;
    return side;
}

/* The order of talks.contract: the news `name` may come until the stage `latest`, and leads to `next`. */
static void keep_order(struct side *side, const char *name, enum stage latest, enum stage next)
{
    static const char *const stages[] = {"early", "answered", "released"};
    if (side->stage > latest)
        es_exit(ES_TUPLE(es_am_protocol, news, stages[side->stage], name));
    side->stage = (uint8_t)next;
}

/* `p` is given away. */
static es_step on_news(connection *c, int side, parcel *p)
{
    es_step step = es_keep_state();
    c->sides[side].is_done = c->sides[side].is_done || p->is_done;
    news_GIVEN_parcel(p) ES_ON(changed)
    {
        on_progress(c, side);
        es_free(p);
    }
    ES_ON(ringing) {
        keep_order(&c->sides[side], "ringing", EARLY, EARLY);
        on_ringing(c, p);
    }
    ES_ON(accepted) {
        keep_order(&c->sides[side], "accepted", EARLY, ANSWERED);
        step = on_answer(c, side, p);
    }
    ES_ON(confirmed) {
        keep_order(&c->sides[side], "confirmed", EARLY, ANSWERED);
        on_confirmed(c, side, p);
    }
    ES_ON(asked)
        on_asked(c, side, p);
    ES_ON(replied)
        step = on_replied(c, side, p);
    ES_ON(released) {
        keep_order(&c->sides[side], "released", ANSWERED, RELEASED);
        step = on_released(c, side, p);
        es_free(p);
    }
    ES_ON(replaced)
        on_replacement(c, side, p);
    ES_ON(UNKNOWN)
        es_free(p);
ES_ON_END
return step;
}

/* What was sent to a leg that is not in the directory yet comes here: it will be repeated. `p` is given
 * away. */
static es_step on_parcel(connection *c, parcel *p)
{
    const int side = side_of(c, p->leg);
    if (side == c->side_count) {
        es_free(p);
        return es_keep_state();
    }
    c->sides[side].is_over = p->is_over;
    if (!c->record) {
        es_free(p);
        return leave_service(c);
    }
    es_step step = on_news(c, side, p);
    return are_all_done(c) ? leave_service(c) : step;
}

/* ---- its states ---- */

/* Started, and told what for in the next moment; if not, who started it has crashed. */
static es_step idle(connection *c, const es_event *event)
{
    parcel *invite;
    if (es_is(event->content, too_late))
        return es_stop_machine(es_am_normal);
    if (event->type != ES_EVENT_INFO || !(invite = parcel_in(event->content)))
        return es_unknown_event(event);
    return begin(c, invite);
}

/* What it does in every state but the first. */
static es_step on_event(connection *c, const es_event *event)
{
    parcel *p;
    int bug;
    if (event->type != ES_EVENT_INFO)
        return es_unknown_event(event);
    if ((p = parcel_in(event->content)))
        return on_parcel(c, p);
    if (!c->record && (es_is(event->content, declare) || es_is(event->content, hangup)))
        return es_keep_state();
    if (es_is(event->content, declare)) { /* the directory has forgotten all */
        hand_in_record(c);
        return es_keep_state();
    }
    if (es_is(event->content, hangup)) {
        records_closed(c->record);
        hand_in_record(c);
        hang_up_all_but(c, -1, -1);
        return leave_service(c);
    }
    if (es_is(event->content, too_late)) /* the INVITE was in time */
        return es_keep_state();
    if (es_match(event->content, ES_TUPLE(crash, &bug)))
        bug_commit(bug);
    return es_unknown_event(event);
}

static es_step setting_up(connection *c, const es_event *event)
{
    return on_event(c, event);
}

static es_step up(connection *c, const es_event *event)
{
    return on_event(c, event);
}

static es_step over(connection *c, const es_event *event)
{
    return on_event(c, event);
}

static es_step call_init(connection *c, es_term args)
{
    (void)args;
    /* A time-out of the state machine would take memory as long as the call lasts. */
    c->patience = es_send_after(INVITE_MS, es_self(), too_late);
    return es_next_state(idle);
}

ES_STATEM(call_machine, connection, .init = call_init, .states = ES_STATES(idle, setting_up, up, over));
