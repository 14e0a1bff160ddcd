/* dialog_plan.c - how a leg changes its state, sets its alarms, and writes datagrams into a plan; and the
 * steps that are made of that. */
#include "dialog_parts.h"

#include <assert.h>
#include <stdio.h>
#include <string.h>

/* ---- states and alarms ------------------------------------------------------------------------ */

#define FROM(state) (1u << LEG_##state)
static const unsigned may_come_from[LEG_STATES] = {
    [LEG_TRYING] = FROM(NEW),
    [LEG_CALLING] = FROM(NEW),
    [LEG_ANSWERED] = FROM(TRYING),
    [LEG_REFUSED] = FROM(TRYING),
    [LEG_PROCEEDING] = FROM(CALLING),
    [LEG_CANCELLING] = FROM(PROCEEDING),
    [LEG_UNCONFIRMED] = FROM(CALLING) | FROM(PROCEEDING),
    [LEG_UP] = FROM(CALLING) | FROM(PROCEEDING) | FROM(UNCONFIRMED) | FROM(ANSWERED) | FROM(NEW),
    [LEG_ENDING] =
        FROM(UP) | FROM(ANSWERED) | FROM(UNCONFIRMED) | FROM(CALLING) | FROM(PROCEEDING) | FROM(CANCELLING),
    [LEG_LINGERING] = FROM(REFUSED) | FROM(CALLING) | FROM(PROCEEDING) | FROM(CANCELLING) | FROM(UP) |
                      FROM(ANSWERED) | FROM(UNCONFIRMED) | FROM(ENDING),
    [LEG_OVER] =
        FROM(NEW) | FROM(CALLING) | FROM(REFUSED) | FROM(CANCELLING) | FROM(ENDING) | FROM(LINGERING),
};
#undef FROM

void leg_go(struct leg *leg, enum leg_state next)
{
    assert(may_come_from[next] & 1u << leg->card.state);
    leg->card.state = next;
    leg->repeat_ms = 0;
    for (int t = 0; t < LEG_TIMERS; t++)
        leg->alarm_ms[t] = INT64_MAX;
}

void leg_set_alarm(struct leg *leg, enum leg_timer timer, int64_t now_ms, uint32_t after_ms)
{
    leg->alarm_ms[timer] = now_ms + after_ms;
}

void leg_stop_alarm(struct leg *leg, enum leg_timer timer)
{
    leg->alarm_ms[timer] = INT64_MAX;
}

void leg_insist(struct leg *leg, int64_t now_ms)
{
    leg->repeat_ms = leg->times.t1_ms;
    leg_set_alarm(leg, LEG_T_REPEAT, now_ms, leg->repeat_ms);
    leg_set_alarm(leg, LEG_T_GIVE_UP, now_ms, 64 * leg->times.t1_ms);
}

int64_t leg_deadline_ms(const struct leg *leg)
{
    int64_t first = INT64_MAX;
    for (int t = 0; t < LEG_TIMERS; t++)
        if (leg->alarm_ms[t] < first)
            first = leg->alarm_ms[t];
    return first;
}

bool leg_is_over(const struct leg *leg)
{
    return leg->card.state == LEG_OVER;
}

bool leg_is_of_dialog(const struct leg *leg, const struct sip_message *m)
{
    return strcmp(sip_text(m, SIP_TO_TAG), leg->card.local_tag) == 0 &&
           strcmp(sip_text(m, SIP_FROM_TAG), leg->card.remote_tag) == 0;
}

void leg_learn_target(struct leg *leg, const struct sip_message *message)
{
    struct leg_card *card = &leg->card;
    uint32_t ip;
    if (message->contact_at.host[0] == '\0')
        return;
    memcpy(card->target, message->contact, sizeof card->target);
    if (card->routes[0] == '\0' && sip_ip_parse(message->contact_at.host, &ip))
        card->remote = (struct sip_address){ip, message->contact_at.port ? message->contact_at.port : 5060};
}

/* ---- the plan --------------------------------------------------------------------------------- */

void plan_clear(struct leg_plan *plan)
{
    *plan = (struct leg_plan){.room = plan->room, .size = plan->size, .keep = -1};
}

void plan_tell(struct leg_plan *plan, enum leg_event event, uint16_t status)
{
    plan->event = event;
    plan->status = status;
}

void plan_tell_released(struct leg *leg, struct leg_plan *plan, enum leg_reason reason, uint16_t status)
{
    if (leg->is_told)
        return;
    leg->is_told = true;
    plan->reason = reason;
    plan_tell(plan, LEG_RELEASED, status);
}

/* The datagram of `length` bytes that was written behind the others; 0: it did not fit. */
static bool add_datagram(struct leg_plan *plan, struct sip_address to, size_t length)
{
    assert((size_t)plan->send_count < sizeof plan->send / sizeof plan->send[0]);
    if (length == 0)
        return false;
    plan->send[plan->send_count++] = (struct leg_send){to, plan->room + plan->used, length};
    plan->used += length;
    return true;
}

