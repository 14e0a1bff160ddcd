/* exchange/dialog_parts.h - what the files of a leg have in common: dialog.c decides, dialog_plan.c changes
 * states, sets alarms and writes datagrams, dialog_pass.c takes requests of a running call from one telephone
 * to the other. Nobody else includes it. */
#ifndef EXCHANGE_DIALOG_PARTS_H
#define EXCHANGE_DIALOG_PARTS_H

#include "dialog.h"

/* How the branches of a leg begin: by this an answer is known to be to one of its requests. */
#define BRANCH_FORMAT "z9hG4bK%016llx"
enum { BRANCH_LENGTH = 7 + 16 };

/* The one door: a new state begins without alarms and sets its own. */
void leg_go(struct leg *leg, enum leg_state next);

void leg_set_alarm(struct leg *leg, enum leg_timer timer, int64_t now_ms, uint32_t after_ms);
void leg_stop_alarm(struct leg *leg, enum leg_timer timer);

/* What we sent is repeated from now on, until it is given up after 64 T1. */
void leg_insist(struct leg *leg, int64_t now_ms);

static inline bool leg_is_in(const struct leg *leg, enum leg_state state)
{
    return leg->card.state == state;
}

/* Whether the message has the tags of this dialog. */
bool leg_is_of_dialog(const struct leg *leg, const struct sip_message *m);

/* The telephone's Contact, if it has an address, is where the requests of the dialog go. */
void leg_learn_target(struct leg *leg, const struct sip_message *message);

/* ---- the plan ---- */

void plan_clear(struct leg_plan *plan);
void plan_tell(struct leg_plan *plan, enum leg_event event, uint16_t status);

/* Only the first time, and not when the call is done with the leg. */
void plan_tell_released(struct leg *leg, struct leg_plan *plan, enum leg_reason reason, uint16_t status);

/* The datagram that was put into the plan last is kept, to be repeated. */
void plan_keep(struct leg *leg, struct leg_plan *plan, bool is_ack);
void plan_repeat(const struct leg *leg, struct leg_plan *plan);

/* The branch is that of our last request, as `seed` and `branch_count` say. */
void leg_write_branch(struct leg *leg);

/* Our next request gets a branch of its own. */
void leg_new_branch(struct leg *leg);

/* Sends a request of this dialog: method, CSeq, body and `passed` are the caller's, the branch too if it is
 * not that of the card. False if it does not fit. */
bool plan_request(const struct leg *leg, struct leg_plan *plan, struct sip_request r);

/* Answers `request`: status, body and `passed` are the caller's. False if it does not fit; without them it
 * always does. */
bool plan_respond(const struct leg *leg, struct leg_plan *plan, const struct sip_message *request,
                  struct sip_response r);

/* ---- steps ---- */

static const struct sip_body no_body = {0};

bool leg_request(const struct leg *leg, struct leg_plan *plan, enum sip_method method, uint32_t cseq,
                 struct sip_body body);

bool leg_respond(const struct leg *leg, struct leg_plan *plan, const struct sip_message *to, uint16_t status,
                 struct sip_body body);

void leg_send_bye(struct leg *leg, int64_t now_ms, struct leg_plan *plan);

void leg_send_cancel(struct leg *leg, int64_t now_ms, struct leg_plan *plan);

void leg_send_refusal(struct leg *leg, uint16_t status, int64_t now_ms, struct leg_plan *plan);

/* The proxies that want to stay between us and the telephone. False: there are too many. */
bool leg_learn_routes(struct leg *leg, const struct sip_message *m);

/* ---- requests of a running call (dialog_pass.c) ---- */

/* One came that is no INVITE from outside, ACK of our 2xx, CANCEL or BYE. */
void leg_on_asked(struct leg *leg, const struct sip_message *m, struct leg_plan *plan);

/* An answer to one that leg_ask() sent. */
void leg_on_replied(struct leg *leg, const struct sip_message *m, struct leg_plan *plan);

#endif
