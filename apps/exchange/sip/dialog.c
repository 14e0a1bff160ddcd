/* dialog.c - decides what a call leg does. dialog.h has the picture. */
#include "dialog_parts.h"

#include <stdio.h>
#include <string.h>

const struct leg_times leg_times_standard = {
    .t1_ms = 500,
    .t2_ms = 4000,
    .t4_ms = 5000,
    .ring_max_ms = 3 * 60 * 1000,
    .call_max_ms = 12 * 60 * 60 * 1000,
};

/* ---- steps ------------------------------------------------------------------------------------ */

static void linger(struct leg *leg, int64_t now_ms, uint32_t for_ms)
{
    leg_go(leg, LEG_LINGERING);
    leg_set_alarm(leg, LEG_T_LINGER, now_ms, for_ms);
}

static void go_up(struct leg *leg, int64_t now_ms)
{
    leg_go(leg, LEG_UP);
    if (!leg->card.outgoing) /* each call has an incoming leg */
        leg_set_alarm(leg, LEG_T_LIMIT, now_ms, leg->times.call_max_ms);
}

/* ACK for a 2xx. An ACK is a transaction of its own, with a branch of its own. */
static bool send_ack(struct leg *leg, struct sip_body body, struct leg_plan *plan)
{
    leg_new_branch(leg);
    if (!leg_request(leg, plan, SIP_ACK, leg->card.invite_cseq, body))
        return false;
    if (body.length > 0)
        plan_keep(leg, plan, true);
    leg->has_kept = body.length > 0;
    leg->kept_is_ack = true;
    return true;
}

/* ---- the call's wishes ------------------------------------------------------------------------ */

void leg_ring(struct leg *leg, uint16_t status, struct sip_body body, struct leg_plan *plan)
{
    plan_clear(plan);
    if (!leg_is_in(leg, LEG_TRYING))
        return;
    if (leg_respond(leg, plan, leg->invite, status, body))
        plan_keep(leg, plan, false);
}

void leg_answer(struct leg *leg, struct sip_body body, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    if (!leg_is_in(leg, LEG_TRYING))
        return;
    if (!leg_respond(leg, plan, leg->invite, 200, body)) {
        plan_tell_released(leg, plan, LEG_TOO_LARGE, 0);
        leg_send_refusal(leg, 513, now_ms, plan);
        return;
    }
    plan_keep(leg, plan, false);
    leg_go(leg, LEG_ANSWERED);
    leg_insist(leg, now_ms);
}

void leg_refuse(struct leg *leg, uint16_t status, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    if (!leg_is_in(leg, LEG_TRYING))
        return;
    leg->is_told = true;
    leg_send_refusal(leg, status, now_ms, plan);
}

void leg_confirm(struct leg *leg, struct sip_body body, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    if (!leg_is_in(leg, LEG_UNCONFIRMED))
        return;
    if (send_ack(leg, body, plan)) {
        go_up(leg, now_ms);
        return;
    }
    plan_tell_released(leg, plan, LEG_TOO_LARGE, 0);
    send_ack(leg, no_body, plan);
    leg_send_bye(leg, now_ms, plan);
}

/* Ends the leg as far as the protocol allows it now. A BYE must wait for the ACK of our 2xx (RFC 3261, 15), a
 * CANCEL for the first sign of life (9.1). */
static void leave(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    leg->leaving = true;
    leg->is_told = true;
    switch (leg->card.state) {
    case LEG_TRYING:
        leg_send_refusal(leg, 480, now_ms, plan);
        break;
    case LEG_PROCEEDING:
        leg_send_cancel(leg, now_ms, plan);
        break;
    case LEG_UNCONFIRMED:
        send_ack(leg, no_body, plan);
        leg_send_bye(leg, now_ms, plan);
        break;
    case LEG_UP:
        leg_send_bye(leg, now_ms, plan);
        break;
    default: /* CALLING and ANSWERED wait; the rest is ending already */
        break;
    }
}

void leg_skip_numbers(struct leg *leg)
{
    if (leg_is_in(leg, LEG_UP))
        leg->card.cseq += 10000;
}

