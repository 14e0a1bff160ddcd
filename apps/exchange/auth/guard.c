/* guard.c - nonces, guesses and the decision. */
#include "guard.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>

enum { FOREIGN_STACK = 256 << 10, EVICTION_SAMPLES = 8 };

bool guard_init(struct guard *guard)
{
    const es_table_options options = {.access = ES_TABLE_PRIVATE};
    return getrandom(guard->secret, sizeof guard->secret, 0) == (ssize_t)sizeof guard->secret &&
           es_table_new(&options, &guard->digests) == ES_OK &&
           es_table_new(&options, &guard->guessers) == ES_OK;
}

/* ---- the passwords ---- */

struct reading {
    const char *path, *error;
    struct passwords users;
};

static void read_passwords(void *argument)
{
    struct reading *r = argument;
    r->error = passwords_read(r->path, &r->users);
}

const char *guard_read_passwords(struct guard *guard, const char *path)
{
    struct reading r = {.path = path, .error = "not enough memory"};
    (void)es_uninterrupted(FOREIGN_STACK, read_passwords, &r);
    if (r.error)
        return r.error;
    const struct password *users = r.users.all;
    es_err error = users ? es_own(r.users.all, free) : ES_OK;
    es_table_clear(guard->digests);
    for (size_t i = 0; users && i < r.users.count; i++)
        for (int a = 0; a < DIGEST_ALGORITHMS && error == ES_OK; a++)
            error = es_table_insert(guard->digests, ES_TUPLE(users[i].user, a), users[i].digests[a]);
    es_disown(r.users.all);
    passwords_free(&r.users);
    if (error != ES_OK)
        es_exit(es_am_system_limit);
    return NULL;
}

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

/* Of the few guessers that follow `who` in the table, forgets the one whose wait ends first. The order of a set is
 * random, so a sender cannot choose them. */
static void evict_guesser(struct guard *guard, es_term who)
{
    es_term first = es_none();
    int64_t until_ms = 0, first_ms = INT64_MAX;
    for (int i = 0; i < EVICTION_SAMPLES; i++)
        if ((es_table_next(guard->guessers, who, &who, ES_TUPLE(ES_ANY, &until_ms)) ||
             es_table_next(guard->guessers, ES_ANY, &who, ES_TUPLE(ES_ANY, &until_ms))) &&
            until_ms < first_ms) {
            es_drop(first);
            first = es_keep(who);
            first_ms = until_ms;
        }
    es_table_delete(guard->guessers, first);
    es_drop(first);
}

static void start_wait(struct guard *guard, es_term who, int64_t now_ms, struct guard_decision *decision)
{
    int64_t wait_ms = GUARD_FIRST_WAIT_MS;
    for (uint32_t i = 1; i < decision->guesses && wait_ms < GUARD_LONGEST_WAIT_MS; i++)
        wait_ms *= 2;
    decision->wait_ms = wait_ms < GUARD_LONGEST_WAIT_MS ? wait_ms : GUARD_LONGEST_WAIT_MS;
    if (es_table_insert(guard->guessers, who, ES_TUPLE(decision->guesses, now_ms + decision->wait_ms)) !=
        ES_OK)
        es_exit(es_am_system_limit);
    if (es_table_size(guard->guessers) > GUARD_GUESSERS_MAX)
        evict_guesser(guard, who);
}

/* ---- the decision ---- */

/* The arguments and results of the two steps that call OpenSSL and libosip2: see digest.h. */
struct check {
    const struct guard *guard;
    const struct guard_request *request;
    int64_t now_ms;
    struct digest_answer answer;
    char digest[DIGEST_TEXT_MAX]; /* "": the user is unknown */
    bool has_answer, is_right;
    struct guard_decision decision;
};

static void read_answer(void *argument)
{
    struct check *c = argument;
    make_nonce(c->guard, c->request->ip, c->now_ms / 1000, c->decision.nonce);
    c->has_answer = digest_read(c->request->authorization, &c->answer);
}

/* Who is not known gets the same answer after the same work as one whose password is wrong. */
static void verify_answer(void *argument)
{
    struct check *c = argument;
    c->decision.is_stale = !is_good_nonce(c->guard, c->answer.nonce, c->request->ip, c->now_ms / 1000);
    c->is_right = digest_is_right(&c->answer, c->request->method, c->digest) && c->digest[0];
}

static bool may_speak_for(const char *account, const struct guard_request *r)
{
    return strcmp(r->user, account) == 0 ||
           (strcasecmp(r->user, "anonymous") == 0 && strcmp(r->method, "REGISTER") != 0);
}

static enum guard_verdict check_answer(struct guard *guard, struct check *c)
{
    const es_term who = es_lend(ES_TUPLE(c->request->ip, c->answer.user));
    uint32_t guesses = 0;
    int64_t until_ms = 0;
    es_bin digest;
    if (es_table_lookup(guard->guessers, who, ES_TUPLE(&guesses, &until_ms)) && until_ms > c->now_ms)
        return GUARD_IGNORES;
    if (es_table_lookup(guard->digests, ES_TUPLE(c->answer.user, (int)c->answer.algorithm), &digest))
        memcpy(c->digest, digest.data, digest.size);
    if (es_uninterrupted(FOREIGN_STACK, verify_answer, c) != ES_OK)
        return GUARD_IGNORES;
    if (c->decision.is_stale)
        return GUARD_ASKS;
    if (!c->is_right) {
        c->decision.guesses = c->now_ms < until_ms + GUARD_FORGETS_MS ? guesses + 1 : 1;
        start_wait(guard, who, c->now_ms, &c->decision);
        return GUARD_ASKS;
    }
    es_table_delete(guard->guessers, who);
    memcpy(c->decision.account, c->answer.user, sizeof c->decision.account); /* a known user's name fits */
    return may_speak_for(c->answer.user, c->request) ? GUARD_ADMITS : GUARD_FORBIDS;
}

struct guard_decision guard_decide(struct guard *guard, const struct guard_request *request, int64_t now_ms)
{
    struct check c = {
        .guard = guard, .request = request, .now_ms = now_ms, .decision.verdict = GUARD_IGNORES};
    if (es_uninterrupted(FOREIGN_STACK, read_answer, &c) == ES_OK)
        c.decision.verdict = c.has_answer ? check_answer(guard, &c) : GUARD_ASKS;
    return c.decision;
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
