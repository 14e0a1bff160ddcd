/* exchange/call.c - connects the legs of a call: what one leg learns, the other one is told. See call.h.
 *
 * Each function of dialog.h gets the plan of a new step. call_settle() then handles the events of these plans in
 * their order, which may add more steps. */
#include "call.h"
#include <assert.h>
#include "exchange.h"
#include "site.h"

enum { SILENCE_T1 = 4 }; /* a telephone that is there has had three INVITEs by then */

struct call *call_new(int64_t now_ms)
{
    struct call *c = es_alloc(sizeof *c);
    c->ends[1] = c->joining = c->leaving = CALL_NOBODY;
    c->now_ms = now_ms;
    return c;
}

void *call_alloc(struct call *c, size_t size_bytes)
{
    void **block = es_alloc(sizeof *block + size_bytes);
    *block = c->blocks;
    c->blocks = block;
    return block + 1;
}

void call_free(struct call *c)
{
    for (void **block; (block = c->blocks); es_free(block))
        c->blocks = *block;
    es_free(c);
}

/* ---- sides and steps ---- */

struct call_side *call_add_side(struct call *c)
{
    assert(c->side_count < CALL_SIDES_MAX);
    return c->sides[c->side_count++] = call_alloc(c, sizeof(struct call_side));
}

static struct leg *leg_at(const struct call *c, int side)
{
    assert(side < c->side_count);
    return &c->sides[side]->leg;
}

static bool leg_is_released(const struct leg *leg)
{
    return leg->card.state == LEG_LINGERING || leg_is_over(leg);
}

static int call_other_end(const struct call *c, int side)
{
    return side == c->ends[0] ? c->ends[1] : side == c->ends[1] ? c->ends[0] : CALL_NOBODY;
}

static size_t size_of(const struct sip_message *m)
{
    return m ? m->size : 0;
}

/* Appends a step, and returns its plan. Its datagrams may quote `quoted`, the event's message and the leg's
 * INVITE. */
static struct leg_plan *call_plan(struct call *c, int side, const struct sip_message *quoted)
{
    const size_t size =
        LEG_ROOM + 2 * (size_of(c->message) + size_of(quoted)) + size_of(leg_at(c, side)->invite);
    struct call_step *step = call_alloc(c, sizeof *step + size), **last = &c->steps;
    *step = (struct call_step){.side = side, .plan = {.room = (char *)(step + 1), .size = size}};
    while (*last)
        last = &(*last)->next;
    *last = step;
    return &step->plan;
}

static struct leg_setup new_setup(void)
{
    return (struct leg_setup){.times = exchange->times, .local = exchange->address, .seed = es_random()};
}

/* A power cut may have lost the last requests, and a telephone refuses a BYE with a lower CSeq than theirs. */
static void call_hang_up(struct call *c, int side)
{
    if (c->has_seen_restart)
        leg_skip_numbers(leg_at(c, side));
    if (!leg_is_released(leg_at(c, side)))
        leg_hangup(leg_at(c, side), c->now_ms, call_plan(c, side, NULL));
}

/* ---- the record, and the end ---- */

static void call_open_record(struct call *c, const struct sip_message *invite, const char *whom)
{
    struct record *r = &c->record;
    *r = (struct record){.begun_ms = site_wall_ms()};
    snprintf(r->who, sizeof r->who, "%s", invite->account[0] ? invite->account : invite->from.user);
    snprintf(r->whom, sizeof r->whom, "%s", whom);
    snprintf(r->call_id, sizeof r->call_id, "%s", sip_text(invite, SIP_CALL_ID));
}

static struct record *call_close_record(struct call *c, const char *how)
{
    struct record *r = call_alloc(c, sizeof *r);
    *r = c->record;
    r->ended_ms = site_wall_ms();
    snprintf(r->end, sizeof r->end, "%s", how);
    return r;
}

static void call_close(struct call *c, const char *how, uint16_t status)
{
    if (c->has_ended)
        return;
    c->has_ended = true;
    c->ended[1] = call_close_record(c, how);
    for (int side = 0; side < c->side_count; side++)
        if (leg_at(c, side)->card.state == LEG_TRYING)
            leg_refuse(leg_at(c, side), status, c->now_ms, call_plan(c, side, NULL));
        else
            call_hang_up(c, side);
}

static void call_close_for(struct call *c, enum leg_reason reason, uint16_t status)
{
    char how[sizeof c->record.end];
    record_end_text(reason, status, how);
    if (reason == LEG_UNREACHABLE || reason == LEG_NO_ACK || reason == LEG_TOO_LARGE)
        c->lost = leg_reason_text(reason);
    call_close(c, how, status);
}

/* ---- until a telephone answers ---- */