void leg_hangup(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    leave(leg, now_ms, plan);
}

/* ---- requests that come ----------------------------------------------------------------------- */

/* An INVITE that is in no dialog: the one that began this leg, again, or another one with its Call-ID. */
static void on_invite(struct leg *leg, const struct sip_message *m, struct leg_plan *plan)
{
    bool is_ours = !leg->card.outgoing && m->head.cseq == leg->card.invite_cseq &&
                   strcmp(sip_text(m, SIP_FROM_TAG), leg->card.remote_tag) == 0;
    if (is_ours && leg_needs_invite(leg))
        plan_repeat(leg, plan);
    else if (!is_ours && leg_is_in(leg, LEG_LINGERING))
        plan_tell(plan, LEG_ANOTHER, 0);
    else if (!is_ours && !leg_is_in(leg, LEG_REFUSED)) /* whose end is near: it is asked again */
        leg_respond(leg, plan, m, 482, no_body);
}

/* The ACK of our final response. */
static void on_ack(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    if (leg_is_in(leg, LEG_REFUSED)) {
        linger(leg, now_ms, leg->times.t4_ms);
    } else if (leg_is_in(leg, LEG_ANSWERED)) {
        go_up(leg, now_ms);
        leg->has_kept = false;
        if (leg->leaving)
            leg_send_bye(leg, now_ms, plan);
        else
            plan_tell(plan, LEG_CONFIRMED, 0);
    }
}

static void on_cancel(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    bool ours = !leg->card.outgoing && m->head.cseq == leg->card.invite_cseq;
    leg_respond(leg, plan, m, ours ? 200 : 481, no_body);
    if (ours && leg_is_in(leg, LEG_TRYING)) {
        plan_tell_released(leg, plan, LEG_CANCELLED, 0);
        leg_send_refusal(leg, 487, now_ms, plan);
    }
}

static void on_bye(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    if (!leg_is_of_dialog(leg, m)) {
        leg_respond(leg, plan, m, 481, no_body);
        return;
    }
    leg_respond(leg, plan, m, 200, no_body);
    switch (leg->card.state) {
    case LEG_TRYING:
        plan_tell_released(leg, plan, LEG_HUNG_UP, 0);
        leg_send_refusal(leg, 487, now_ms, plan);
        break;
    case LEG_ANSWERED:
    case LEG_UNCONFIRMED:
    case LEG_UP:
    case LEG_ENDING:
        plan_tell_released(leg, plan, LEG_HUNG_UP, 0);
        linger(leg, now_ms, 64 * leg->times.t1_ms);
        break;
    default:
        break;
    }
}

static void on_request(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    if (m->method == SIP_INVITE && !m->at[SIP_TO_TAG])
        on_invite(leg, m, plan);
    else if (m->method == SIP_CANCEL)
        on_cancel(leg, m, now_ms, plan);
    else if (m->method == SIP_BYE)
        on_bye(leg, m, now_ms, plan);
    else if (m->method == SIP_ACK && !leg->card.outgoing && m->head.cseq == leg->card.invite_cseq &&
             leg_is_of_dialog(leg, m))
        on_ack(leg, now_ms, plan);
    else
        leg_on_asked(leg, m, plan);
}

/* ---- responses that come ---------------------------------------------------------------------- */

static void on_provisional(struct leg *leg, const struct sip_message *m, int64_t now_ms,
                           struct leg_plan *plan)
{
    if (leg_is_in(leg, LEG_CALLING)) {
        int64_t ring_until_ms = leg->alarm_ms[LEG_T_RING];
        leg_go(leg, LEG_PROCEEDING);
        leg->alarm_ms[LEG_T_RING] = ring_until_ms;
        if (leg->leaving) {
            leg_send_cancel(leg, now_ms, plan);
            return;
        }
    }
    if (leg_is_in(leg, LEG_PROCEEDING) && m->status > 100)
        plan_tell(plan, LEG_RINGING, m->status);
}