/* What a datagram may have, at most: UDP over IPv4 takes no more. */
static size_t room_left(const struct leg_plan *plan)
{
    enum { UDP_MAX = 65507 };
    size_t left = plan->size - plan->used;
    return left < UDP_MAX ? left : UDP_MAX;
}

void plan_keep(struct leg *leg, struct leg_plan *plan, bool is_ack)
{
    plan->keep = plan->send_count - 1;
    leg->has_kept = true;
    leg->kept_is_ack = is_ack;
}

/* INVITE's response goes to its Via, all else to the telephone. */
void plan_repeat(const struct leg *leg, struct leg_plan *plan)
{
    if (leg->has_kept)
        plan->send[plan->send_count++] =
            (struct leg_send){leg_needs_invite(leg) ? leg->invite->head.reply_to : leg->card.remote, NULL, 0};
}

bool leg_needs_invite(const struct leg *leg)
{
    return leg_is_in(leg, LEG_TRYING) || leg_is_in(leg, LEG_ANSWERED) || leg_is_in(leg, LEG_REFUSED);
}

void leg_write_branch(struct leg *leg)
{
    snprintf(leg->card.branch, sizeof leg->card.branch, BRANCH_FORMAT ".%u", (unsigned long long)leg->seed,
             leg->branch_count);
}

void leg_new_branch(struct leg *leg)
{
    leg->branch_count++;
    leg_write_branch(leg);
}

bool plan_request(const struct leg *leg, struct leg_plan *plan, struct sip_request r)
{
    const struct leg_card *card = &leg->card;
    const bool is_for_contact =
        r.method == SIP_INVITE || r.method == SIP_UPDATE || r.method == SIP_REFER || r.method == SIP_NOTIFY;
    r.target = card->target;
    r.branch = r.branch ? r.branch : card->branch;
    r.from = card->self;
    r.to = card->peer;
    r.call_id = card->call_id;
    r.local = card->local;
    r.contact_user = is_for_contact ? "exchange" : NULL;
    r.routes = card->routes;
    return add_datagram(plan, card->remote, sip_write_request(&r, plan->room + plan->used, room_left(plan)));
}

bool plan_respond(const struct leg *leg, struct leg_plan *plan, const struct sip_message *request,
                  struct sip_response r)
{
    char contact[40], address[22];
    const bool is_for_contact =
        (request->method == SIP_INVITE || request->method == SIP_UPDATE) && r.status > 100 && r.status < 300;
    snprintf(contact, sizeof contact, "sip:exchange@%s", sip_address_text(leg->card.local, address));
    r.head = &request->head;
    r.to_tag = r.status > 100 ? leg->card.local_tag : NULL;
    r.contact = is_for_contact ? contact : NULL;
    r.expires_s = -1;
    return add_datagram(plan, request->head.reply_to,
                        sip_write_response(&r, plan->room + plan->used, room_left(plan)));
}

/* ---- steps ------------------------------------------------------------------------------------ */

bool leg_request(const struct leg *leg, struct leg_plan *plan, enum sip_method method, uint32_t cseq,
                 struct sip_body body)
{
    return plan_request(leg, plan, (struct sip_request){.method = method, .cseq = cseq, .body = body});
}

bool leg_respond(const struct leg *leg, struct leg_plan *plan, const struct sip_message *to, uint16_t status,
                 struct sip_body body)
{
    return plan_respond(leg, plan, to, (struct sip_response){.status = status, .body = body});
}

void leg_send_bye(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    leg_new_branch(leg);
    leg_request(leg, plan, SIP_BYE, ++leg->card.cseq, no_body);
    plan_keep(leg, plan, false);
    leg_go(leg, LEG_ENDING);
    leg_insist(leg, now_ms);
}

void leg_send_cancel(struct leg *leg, int64_t now_ms, struct leg_plan *plan)
{
    leg_request(leg, plan, SIP_CANCEL, leg->card.invite_cseq, no_body); /* same branch as INVITE */
    plan_keep(leg, plan, false);
    leg_go(leg, LEG_CANCELLING);
    leg_insist(leg, now_ms);
}

void leg_send_refusal(struct leg *leg, uint16_t status, int64_t now_ms, struct leg_plan *plan)
{
    leg_respond(leg, plan, leg->invite, status, no_body);
    plan_keep(leg, plan, false);
    leg_go(leg, LEG_REFUSED);
    leg_insist(leg, now_ms);
}

bool leg_learn_routes(struct leg *leg, const struct sip_message *m)
{
    const char *routes = sip_text(m, SIP_ROUTES);
    if (strlen(routes) >= sizeof leg->card.routes)
        return false;
    strcpy(leg->card.routes, routes);
    if (m->hop.ip)
        leg->card.remote = m->hop;
    return true;
}