/* A telephone that was tried before is not tried again, nor the one that calls. */
static void call_ring(struct call *c, const char *user, const char *uri, struct sip_address address)
{
    const struct sip_message *invite = leg_at(c, CALL_CALLER)->invite;
    const struct leg_setup setup = new_setup();
    char call_id[SIP_CALL_ID_MAX];
    if (strcmp(uri, invite->contact) == 0 || !leg_call_id(c->record.call_id, c->hunt.count, call_id) ||
        hunt_try(&c->hunt, uri, address) < 0)
        return;
    const struct leg_callee callee = {call_id, uri, address, invite, user};
    struct leg *leg = &call_add_side(c)->leg;
    leg_open_outgoing(leg, &setup, &callee, c->now_ms, call_plan(c, c->side_count - 1, invite));
    c->silence_ends_ms = c->now_ms + SILENCE_T1 * (int64_t)setup.times.t1_ms;
}

static void call_ring_all(struct call *c, const struct bindings *where)
{
    for (uint32_t i = 0; i < where->count; i++)
        call_ring(c, where->user, where->all[i].uri, where->all[i].address);
}

/* A telephone says that its user is elsewhere: at another number of ours, or at an address. */
static void call_follow(struct call *c, const struct sip_message *m)
{
    struct sip_contact to;
    struct sip_address address = {0};
    struct bindings *where = call_alloc(c, sizeof *where);
    for (int i = 0; sip_contact(m, i, &to); i++) {
        exchange_lookup(to.at.user, where);
        call_ring_all(c, where);
        if (!sip_ip_parse(to.at.host, &address.ip))
            continue;
        address.port = to.at.port ? to.at.port : 5060;
        const bool is_here = address.ip == exchange->address.ip && address.port == exchange->address.port;
        if (where->count == 0 && !is_here)
            call_ring(c, NULL, to.uri, address);
    }
}

/* Where several telephones ring, the sound of one would mislead: the caller hears only that it rings. */
static void call_on_ringing(struct call *c, uint16_t status)
{
    const bool is_alone = c->hunt.count == 1;
    leg_ring(leg_at(c, CALL_CALLER), is_alone ? status : 180,
             is_alone ? sip_body_of(c->message) : (struct sip_body){0}, call_plan(c, CALL_CALLER, NULL));
}

static void call_on_accepted(struct call *c, int side)
{
    c->ends[1] = side;
    c->record.answered_ms = site_wall_ms();
    c->hunt = (struct hunt){0};
    leg_answer(leg_at(c, CALL_CALLER), sip_body_of(c->message), c->now_ms, call_plan(c, CALL_CALLER, NULL));
    for (int other = CALL_CALLER + 1; other < c->side_count; other++)
        if (other != side)
            call_hang_up(c, other);
}

static void call_on_refusal(struct call *c, const struct leg_plan *plan)
{
    if (plan->status / 100 == 3)
        call_follow(c, c->message);
    if (hunt_fail(&c->hunt, leg_reason_status(plan->reason, plan->status)))
        call_close_for(c, plan->reason, hunt_status(&c->hunt));
}

/* Whether a telephone has rejected the call, and none of the others has responded. Those may have crashed, and
 * SIP would wait 32 s for them. */
static bool call_waits_for_silent(const struct call *c)
{
    for (int side = 0; side < c->side_count; side++)
        if (leg_at(c, side)->card.state == LEG_PROCEEDING)
            return false;
    return !c->has_ended && c->hunt.best >= 400;
}

/* ---- an attended transfer ---- */

/* The telephone that stays has answered the offer of the new one. The new pair gets a record of its own. */
static void call_on_introduced(struct call *c, int stays, uint16_t status)
{
    const int joining = c->joining;
    struct leg *leg = leg_at(c, joining);
    c->joining = CALL_NOBODY;
    if (status >= 300 || leg->is_told) {
        leg_refuse(leg, status, c->now_ms, call_plan(c, joining, NULL));
        leg_change_partner(leg_at(c, stays));
        if (status < 300 || leg_at(c, c->leaving)->is_told) /* its sound goes to a telephone that has left */
            call_close_for(c, LEG_HUNG_UP, 480);
        return;
    }
    const struct record *before = c->ended[0] = call_close_record(c, "transferred");
    call_open_record(c, leg->invite, stays == c->ends[0] ? before->who : before->whom);
    c->record.answered_ms = c->record.begun_ms;
    c->ends[0] = joining;
    c->ends[1] = stays;
    leg_answer(leg, sip_body_of(c->message), c->now_ms, call_plan(c, joining, NULL));
    call_hang_up(c, c->leaving);
}

/* Returns the side whose dialog `invite` may replace, or CALL_NOBODY. */
static int call_replaced_side(const struct call *c, const struct sip_message *invite)
{
    for (int i = 0; i < 2 && c->ends[1] != CALL_NOBODY && !c->has_ended; i++)
        if (leg_is_replaced_by(&leg_at(c, c->ends[i])->card, invite))
            return c->ends[i];
    return CALL_NOBODY;
}