/* A 2xx makes the dialog: from here the telephone has a tag, and perhaps another address. */
static void learn_dialog(struct leg *leg, const struct sip_message *m)
{
    snprintf(leg->card.remote_tag, sizeof leg->card.remote_tag, "%s", sip_text(m, SIP_TO_TAG));
    snprintf(leg->card.peer, sizeof leg->card.peer, "%s", sip_text(m, SIP_TO));
    leg_learn_routes(leg, m); /* too many: we speak to the telephone itself */
    leg_learn_target(leg, m);
}

static void on_accepted(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    switch (leg->card.state) {
    case LEG_CALLING:
    case LEG_PROCEEDING:
    case LEG_CANCELLING:
        learn_dialog(leg, m);
        if (leg->leaving) { /* the answer and our CANCEL have crossed */
            send_ack(leg, no_body, plan);
            leg_send_bye(leg, now_ms, plan);
            return;
        }
        plan_tell(plan, LEG_ACCEPTED, m->status);
        if (leg->has_offer) {
            send_ack(leg, no_body, plan);
            go_up(leg, now_ms);
        } else {
            leg_go(leg, LEG_UNCONFIRMED);
            leg_set_alarm(leg, LEG_T_GIVE_UP, now_ms, 64 * leg->times.t1_ms);
        }
        break;
    case LEG_UP: /* our ACK was lost */
        if (strcmp(sip_text(m, SIP_TO_TAG), leg->card.remote_tag) != 0 || !leg->kept_is_ack)
            break;
        if (leg->has_kept)
            plan_repeat(leg, plan);
        else
            leg_request(leg, plan, SIP_ACK, leg->card.invite_cseq, no_body);
        break;
    case LEG_ENDING:
    case LEG_LINGERING: /* the same, but what we keep is the BYE */
        if (leg->card.remote_tag[0] != '\0' && strcmp(sip_text(m, SIP_TO_TAG), leg->card.remote_tag) == 0) {
            leg_new_branch(leg);
            leg_request(leg, plan, SIP_ACK, leg->card.invite_cseq, no_body);
        }
        break;
    default:
        break;
    }
}

static void on_rejected(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    switch (leg->card.state) {
    case LEG_CALLING:
    case LEG_PROCEEDING:
    case LEG_CANCELLING:
        snprintf(leg->card.peer, sizeof leg->card.peer, "%s", sip_text(m, SIP_TO));
        leg_request(leg, plan, SIP_ACK, leg->card.invite_cseq, no_body); /* same branch as INVITE */
        plan_keep(leg, plan, true);
        plan_tell_released(leg, plan, LEG_REJECTED, m->status);
        linger(leg, now_ms, 64 * leg->times.t1_ms);
        break;
    case LEG_LINGERING:
        if (leg->kept_is_ack && leg->card.remote_tag[0] == '\0')
            plan_repeat(leg, plan);
        break;
    default:
        break;
    }
}

static void on_response(struct leg *leg, const struct sip_message *m, int64_t now_ms, struct leg_plan *plan)
{
    if (strcmp(sip_text(m, SIP_FROM_TAG), leg->card.local_tag) != 0 ||
        strncmp(sip_text(m, SIP_BRANCH), leg->card.branch, BRANCH_LENGTH) != 0)
        return;
    if (m->method == SIP_INVITE && leg->card.outgoing && m->head.cseq == leg->card.invite_cseq) {
        if (m->status < 200)
            on_provisional(leg, m, now_ms, plan);
        else if (m->status < 300)
            on_accepted(leg, m, now_ms, plan);
        else
            on_rejected(leg, m, now_ms, plan);
    } else if (m->method == SIP_BYE) {
        if (leg_is_in(leg, LEG_ENDING) && m->status >= 200)
            linger(leg, now_ms, leg->times.t4_ms);
    } else if (m->method == SIP_CANCEL) {
        if (leg_is_in(leg, LEG_CANCELLING) && m->status >= 200)
            leg_stop_alarm(leg, LEG_T_REPEAT); /* INVITE's own final response is still to come */
    } else {
        leg_on_replied(leg, m, plan);
    }
}

void leg_message(struct leg *leg, const struct sip_message *message, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    if (leg_is_over(leg))
        return;
    if (message->status == 0)
        on_request(leg, message, now_ms, plan);
    else
        on_response(leg, message, now_ms, plan);
}

