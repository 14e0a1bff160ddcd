/* exchange/passwords.h - the file of who may register and call.
 *
 *     exchange-passwords 1
 *     anna 0e3b…(SHA-256) 5f1a…(MD5)
 *
 * A line a user: the name as a word (word.h), and what is kept of the password (digest.h). Who can read the
 * file can register in anybody's name, so it is refused when others than its owner can. No clock, no
 * processes, and one caller at a time. */
#ifndef EXCHANGE_PASSWORDS_H
#define EXCHANGE_PASSWORDS_H

#include "digest.h"
#include "sip.h"

struct password {
    char user[SIP_USER_MAX];
    char digests[DIGEST_ALGORITHMS][DIGEST_TEXT_MAX];
};

/* The users, in the order of their lines. */
struct passwords {
    struct password *all; /* from malloc */
    size_t count;
};

/* Reads the file at `path`. NULL: `*out` has all, until passwords_free(); else a sentence that says what is
 * wrong with the file, and `*out` is empty. The sentence is valid until the next call. */
const char *passwords_read(const char *path, struct passwords *out);

void passwords_free(struct passwords *passwords);

/* Gives `user` that password, in the file at `path`, which is made if it is not there. Its other lines and its
 * owner stay. It is replaced as a whole, and on the disk when this returns. NULL, or a sentence as above. */
const char *passwords_set(const char *path, const char *user, const char *password);

#endif