/* Returns a side that is over, or a new one, or CALL_NOBODY. */
static int call_free_side(struct call *c)
{
    int side = 0;
    while (side < c->side_count && !leg_is_over(leg_at(c, side)))
        side++;
    if (side == c->side_count && side != CALL_NOBODY)
        call_add_side(c);
    return side;
}

/* ---- requests that the other telephone answers ---- */

static int side_find_request(const struct call_side *side, uint32_t cseq)
{
    int i = 0;
    while (i < side->asked_count && side->asked[i]->head.cseq != cseq)
        i++;
    return i;
}

static void side_forget_request(struct call_side *side, int index)
{
    side->asked_count -= index < side->asked_count;
    for (int i = index; i < side->asked_count; i++)
        side->asked[i] = side->asked[i + 1];
}

static void side_add_request(struct call_side *side, const struct sip_message *m)
{
    for (int i = side->asked_count - 1; i >= 0; i--) {
        const struct sip_message *old = side->asked[i];
        if (old->head.cseq == m->head.cseq ||
            (old->method == SIP_INVITE && m->method == SIP_INVITE && old->head.cseq < m->head.cseq))
            side_forget_request(side, i);
    }
    if (side->asked_count == CALL_ASKED_MAX)
        side_forget_request(side, 0);
    side->asked[side->asked_count++] = m;
}

static void call_on_asked(struct call *c, struct call_side *asking, int other)
{
    if (c->message->method != SIP_ACK)
        side_add_request(asking, c->message);
    leg_ask(leg_at(c, other), &asking->leg, c->message, call_plan(c, other, NULL));
}

static void call_on_replied(struct call *c, int other, const struct leg_plan *plan)
{
    struct call_side *asking = c->sides[other];
    const int index = side_find_request(asking, plan->number);
    if (index == asking->asked_count)
        return;
    const struct sip_message *request = asking->asked[index];
    const struct sip_message *answer = c->message && c->message->status ? c->message : NULL;
    leg_reply(&asking->leg, request, plan->status, answer, call_plan(c, other, request));
    if (request->method != SIP_INVITE && plan->status >= 200)
        side_forget_request(asking, index);
    /* A telephone has forgotten the call. The other one may now end it without a BYE (RFC 3261, 12.2.1.2). */
    if (request->method == SIP_INVITE && plan->status == 481)
        call_close_for(c, LEG_HUNG_UP, plan->status);
}

/* ---- the events of legs ---- */

static void call_on_released(struct call *c, int side, const struct leg_plan *plan)
{
    if (c->joining != CALL_NOBODY && side == c->leaving) /* call_on_introduced() decides */
        return;
    if (side == c->ends[0] || side == c->ends[1])
        call_close_for(c, plan->reason, leg_reason_status(plan->reason, plan->status));
    else if (c->ends[1] == CALL_NOBODY)
        call_on_refusal(c, plan);
}

static void call_on_event(struct call *c, int side, const struct leg_plan *plan)
{
    const int other = call_other_end(c, side);
    const bool is_in_transfer = c->joining != CALL_NOBODY && !c->has_ended;
    const bool is_introduced =
        is_in_transfer && other == c->leaving &&
        (!c->message || !c->message->status || c->message->head.cseq == leg_at(c, side)->meeting);
    if (plan->event == LEG_RINGING)
        call_on_ringing(c, plan->status);
    else if (plan->event == LEG_ACCEPTED)
        call_on_accepted(c, side);
    else if (plan->event == LEG_RELEASED)
        call_on_released(c, side, plan);
    else if (other == CALL_NOBODY)
        return;
    else if (plan->event == LEG_CONFIRMED)
        leg_confirm(leg_at(c, other), sip_body_of(c->message), c->now_ms, call_plan(c, other, NULL));
    else if (plan->event == LEG_ASKED && !is_in_transfer) /* otherwise it will be repeated */
        call_on_asked(c, c->sides[side], other);
    else if (plan->event == LEG_REPLIED && !is_introduced)
        call_on_replied(c, other, plan);
    else if (plan->event == LEG_REPLIED && plan->status >= 200)
        call_on_introduced(c, side, plan->status);
}

/* Handles the new steps. Afterwards each datagram of a plan has its bytes. */
static void call_settle(struct call *c)
{
    for (struct call_step *step = c->steps; step; step = step->next) {
        struct leg_plan *plan = &step->plan;
        es_bin *kept = &c->sides[step->side]->kept;
        if (step->is_settled)
            continue;
        step->is_settled = true;
        if (plan->keep >= 0)
            *kept = es_bytes(plan->send[plan->keep].bytes, plan->send[plan->keep].length);
        for (int i = 0; i < plan->send_count; i++)
            if (!plan->send[i].bytes)
                plan->send[i] = (struct leg_send){plan->send[i].to, (const char *)kept->data, kept->size};
        if (!c->has_ended || plan->event == LEG_REPLIED)
            call_on_event(c, step->side, plan);
    }
}

