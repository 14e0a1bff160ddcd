/* exchange/guard.h - decides who may register and call, and how long somebody who guesses passwords must
 * wait.
 *
 * Who asks without an answer to a challenge is challenged. A nonce holds its time and a code over that and
 * the asker's address, made with the guard's secret: so nothing is kept for a nonce, and nobody else can use
 * it, or make one. After a wrong answer nothing from that address for that user is heard for half a second,
 * then for one, and so on up to 30 s; who is not heard gets no answer, and SIP repeats. Others at that
 * address, and that user at other addresses, do not notice.
 *
 * A telephone speaks for the user whose password it has. It may also call as "anonymous" (RFC 3323).
 *
 * No clock and no messages. A guard belongs to one process, which ends if the guard's tables get no memory. */
#ifndef EXCHANGE_GUARD_H
#define EXCHANGE_GUARD_H

#include <engset.h>
#include "passwords.h"

enum {
    GUARD_NONCE_S = 300, /* how long a nonce is good */
    GUARD_NONCE_MAX = 64,
    GUARD_FIRST_WAIT_MS = 500,
    GUARD_LONGEST_WAIT_MS = 30000,
    GUARD_FORGETS_MS = 600000, /* after the end of the last wait */
    GUARD_GUESSERS_MAX = 4096,
};

struct guard {
    unsigned char secret[32];
    es_table digests;  /* {User, Algorithm} -> Digest */
    es_table guessers; /* {Ip, User} -> {Guesses, UntilMs} */
};

/* Makes a guard that knows no user. False: there is no memory, or no random number. */
bool guard_init(struct guard *guard);

/* Replaces the users by those of the file at `path`. Returns NULL, or a sentence as passwords_read() does: then
 * the users stay. */
const char *guard_read_passwords(struct guard *guard, const char *path);

struct guard_request {
    const char *method;        /* "INVITE" */
    const char *user;          /* for whom it speaks: From's, or To's in a REGISTER */
    const char *authorization; /* the header's value; "": there is none */
    uint32_t ip;               /* the sender's */
};

enum guard_verdict {
    GUARD_ADMITS,
    GUARD_ASKS,    /* 401, with the challenge */
    GUARD_FORBIDS, /* 403: the password is right, but another user's */
    GUARD_IGNORES, /* it waits */
};

struct guard_decision {
    enum guard_verdict verdict;
    bool is_stale;               /* GUARD_ASKS: the nonce was too old, not the password wrong */
    uint32_t guesses;            /* > 0: the password was wrong, so many times now */
    int64_t wait_ms;             /* and so long nothing is heard */
    char nonce[GUARD_NONCE_MAX]; /* GUARD_ASKS */
    char account[SIP_USER_MAX];  /* GUARD_ADMITS, GUARD_FORBIDS: whose password it is */
};

struct guard_decision guard_decide(struct guard *guard, const struct guard_request *request, int64_t now_ms);

/* Can a telephone that says so in User-Agent bear a challenge for SHA-256? baresip before 3.12 gives up when
 * one is there, also beside one for MD5. */
bool guard_may_offer_sha256(const char *user_agent);

/* Writes the header lines of a challenge into `out`, one for each algorithm, the better first. Gives their
 * length. */
size_t guard_challenge(const struct guard_decision *decision, bool has_sha256, char *out, size_t room);

#endif
