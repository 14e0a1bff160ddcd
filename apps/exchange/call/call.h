/* exchange/call.h - a call as a value: a leg for each telephone, and the decisions that connect them.
 *
 * A call lives in memory for one event. call_server.c loads it, calls one of the functions below, saves it, and
 * sends the datagrams of its steps. All functions: process only. */
#ifndef EXCHANGE_CALL_H
#define EXCHANGE_CALL_H

#include <engset.h>
#include "dialog.h"
#include "hunt.h"
#include "record.h"

/* The sides of a call are the caller, the telephones that ring, and those that replace one in a transfer. */
enum { CALL_SIDES_MAX = HUNT_MAX + 4, CALL_ASKED_MAX = 8, CALL_CALLER = 0, CALL_NOBODY = CALL_SIDES_MAX };

/* A leg, with the messages that it refers to. */
struct call_side {
    struct leg leg;
    es_bin kept; /* the datagram that is repeated */
    /* Requests that wait for the other telephone's answer, the oldest first. An INVITE stays until the next
     * one: its answer comes again if the ACK is lost. */
    const struct sip_message *asked[CALL_ASKED_MAX];
    int asked_count;
};

/* One decision of one leg. */
struct call_step {
    struct call_step *next;
    int side;
    bool is_settled; /* the call has handled its event */
    struct leg_plan plan;
};

struct call {
    /* The state, which is saved. */
    struct record record;
    bool has_ended; /* its line is written, and its legs are hanging up */
    bool has_seen_restart;
    struct call_side *sides[CALL_SIDES_MAX];
    int side_count;
    int ends[2];          /* the sides of record.who and record.whom; CALL_NOBODY until the answer */
    int joining, leaving; /* during a transfer: the new side, and the one that it replaces; or CALL_NOBODY */
    struct hunt hunt;
    int64_t silence_ends_ms; /* until then a rejection waits for telephones that have not responded at all */

    /* The event and its results. */
    int64_t now_ms;
    const struct sip_message *message; /* or NULL */
    struct call_step *steps;
    struct record *ended[2]; /* new lines for calls.log, or NULL: before a transfer, and at the end */
    const char *lost;        /* the reason, if the call has just ended against the will of its telephones */
    void *blocks;            /* of call_alloc() */
};

/* Returns a call without sides. call_free() frees it, with all blocks of call_alloc(), which are zeroed. */
struct call *call_new(int64_t now_ms);
void *call_alloc(struct call *c, size_t size_bytes);
void call_free(struct call *c);

/* Appends a side whose leg has not begun. The call must have fewer than CALL_SIDES_MAX. */
struct call_side *call_add_side(struct call *c);

/* ---- events. A message is lent until call_free() ---- */

/* Rings all telephones of the number that `invite` calls. The first that answers gets the call. */
void call_begin(struct call *c, const struct sip_message *invite);

/* In place of call_begin(): ends the call as call_end() does, before a telephone rings. */
void call_refuse(struct call *c, const struct sip_message *invite, const char *how, uint16_t status);

/* Handles a message of a telephone. False: it belongs to none of the call's dialogs. */
bool call_message(struct call *c, const struct sip_message *m);

/* Handles an INVITE that names a dialog of the call in its Replaces header (RFC 3891). */
void call_replace(struct call *c, const struct sip_message *invite);

/* Handles all timers that are due. */
void call_tick(struct call *c);

/* Ends the call for all telephones. `how` goes into its record. A caller who still waits gets `status`. */
void call_end(struct call *c, const char *how, uint16_t status);

/* ---- questions ---- */

/* When call_tick() is due. INT64_MAX: never. */
int64_t call_deadline_ms(const struct call *c);

/* Whether each telephone knows of the end, or was given up. The call still answers repeated messages. */
bool call_is_released(const struct call *c);

/* Whether a new call may take its Call-ID: it waits at most for telephones that have never responded. */
bool call_may_begin_again(const struct call *c);

/* Whether the call has nothing left to do. */
bool call_is_over(const struct call *c);

#endif
