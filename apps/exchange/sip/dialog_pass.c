/* dialog_pass.c - requests of a running call that one telephone sends and the other one answers: hold,
 * digits, transfer, texts.
 *
 * Nothing is repeated here: the telephone that asks repeats its request, the one that answers its response to
 * an INVITE, and each passes through. So a request must be the same each time: its CSeq and its branch follow
 * from those that it had when it came. The CSeq is the same on both sides as long as the exchange has sent
 * nothing by itself. Where it differs, so does the id by which NOTIFY names its REFER (RFC 3515, 2.4.6). */
#include "dialog_parts.h"

#include <stdio.h>
#include <string.h>

/* Whether a leg that is not up answers a request. While only the caller's ACK is missing, it does not: the
 * telephone repeats the request, whereas after a 491 it may give up. */
static bool leg_refuses(const struct leg *leg, const struct sip_message *request)
{
    return request->method != SIP_ACK && !leg_is_in(leg, LEG_ANSWERED);
}

void leg_on_asked(struct leg *leg, const struct sip_message *m, struct leg_plan *plan)
{
    if (!leg_is_of_dialog(leg, m)) {
        if (m->method != SIP_ACK)
            leg_respond(leg, plan, m, 481, no_body);
    } else if (m->method == SIP_OPTIONS) {
        leg_respond(leg, plan, m, 200, no_body);
    } else if (m->method == SIP_OTHER || m->method == SIP_REGISTER) {
        leg_respond(leg, plan, m, 405, no_body);
    } else if (leg_is_in(leg, LEG_UP)) {
        if (m->method == SIP_INVITE || m->method == SIP_UPDATE)
            leg_learn_target(leg, m);
        plan_tell(plan, LEG_ASKED, 0);
    } else if (leg_refuses(leg, m)) {
        bool is_ended =
            leg_is_in(leg, LEG_ENDING) || leg_is_in(leg, LEG_LINGERING) || leg_is_in(leg, LEG_REFUSED);
        leg_respond(leg, plan, m, is_ended ? 481 : 491, no_body);
    }
}

/* The CSeq that a request of the other telephone gets here: higher than all before, and the same when it
 * comes again. */
static uint32_t number_here(struct leg *leg, const struct sip_message *m)
{
    if (m->method != SIP_ACK && (int64_t)m->head.cseq > leg->asked) {
        leg->asked = m->head.cseq;
        if (m->head.cseq + leg->ahead <= leg->card.cseq)
            leg->ahead = leg->card.cseq + 1 - m->head.cseq;
        leg->card.cseq = m->head.cseq + leg->ahead;
    }
    return m->head.cseq + leg->ahead;
}

/* Sends what the other telephone asks. The ACK of a 2xx is a transaction of its own, that of another response
 * belongs to its INVITE's. */
static bool send(const struct leg *leg, struct leg_plan *plan, enum sip_method method, uint32_t cseq,
                 const struct sip_message *request, uint32_t refer_shift)
{
    char branch[40];
    bool is_apart = method == SIP_ACK && cseq != leg->rejected;
    snprintf(branch, sizeof branch, BRANCH_FORMAT ".%c%u", (unsigned long long)leg->seed,
             is_apart ? 'a' : 'r', cseq);
    struct sip_request r = {
        .method = method, .cseq = cseq, .branch = branch, .passed = request, .refer_shift = refer_shift};
    if (request)
        r.body = sip_body_of(request);
    return plan_request(leg, plan, r);
}

void leg_ask(struct leg *leg, const struct leg *asking, const struct sip_message *request,
             struct leg_plan *plan)
{
    plan_clear(plan);
    plan->number = request->head.cseq;
    if (!leg_is_in(leg, LEG_UP)) {
        if (leg_refuses(leg, request))
            plan_tell(plan, LEG_REPLIED, 491);
    } else if (!send(leg, plan, request->method, number_here(leg, request), request, asking->ahead)) {
        plan_tell(plan, LEG_REPLIED, 513);
    }
}

void leg_change_partner(struct leg *leg)
{
    leg->asked = -1;
    leg->ahead = 0;
}

void leg_meet(struct leg *leg, const struct sip_message *invite, int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    leg_change_partner(leg);
    if (!leg_is_in(leg, LEG_UP)) {
        plan_tell(plan, LEG_REPLIED, 481);
    } else if (!send(leg, plan, SIP_INVITE, number_here(leg, invite), invite, 0)) {
        plan_tell(plan, LEG_REPLIED, 513);
    } else {
        leg->meeting = leg->card.cseq;
        plan_keep(leg, plan, false);
        leg_insist(leg, now_ms);
    }
}

void leg_on_replied(struct leg *leg, const struct sip_message *m, struct leg_plan *plan)
{
    const bool is_ended = leg_is_in(leg, LEG_ENDING) || leg_is_in(leg, LEG_LINGERING);
    if ((leg->asked < 0 && !leg->meeting) || !(is_ended || leg_is_in(leg, LEG_UP)) ||
        m->head.cseq < leg->meeting)
        return;
    const bool is_final = m->method == SIP_INVITE && m->status >= 200;
    if (is_final && m->status >= 300)
        leg->rejected = m->head.cseq;
    else if (is_final)
        leg_learn_target(leg, m);
    if (is_ended && is_final) { /* the other telephone's ACK is no longer passed on */
        send(leg, plan, SIP_ACK, m->head.cseq, NULL, 0);
    } else if (!is_ended && m->head.cseq == leg->meeting) {
        leg_stop_alarm(leg, LEG_T_REPEAT);
        if (is_final) {
            leg_stop_alarm(leg, LEG_T_GIVE_UP);
            leg->has_kept = leg->kept_is_ack = false;
            send(leg, plan, SIP_ACK, m->head.cseq, NULL, 0);
        }
    }
    plan_tell(plan, LEG_REPLIED, m->status);
    plan->number = m->head.cseq - leg->ahead;
}

void leg_reply(struct leg *leg, const struct sip_message *request, uint16_t status,
               const struct sip_message *answer, struct leg_plan *plan)
{
    plan_clear(plan);
    struct sip_response r = {.status = status, .passed = answer};
    if (answer)
        r.body = sip_body_of(answer);
    if (!plan_respond(leg, plan, request, r))
        leg_respond(leg, plan, request, 513, no_body);
}

bool leg_is_replaced_by(const struct leg_card *card, const struct sip_message *invite)
{
    struct sip_replaces r;
    return sip_replaces(invite, &r) && strcmp(r.call_id, card->call_id) == 0 &&
           strcmp(r.to_tag, card->local_tag) == 0 && strcmp(r.from_tag, card->remote_tag) == 0;
}