/* ---- time ------------------------------------------------------------------------------------- */

static void on_repeat(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    plan_repeat(leg, plan);
    if (leg->alarm_ms[LEG_T_GIVE_UP] <= now_ms) /* the exchange was down: the telephone gets time to answer */
        leg_set_alarm(leg, LEG_T_GIVE_UP, now_ms, leg->times.t2_ms);
    leg->repeat_ms *= 2;
    if (!leg_is_in(leg, LEG_CALLING) && leg->repeat_ms > leg->times.t2_ms) /* timer A alone has no ceiling */
        leg->repeat_ms = leg->times.t2_ms;
    leg_set_alarm(leg, LEG_T_REPEAT, now_ms, leg->repeat_ms);
}

static void on_give_up(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    switch (leg->card.state) {
    case LEG_ANSWERED:
        plan_tell_released(leg, plan, LEG_NO_ACK, 0);
        leg_send_bye(leg, now_ms, plan);
        break;
    case LEG_UNCONFIRMED:
        plan_tell_released(leg, plan, LEG_NO_ACK, 0);
        send_ack(leg, no_body, plan);
        leg_send_bye(leg, now_ms, plan);
        break;
    case LEG_UP: /* it did not answer leg_meet() */
        leg_stop_alarm(leg, LEG_T_REPEAT);
        leg_stop_alarm(leg, LEG_T_GIVE_UP);
        plan_tell(plan, LEG_REPLIED, 408);
        break;
    default: /* CALLING, REFUSED, CANCELLING, ENDING: nobody is there */
        plan_tell_released(leg, plan, LEG_UNREACHABLE, 0);
        leg_go(leg, LEG_OVER);
        break;
    }
}

static void on_alarm(struct leg *leg, enum leg_timer timer, int64_t now_ms, struct leg_plan *plan)
{
    switch (timer) {
    case LEG_T_REPEAT:
        on_repeat(leg, now_ms, plan);
        break;
    case LEG_T_GIVE_UP:
        on_give_up(leg, now_ms, plan);
        break;
    case LEG_T_RING:
        leg_stop_alarm(leg, LEG_T_RING);
        plan_tell_released(leg, plan, LEG_NO_ANSWER, 0);
        leave(leg, now_ms, plan);
        break;
    case LEG_T_LIMIT:
        plan_tell_released(leg, plan, LEG_TOO_LONG, 0);
        leave(leg, now_ms, plan);
        break;
    case LEG_T_LINGER:
        leg_go(leg, LEG_OVER);
        break;
    case LEG_TIMERS:
        break;
    }
}

void leg_tick(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    enum leg_timer first = LEG_T_REPEAT;
    for (int t = 0; t < LEG_TIMERS; t++)
        if (leg->alarm_ms[t] < leg->alarm_ms[first] ||
            (t == LEG_T_GIVE_UP && leg->alarm_ms[t] == leg->alarm_ms[first])) /* giving up beats repeating */
            first = (enum leg_timer)t;
    if (leg->alarm_ms[first] <= now_ms)
        on_alarm(leg, first, now_ms, plan);
}

/* ---- words ------------------------------------------------------------------------------------ */

static const struct {
    const char *text;
    uint16_t status;
} reasons[LEG_REASONS] = {
    [LEG_HUNG_UP] = {"hung up", 480},     [LEG_CANCELLED] = {"cancelled", 487},
    [LEG_REJECTED] = {"rejected", 0},     [LEG_UNREACHABLE] = {"unreachable", 408},
    [LEG_NO_ANSWER] = {"no answer", 480}, [LEG_NO_ACK] = {"no ACK", 500},
    [LEG_TOO_LONG] = {"too long", 480},   [LEG_TOO_LARGE] = {"too large", 513},
};

const char *leg_reason_text(enum leg_reason reason)
{
    return reasons[reason].text;
}

uint16_t leg_reason_status(enum leg_reason reason, uint16_t status)
{
    return reason == LEG_REJECTED ? status : reasons[reason].status;
}