/* ---- the events of the call ---- */

/* False: the leg has refused the INVITE. */
static bool call_open_incoming(struct call *c, int side, const struct sip_message *invite)
{
    const struct leg_setup setup = new_setup();
    c->message = invite;
    leg_open_incoming(leg_at(c, side), &setup, invite, c->now_ms, call_plan(c, side, NULL));
    return leg_at(c, side)->card.state == LEG_TRYING;
}

void call_begin(struct call *c, const struct sip_message *invite)
{
    struct bindings *where = call_alloc(c, sizeof *where);
    assert(c->side_count == 0);
    call_add_side(c);
    call_open_record(c, invite, invite->target.user);
    if (call_open_incoming(c, CALL_CALLER, invite)) {
        exchange_find_callee(invite, where);
        call_ring_all(c, where);
        if (c->hunt.count == 0) /* a telephone that calls itself is busy */
            call_close_for(c, LEG_REJECTED, where->count == 0 ? 404 : 486);
    }
    call_settle(c);
}

void call_refuse(struct call *c, const struct sip_message *invite, const char *how, uint16_t status)
{
    assert(c->side_count == 0);
    call_add_side(c);
    call_open_record(c, invite, invite->target.user);
    call_open_incoming(c, CALL_CALLER, invite);
    call_end(c, how, status);
}

bool call_message(struct call *c, const struct sip_message *m)
{
    c->message = m;
    for (int side = c->side_count - 1; side >= 0; side--) {
        struct leg *leg = leg_at(c, side);
        if (leg_is_over(leg) || strcmp(leg->card.call_id, sip_text(m, SIP_CALL_ID)) != 0)
            continue;
        struct leg_plan *plan = call_plan(c, side, NULL);
        leg_message(leg, m, c->now_ms, plan);
        call_settle(c);
        return plan->event != LEG_ANOTHER;
    }
    return false;
}

void call_replace(struct call *c, const struct sip_message *invite)
{
    if (call_message(c, invite) || c->joining != CALL_NOBODY) /* it is a repetition, or will be repeated */
        return;
    const int leaving = call_replaced_side(c, invite);
    const int joining = leaving != CALL_NOBODY && invite->body_length > 0 ? call_free_side(c) : CALL_NOBODY;
    if (joining == CALL_NOBODY) {
        exchange_answer(invite, leaving == CALL_NOBODY ? 481 : 488, NULL, -1);
    } else if (call_open_incoming(c, joining, invite)) {
        const int stays = call_other_end(c, leaving);
        c->joining = joining;
        c->leaving = leaving;
        leg_meet(leg_at(c, stays), invite, c->now_ms, call_plan(c, stays, NULL));
    }
    call_settle(c);
}

void call_tick(struct call *c)
{
    if (call_waits_for_silent(c) && c->silence_ends_ms <= c->now_ms)
        call_close_for(c, LEG_REJECTED, hunt_status(&c->hunt));
    call_settle(c);
    for (int side = 0; side < c->side_count; side++)
        while (leg_deadline_ms(leg_at(c, side)) <= c->now_ms) {
            leg_tick(leg_at(c, side), c->now_ms, call_plan(c, side, NULL));
            call_settle(c);
        }
}

void call_end(struct call *c, const char *how, uint16_t status)
{
    call_close(c, how, status);
    call_settle(c);
}

/* ---- questions ---- */

int64_t call_deadline_ms(const struct call *c)
{
    int64_t first_ms = call_waits_for_silent(c) ? c->silence_ends_ms : INT64_MAX;
    for (int side = 0; side < c->side_count; side++)
        if (leg_deadline_ms(leg_at(c, side)) < first_ms)
            first_ms = leg_deadline_ms(leg_at(c, side));
    return first_ms;
}

static bool call_has_only(const struct call *c, bool (*holds)(const struct leg *leg))
{
    for (int side = 0; side < c->side_count; side++)
        if (!holds(leg_at(c, side)))
            return false;
    return true;
}

bool call_is_released(const struct call *c)
{
    return call_has_only(c, leg_is_released);
}

static bool leg_is_released_or_silent(const struct leg *leg)
{
    return leg_is_released(leg) || leg->card.state == LEG_CALLING;
}

bool call_may_begin_again(const struct call *c)
{
    return call_has_only(c, leg_is_released_or_silent);
}

bool call_is_over(const struct call *c)
{
    return call_has_only(c, leg_is_over);
}
