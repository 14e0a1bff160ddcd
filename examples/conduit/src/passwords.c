/* passwords.c - hashes and verifies passwords with Argon2id, in a pool of workers.
 *
 * A hash takes 64 MiB and much processor time, by design. The pool bounds both, however many clients log in, and
 * each worker computes in its own thread, so other requests continue. */
#include <sodium.h>
#include "conduit.h"

ES_ATOMS(hashers, create, verify);

/* ---- a worker ---- */

/* Replies with the hash, or with false if there is no memory. A crash would log the message with the password. */
static es_answer hasher_create(es_bin password)
{
    char hash[crypto_pwhash_STRBYTES];
    const int status =
        crypto_pwhash_str(hash, (const char *)password.data, password.size,
                          crypto_pwhash_OPSLIMIT_INTERACTIVE, crypto_pwhash_MEMLIMIT_INTERACTIVE);
    return status == 0 ? es_reply(hash) : es_reply(false);
}

static es_answer hasher_verify(es_bin password, es_bin stored)
{
    char hash[crypto_pwhash_STRBYTES];
    snprintf(hash, sizeof hash, "%.*s", (int)stored.size, (const char *)stored.data);
    const bool matches = crypto_pwhash_str_verify(hash, (const char *)password.data, password.size) == 0;
    return es_reply(matches);
}

static es_answer hasher_call(int *state, es_term message, es_from from)
{
    (void)state, (void)from;
    es_bin password, stored;
    if (es_match(message, ES_TUPLE(create, &password)))
        return hasher_create(password);
    if (es_match(message, ES_TUPLE(verify, &password, &stored)))
        return hasher_verify(password, stored);
    return es_unknown(message);
}

ES_SERVER(hasher_server, int, .call = hasher_call);

/* A library expects the large stack of a thread. Only the pages that it uses take memory. */
ES_POOL(hasher_pool, .worker = &hasher_server, .size = 2, .queue_limit = 32, .blocks = true,
        .stack_size_bytes = 1 << 20);

/* ---- for the routes ---- */

/* A request waits for a worker for half of its time, so that no hash is computed for one that is about to time out. */
static ES_CHECKED bool hashers_call(es_http *request, es_term message, es_term *reply)
{
    es_pid worker;
    if (es_pool_take(hashers, api_time_left_ms(request) / 2, &worker) != ES_OK)
        return api_reject(request, 503, "too many passwords are being checked: try again");
    es_must(es_try_call(worker, message, ES_INFINITY, reply));
    es_must(es_pool_give(hashers, worker));
    return true;
}

bool password_hash(es_http *request, const char *password, es_term *out)
{
    if (!hashers_call(request, es_lend(ES_TUPLE(create, password)), out))
        return false;
    if (es_match(*out, false))
        return api_reject(request, 503, "there is no memory to hash the password: try again");
    return true;
}

bool password_verify(es_http *request, const char *password, const char *hash, bool *matches)
{
    es_term reply;
    if (!hashers_call(request, es_lend(ES_TUPLE(verify, password, hash)), &reply))
        return false;
    *matches = es_match(reply, true);
    return true;
}
