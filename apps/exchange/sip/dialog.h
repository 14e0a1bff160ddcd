/* exchange/dialog.h - one call leg: the dialog with one telephone, as a pure state machine.
 *
 * The exchange is in the middle of a call and so has two legs: one that was called by the caller (incoming)
 * and one that calls the callee (outgoing). Each is a dialog of its own, with its own Call-ID, tags and CSeq,
 * and its own repeating of what got lost. What connects the two is not here.
 *
 * A leg takes what happens (a message came, time went by, the call wants something) together with the time,
 * and fills a plan: datagrams to send, and at most one event for the call. No clock, no socket, no memory.
 * Times are milliseconds of any clock that does not go back. A leg is a plain value, owned by one process.
 *
 * What a telephone asks during a call (hold, digits, transfer, a text) the other telephone answers: the leg
 * tells the call of the request, the other leg sends it, and the answer comes back the same way. Telephones
 * repeat such requests and answers by themselves until the other side has them, so a leg only passes on what
 * comes.
 *
 * Not here: forking by others (of an INVITE that a proxy forks the first 2xx counts), strict routers of RFC
 * 2543, provisional responses that are acknowledged (RFC 3262).
 *
 * Source: RFC 3261, sections 9, 12 to 15, 17. */
#ifndef EXCHANGE_DIALOG_H
#define EXCHANGE_DIALOG_H

#include "sip.h"

/*   incoming                               outgoing
 *
 *   TRYING ----answer----> ANSWERED        CALLING --1xx--> PROCEEDING --2xx--> UP (or UNCONFIRMED until
 *     |                       | ACK           |                | hangup            | leg_confirm())
 *     | refuse, CANCEL        v               | 3xx-6xx        v                   | hangup
 *     v                       UP              |             CANCELLING             v
 *   REFUSED --ACK--+          | hangup        |                | 487             ENDING (BYE is out)
 *                  |          v               v                v                   | 200
 *                  |        ENDING --200--> LINGERING <--------+-------------------+
 *                  +----------------------> LINGERING --time--> OVER
 *
 * A lingering leg is over for the call, and answers only what the network repeats. */
enum leg_state {
    LEG_NEW,
    LEG_TRYING,
    LEG_ANSWERED,
    LEG_REFUSED,
    LEG_CALLING,
    LEG_PROCEEDING,
    LEG_CANCELLING,
    LEG_UNCONFIRMED,
    LEG_UP,
    LEG_ENDING,
    LEG_LINGERING,
    LEG_OVER,
    LEG_STATES
};

/* What the call learns. With all but LEG_RELEASED comes a message: the one that was given to
 * leg_message(). */
enum leg_event {
    LEG_NOTHING,
    LEG_RINGING,   /* outgoing: a 101 to 199 came; `status` */
    LEG_ACCEPTED,  /* outgoing: a 2xx came */
    LEG_CONFIRMED, /* incoming: our 2xx is acknowledged (the ACK seldom has a body) */
    LEG_RELEASED,  /* the telephone or the time ended it; `reason`. Told once, never after leg_hangup() */
    LEG_ASKED,     /* a request of the running call came, or its ACK: for leg_ask() of the other leg */
    LEG_REPLIED, /* the answer to what leg_ask() sent, for the other leg's leg_reply(); `number`, `status` */
    LEG_ANOTHER, /* the leg is over, and this INVITE begins a new call with the same Call-ID */
};

enum leg_reason {
    LEG_HUNG_UP,     /* BYE came */
    LEG_CANCELLED,   /* CANCEL came */
    LEG_REJECTED,    /* a final response of 300 to 699 came; `status` */
    LEG_UNREACHABLE, /* no response at all (timer B) */
    LEG_NO_ANSWER,   /* it rang for too long */
    LEG_NO_ACK,      /* our 2xx was never acknowledged (timer H) */
    LEG_TOO_LONG,    /* the call's longest time is over */
    LEG_TOO_LARGE,   /* what it had to say does not fit in a datagram */
    LEG_REASONS
};

/* One datagram to send. Without `bytes` it is the one that was kept. */
struct leg_send {
    struct sip_address to;
    const char *bytes;
    size_t length;
};

/* What to do now, in this order: keep `send[keep]` in place of what was kept before, unless `keep` is -1;
 * send `send[0]` to `send[send_count - 1]`; tell the call. Every function below begins by emptying it, but
 * for the room, which the caller gives: the datagrams are written there. With LEG_ROOM bytes and twice the
 * size of the message that is handled it is enough. */
