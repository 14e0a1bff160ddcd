/* dialog_begin.c - how a leg begins: called by a telephone, calling one, or in a dialog that is up. */
#include "dialog_parts.h"

#include <stdio.h>
#include <string.h>

bool leg_call_id(const char *call_id, int index, char out[static SIP_CALL_ID_MAX])
{
    int length = snprintf(out, SIP_CALL_ID_MAX, "%c.%s", 'b' + index, call_id);
    return index < LEG_CALL_IDS && length > 0 && length < SIP_CALL_ID_MAX;
}

/* A number that looks like chance (splitmix64). */
static uint64_t mix(uint64_t z)
{
    z += 0x9e3779b97f4a7c15u;
    z = (z ^ z >> 30) * 0xbf58476d1ce4e5b9u;
    z = (z ^ z >> 27) * 0x94d049bb133111ebu;
    return z ^ z >> 31;
}

static void begin(struct leg *leg, const struct leg_setup *setup)
{
    memset(leg, 0, sizeof *leg);
    leg->times = setup->times;
    leg->seed = mix(setup->seed + 1);
    leg->card.local = setup->local;
    snprintf(leg->card.local_tag, sizeof leg->card.local_tag, "%016llx",
             (unsigned long long)mix(setup->seed));
    leg->asked = -1;
    snprintf(leg->card.branch, sizeof leg->card.branch, BRANCH_FORMAT, (unsigned long long)leg->seed);
    for (int t = 0; t < LEG_TIMERS; t++)
        leg->alarm_ms[t] = INT64_MAX;
}

void leg_open_incoming(struct leg *leg, const struct leg_setup *setup, const struct sip_message *invite,
                       int64_t now_ms, struct leg_plan *plan)
{
    plan_clear(plan);
    begin(leg, setup);
    struct leg_card *card = &leg->card;
    leg->invite = invite;
    card->remote = invite->source;
    card->invite_cseq = invite->head.cseq;
    snprintf(card->remote_tag, sizeof card->remote_tag, "%s", sip_text(invite, SIP_FROM_TAG));
    snprintf(card->call_id, sizeof card->call_id, "%s", sip_text(invite, SIP_CALL_ID));
    snprintf(card->peer, sizeof card->peer, "%s", sip_text(invite, SIP_FROM));
    snprintf(card->self, sizeof card->self, "%s;tag=%s", sip_text(invite, SIP_TO), card->local_tag);
    bool has_way = leg_learn_routes(leg, invite);
    leg_learn_target(leg, invite);
    leg_go(leg, LEG_TRYING);
    if (!has_way || card->target[0] == '\0') {
        uint16_t status = has_way ? 400 : 513;
        plan_tell_released(leg, plan, LEG_REJECTED, status);
        leg_send_refusal(leg, status, now_ms, plan);
        return;
    }
    leg_respond(leg, plan, leg->invite, 100, no_body);
    plan_keep(leg, plan, false);
}

/* The caller as the callee sees him: his name, and his number here. A name that is too long is left out. */
static void introduce(struct leg_card *card, const struct sip_message *invite)
{
    static const char hidden[] = "anonymous.invalid"; /* RFC 3323, 4.1.1.3 */
    char user[SIP_ESCAPED_MAX], address[22], number[SIP_ESCAPED_MAX + 80];
    const char *name = sip_text(invite, SIP_FROM_NAME);
    snprintf(number, sizeof number, "<sip:%s@%s>;tag=%s", sip_escape(invite->from.user, user),
             strcmp(invite->from.host, hidden) == 0 ? hidden : sip_address_text(card->local, address),
             card->local_tag);
    int length = *name ? snprintf(card->self, sizeof card->self, "%s %s", name, number) : 0;
    if (length <= 0 || (size_t)length >= sizeof card->self)
        snprintf(card->self, sizeof card->self, "%s", number);
}

/* To has the number that is called, not the telephone's Contact: baresip takes To as its own name when it is
 * transferred. */
static void name_callee(struct leg_card *card, const char *user)
{
    char escaped[SIP_ESCAPED_MAX], address[22];
    if (user && *user)
        snprintf(card->peer, sizeof card->peer, "<sip:%s@%s>", sip_escape(user, escaped),
                 sip_address_text(card->local, address));
    else
        snprintf(card->peer, sizeof card->peer, "<%.*s>", SIP_PARTY_MAX - 3, card->target);
}

void leg_open_outgoing(struct leg *leg, const struct leg_setup *setup, const struct leg_callee *callee,
                       int64_t now_ms, struct leg_plan *plan)
{
    const struct sip_message *invite = callee->invite;
    plan_clear(plan);
    begin(leg, setup);
    struct leg_card *card = &leg->card;
    card->outgoing = true;
    card->remote = callee->remote;
    card->cseq = card->invite_cseq =
        invite->head.cseq; /* the same on both sides, as far as it can be: see dialog_pass.c */
    leg->asked = invite->head.cseq;
    snprintf(card->call_id, sizeof card->call_id, "%s", callee->call_id);
    snprintf(card->target, sizeof card->target, "%s", callee->target);
    name_callee(card, callee->user);
    introduce(card, invite);
    leg->has_offer = invite->body_length > 0;
    leg_new_branch(leg);
    if (!plan_request(leg, plan,
                      (struct sip_request){.method = SIP_INVITE,
                                           .cseq = card->cseq,
                                           .hops_used = 71 - invite->hops_left,
                                           .body = sip_body_of(invite),
                                           .passed = invite})) {
        plan_tell_released(leg, plan, LEG_TOO_LARGE, 0);
        leg_go(leg, LEG_OVER);
        return;
    }
    plan_keep(leg, plan, false);
    leg_go(leg, LEG_CALLING);
    leg_insist(leg, now_ms);
    leg_set_alarm(leg, LEG_T_RING, now_ms, leg->times.ring_max_ms);
}

void leg_open_established(struct leg *leg, const struct leg_setup *setup, const struct leg_card *card,
                          int64_t since_ms)
{
    begin(leg, setup);
    leg->card = *card;
    leg->card.state = LEG_NEW;
    leg->card.local = setup->local;
    leg_write_branch(leg);
    leg_go(leg, LEG_UP);
    leg_set_alarm(leg, LEG_T_LIMIT, since_ms, leg->times.call_max_ms);
}
