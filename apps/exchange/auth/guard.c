/* guard.c - nonces, guesses and the decision. */
#include "guard.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* ---- nonces ---- */

/* The time, and a code over it and the address. */
static void make_nonce(const struct guard *guard, uint32_t ip, int64_t at_s, char out[static GUARD_NONCE_MAX])
{
    unsigned char code[EVP_MAX_MD_SIZE] = {0};
    unsigned length = 0;
    char text[40];
    const int size = snprintf(text, sizeof text, "%llx %x", (unsigned long long)at_s, ip);
    HMAC(EVP_sha256(), guard->secret, sizeof guard->secret, (const unsigned char *)text, (size_t)size, code,
         &length);
    int at = snprintf(out, GUARD_NONCE_MAX, "%llx.", (unsigned long long)at_s);
    for (int i = 0; i < 16; i++)
        at += snprintf(out + at, GUARD_NONCE_MAX - (size_t)at, "%02x", code[i]);
}

static bool is_good_nonce(const struct guard *guard, const char *nonce, uint32_t ip, int64_t now_s)
{
    char expected[GUARD_NONCE_MAX];
    const int64_t at_s = (int64_t)strtoull(nonce, NULL, 16);
    if (at_s > now_s || at_s < now_s - GUARD_NONCE_S)
        return false;
    make_nonce(guard, ip, at_s, expected);
    return strlen(nonce) == strlen(expected) && CRYPTO_memcmp(nonce, expected, strlen(expected)) == 0;
}

/* ---- guesses ---- */

static uint64_t who_is(const struct guard *guard, const struct guard_request *r, const char *user)
{
    uint64_t hash = 0xcbf29ce484222325u ^ r->ip;
    for (size_t i = 0; i < 8; i++) /* so that nobody can choose whom to meet in the table */
        hash = (hash ^ guard->secret[i]) * 0x100000001b3u;
    for (; *user; user++)
        hash = (hash ^ (unsigned char)*user) * 0x100000001b3u;
    return hash;
}

/* The place of `who`; else a free one, or that of the guesser whose wait ended first. */
static struct guard_guesser *place_of(struct guard *guard, uint64_t who, int64_t now_ms)
{
    struct guard_guesser *best = NULL;
    for (size_t i = 0; i < GUARD_PROBES; i++) {
        struct guard_guesser *g = &guard->guessers[(who + i) % GUARD_PLACES];
        if (g->guesses > 0 && g->until_ms + GUARD_FORGETS_MS <= now_ms)
            g->guesses = 0;
        if (g->guesses > 0 && g->who == who)
            return g;
        if (!best || (best->guesses > 0 && (g->guesses == 0 || g->until_ms < best->until_ms)))
            best = g;
    }
    return best;
}

static void count_guess(struct guard_guesser *g, uint64_t who, int64_t now_ms,
                        struct guard_decision *decision)
{
    int64_t wait_ms = GUARD_FIRST_WAIT_MS;
    if (g->who != who)
        g->guesses = 0;
    for (uint32_t i = 0; i < g->guesses && wait_ms < GUARD_LONGEST_WAIT_MS; i++)
        wait_ms *= 2;
    decision->wait_ms = wait_ms < GUARD_LONGEST_WAIT_MS ? wait_ms : GUARD_LONGEST_WAIT_MS;
    decision->guesses = g->guesses + 1;
    *g = (struct guard_guesser){who, now_ms + decision->wait_ms, decision->guesses};
}

/* ---- the decision ---- */

/* Who is not known gets the same answer after the same work as one whose password is wrong. */
static bool knows_password(const struct passwords *passwords, const struct digest_answer *answer,
                           const char *method)
{
    const struct password *known = passwords_find(passwords, answer->user);
    const char *kept = known ? known->digests[answer->algorithm] : "";
    return digest_is_right(answer, method, kept) && known;
}

static enum guard_verdict check_request(struct guard *guard, const struct passwords *passwords,
                                        const struct guard_request *r, int64_t now_ms,
                                        struct guard_decision *decision)
{
    struct digest_answer answer;
    if (!digest_read(r->authorization, &answer))
        return GUARD_ASKS;
    const uint64_t who = who_is(guard, r, answer.user);
    struct guard_guesser *guesser = place_of(guard, who, now_ms);
    const bool has_guessed = guesser->guesses > 0 && guesser->who == who;
    if (has_guessed && guesser->until_ms > now_ms)
        return GUARD_IGNORES;
    if (!is_good_nonce(guard, answer.nonce, r->ip, now_ms / 1000)) {
        decision->is_stale = true;
        return GUARD_ASKS;
    }
    if (!knows_password(passwords, &answer, r->method)) {
        count_guess(guesser, who, now_ms, decision);
        return GUARD_ASKS;
    }
    if (has_guessed)
        guesser->guesses = 0;
    return strcmp(answer.user, r->user) == 0 ? GUARD_ADMITS : GUARD_FORBIDS;
}

struct guard_decision guard_decide(struct guard *guard, const struct passwords *passwords,
                                   const struct guard_request *request, int64_t now_ms)
{
    struct guard_decision decision = {0};
    decision.verdict = check_request(guard, passwords, request, now_ms, &decision);
    if (decision.verdict == GUARD_ASKS)
        make_nonce(guard, request->ip, now_ms / 1000, decision.nonce);
    return decision;
}

bool guard_may_offer_sha256(const char *user_agent)
{
    unsigned major, minor;
    return sscanf(user_agent, "baresip v%u.%u", &major, &minor) != 2 || major > 3 ||
           (major == 3 && minor >= 12);
}

size_t guard_challenge(const struct guard_decision *decision, bool has_sha256, char *out, size_t room)
{
    size_t length = 0;
    out[0] = '\0';
    for (int a = has_sha256 ? DIGEST_SHA256 : DIGEST_MD5; a < DIGEST_ALGORITHMS && length < room; a++)
        length += (size_t)snprintf(out + length, room - length,
                                   "WWW-Authenticate: Digest realm=\"" DIGEST_REALM
                                   "\", nonce=\"%s\", algorithm=%s, qop=\"auth\"%s\r\n",
                                   decision->nonce, digest_name((enum digest_algorithm)a),
                                   decision->is_stale ? ", stale=true" : "");
    return length < room ? length : 0;
}