enum { LEG_ROOM = 6144 };
struct leg_plan {
    char *room;
    size_t size, used;
    int send_count, keep;
    enum leg_event event;
    enum leg_reason reason;
    uint16_t status;
    uint32_t number; /* the CSeq that a request had when it was given to leg_ask() */
    struct leg_send send[2];
};

/* Durations, all in milliseconds. */
struct leg_times {
    uint32_t t1_ms;       /* round trip, first repeat: 500 in RFC 3261 */
    uint32_t t2_ms;       /* longest pause between repeats: 4000 */
    uint32_t t4_ms;       /* how long the network keeps a message: 5000 */
    uint32_t ring_max_ms; /* outgoing: from INVITE to final response */
    uint32_t call_max_ms; /* incoming: from ACK to BYE */
};

/* RFC 3261's values, 3 minutes of ringing, 12 hours of call. */
extern const struct leg_times leg_times_standard;

/* What every leg needs at its start. */
struct leg_setup {
    struct leg_times times;
    struct sip_address local; /* where the exchange is reached */
    uint64_t seed;            /* random; makes tags and branches. No two legs have the same */
};

/* Whom an outgoing leg calls. The texts are copied. */
struct leg_callee {
    const char *call_id;              /* see leg_call_id() */
    const char *target;               /* the URI to call */
    struct sip_address remote;        /* where that is */
    const struct sip_message *invite; /* the caller's name, number and offer; none: see leg_confirm() */
    const char *user;                 /* the number that is called; NULL: an address elsewhere */
};

/* What makes a dialog. */
struct leg_card {
    enum leg_state state;
    bool outgoing;
    struct sip_address local;
    struct sip_address remote; /* where our requests go: to the telephone, or to the first of `routes` */
    uint32_t cseq;             /* the last that we used */
    uint32_t invite_cseq;      /* of the INVITE that began it, whoever sent it */
    char local_tag[20];
    char branch[40]; /* of our INVITE or BYE */
    char remote_tag[SIP_TAG_MAX];
    char call_id[SIP_CALL_ID_MAX];
    char self[SIP_PARTY_MAX + 24]; /* From and To of our requests */
    char peer[SIP_PARTY_MAX];
    char target[SIP_URI_MAX];
    char routes[SIP_ROUTES_MAX]; /* whole lines */
};

/* Which alarms a leg sets for itself; see leg_deadline_ms(). */
enum leg_timer {
    LEG_T_REPEAT,  /* A, E, G and the repeats of a 2xx */
    LEG_T_GIVE_UP, /* B, F, H */
    LEG_T_RING,    /* ring_max_ms */
    LEG_T_LIMIT,   /* call_max_ms */
    LEG_T_LINGER,  /* D, I, J, K */
    LEG_TIMERS
};

/* One leg. Only its functions, and saved_call.c, write its fields. */
struct leg {
    struct leg_card card;
    struct leg_times times;
    uint64_t seed;
    uint32_t branch_count;
    bool has_offer : 1;   /* outgoing: our INVITE had a body */
    bool leaving : 1;     /* the call is done with it; BYE or CANCEL must wait for the other side */
    bool is_told : 1;     /* the call knows that it is over */
    bool has_kept : 1;    /* there is a datagram that is repeated until answered, or again when asked again */
    bool kept_is_ack : 1; /* without has_kept: an ACK without a body, which is written again when needed */
    int64_t alarm_ms[LEG_TIMERS];     /* absolute; INT64_MAX: not set */
    const struct sip_message *invite; /* incoming: what responses need; see leg_open_incoming() */
    int64_t asked;                    /* the highest CSeq that leg_ask() had from the other leg; -1: none */
    uint32_t ahead;                   /* what is added to it here */
    uint32_t rejected;  /* the CSeq of an INVITE of leg_ask() that was answered with 300 or more */
    uint32_t meeting;   /* the CSeq of the INVITE of leg_meet(); 0: there was none */
    uint32_t repeat_ms; /* while something is repeated */
};

/* Whether the leg still needs the INVITE that it was opened with. */
bool leg_needs_invite(const struct leg *leg);

/* Makes the Call-ID of the outgoing leg number `index`, from 0, that belongs to the incoming one with
 * `call_id`: "b." and the same, "c." for the second, so that they are found together in any log. False if it
 * is too long to be one, or `index` too high. */
