/* exchange/digest.h - HTTP's digest authentication as SIP uses it: who knows the password can say so without
 * showing it.
 *
 * OpenSSL computes the digests; libosip2 takes the header apart. Both work in memory of malloc: run what is
 * here by es_uninterrupted(). Source: RFC 7616, RFC 8760 (SHA-256 in SIP), RFC 2617 (answers without qop). */
#ifndef EXCHANGE_DIGEST_H
#define EXCHANGE_DIGEST_H

#include <stdbool.h>
#include <stddef.h>

enum digest_algorithm { DIGEST_SHA256, DIGEST_MD5, DIGEST_ALGORITHMS };

enum {
    DIGEST_TEXT_MAX = 65,
    DIGEST_VALUE_MAX = 128
}; /* hexadecimal, with the closing zero; a parameter of the header */

/* What passwords are for: part of each digest, so it cannot change without new passwords. */
#define DIGEST_REALM "exchange"

/* "SHA-256", "MD5". */
const char *digest_name(enum digest_algorithm algorithm);

/* What is kept of a password (RFC 7616's H(A1)): enough to check answers, and to give them for this realm,
 * but not the password. False: no memory. */
bool digest_of_password(enum digest_algorithm algorithm, const char *user, const char *password,
                        char out[static DIGEST_TEXT_MAX]);

/* An Authorization header, taken apart. What it does not have is "". */
struct digest_answer {
    enum digest_algorithm algorithm;
    char user[DIGEST_VALUE_MAX], realm[DIGEST_VALUE_MAX], nonce[DIGEST_VALUE_MAX], uri[1024];
    char response[DIGEST_VALUE_MAX], cnonce[DIGEST_VALUE_MAX], count[16], qop[16];
};

/* False: it is malformed, too long, of another algorithm or another realm. */
bool digest_read(const char *header, struct digest_answer *out);

/* What `response` must be in an answer with those parameters. False: no memory, or a qop other than auth. */
bool digest_response(const struct digest_answer *answer, const char *method, const char *of_password,
                     char out[static DIGEST_TEXT_MAX]);

/* Was `answer` made for a request of `method` by somebody who knows the password that `of_password` is
 * from? */
bool digest_is_right(const struct digest_answer *answer, const char *method, const char *of_password);

#endif
