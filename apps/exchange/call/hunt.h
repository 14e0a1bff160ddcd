/* exchange/hunt.h - which telephones a call has tried, and what its caller is told when none of them answers.
 *
 * All telephones of a number ring, and one that says where else its user is (a 3xx) adds more. Each address
 * is tried once and there are at most HUNT_MAX, so a search comes to its end, wherever telephones point to. A
 * table in the caller's memory; no messages, no clock.
 *
 * Source: RFC 3261, 8.1.3.4 (redirection), 16.7 (which response is the best). */
#ifndef EXCHANGE_HUNT_H
#define EXCHANGE_HUNT_H

#include "sip.h"

enum { HUNT_MAX = 16 };

struct hunt {
    int count, failed;
    uint64_t tried[HUNT_MAX]; /* hashes of what was called */
    uint16_t best;            /* the status to tell; 0: none yet */
};

/* Notes that `uri` at `address` is called. Gives its number, from 0, or -1: it was called already, or there
 * were too many. */
int hunt_try(struct hunt *h, const char *uri, struct sip_address address);

/* A telephone did not take the call, with that status. True: none is left that might, or the
 * user declines for all of them (6xx). */
bool hunt_fail(struct hunt *h, uint16_t status);

/* What the caller is told when none is left. */
uint16_t hunt_status(const struct hunt *h);

#endif