enum { LEG_CALL_IDS = 'z' - 'b' + 1 };
bool leg_call_id(const char *call_id, int index, char out[static SIP_CALL_ID_MAX]);

/* Begins an incoming leg with its INVITE, and answers 100. An INVITE without Contact is refused (400).
 * `invite` is lent as long as leg_needs_invite(). */
void leg_open_incoming(struct leg *leg, const struct leg_setup *setup, const struct sip_message *invite,
                       int64_t now_ms, struct leg_plan *plan);

/* Begins an outgoing leg: sends INVITE. */
void leg_open_outgoing(struct leg *leg, const struct leg_setup *setup, const struct leg_callee *callee,
                       int64_t now_ms, struct leg_plan *plan);

/* Begins a leg in the dialog of `card`, which has been up since `since_ms`. */
void leg_open_established(struct leg *leg, const struct leg_setup *setup, const struct leg_card *card,
                          int64_t since_ms);

/* A message with this leg's Call-ID came. */
void leg_message(struct leg *leg, const struct sip_message *message, int64_t now_ms, struct leg_plan *plan);

/* When leg_tick() is due, INT64_MAX: never. Ask again after every call. */
int64_t leg_deadline_ms(const struct leg *leg);

/* The time is `now_ms`. Too early does no harm. Handles one alarm: ask leg_deadline_ms() again. */
void leg_tick(struct leg *leg, int64_t now_ms, struct leg_plan *plan);

/* The call's wishes. Each does nothing in a state where it makes no sense, so that wishes and messages that
 * cross need no care. */

/* Incoming, before the answer: passes on that it rings (`status` 101 to 199). */
void leg_ring(struct leg *leg, uint16_t status, struct sip_body body, struct leg_plan *plan);

/* Incoming: 200. LEG_CONFIRMED follows, or LEG_RELEASED. */
void leg_answer(struct leg *leg, struct sip_body body, int64_t now_ms, struct leg_plan *plan);

/* Incoming, before the answer: refuses with `status`, 300 to 699. */
void leg_refuse(struct leg *leg, uint16_t status, int64_t now_ms, struct leg_plan *plan);

/* Outgoing: the caller acknowledged. Sends the ACK if it waits for this. */
void leg_confirm(struct leg *leg, struct sip_body body, int64_t now_ms, struct leg_plan *plan);

/* Has the telephone asked what the other one asked: `request` is what came with LEG_ASKED of the leg `asking`.
 * LEG_REPLIED follows, unless it is an ACK. A leg that waits for the ACK of its 2xx drops the request. */
void leg_ask(struct leg *leg, const struct leg *asking, const struct sip_message *request,
             struct leg_plan *plan);

/* Answers `request`, which came with LEG_ASKED, with `status` and what the other telephone's answer says;
 * `answer` may be NULL. */
void leg_reply(struct leg *leg, const struct sip_message *request, uint16_t status,
               const struct sip_message *answer, struct leg_plan *plan);

/* Whether an INVITE says by its Replaces header that it wants to take the place of the dialog with that card
 * (RFC 3891). */
bool leg_is_replaced_by(const struct leg_card *card, const struct sip_message *invite);

/* Another telephone takes the place of the one that this one speaks to: offers what its `invite` offers, by
 * an INVITE of this dialog, which is repeated and acknowledged here. LEG_REPLIED follows, once or more often.
 * leg_ask() has requests of that telephone from now on. */
void leg_meet(struct leg *leg, const struct sip_message *invite, int64_t now_ms, struct leg_plan *plan);

/* From now on leg_ask() has the requests of another telephone, which counts its own CSeq. */
void leg_change_partner(struct leg *leg);

/* If the leg is up, its next CSeq is far above that of any request that was sent but not saved. */
void leg_skip_numbers(struct leg *leg);

/* Ends the leg, whatever it is at: 480, CANCEL or BYE. The leg is over when it has been acknowledged or
 * given up. */
void leg_hangup(struct leg *leg, int64_t now_ms, struct leg_plan *plan);

/* Whether the leg has nothing left to do: forget it. */
bool leg_is_over(const struct leg *leg);

/* For logs: "no answer". */
const char *leg_reason_text(enum leg_reason reason);

/* The status with which the incoming leg is refused when the outgoing one ended before it was answered. */
uint16_t leg_reason_status(enum leg_reason reason, uint16_t status);

#endif
