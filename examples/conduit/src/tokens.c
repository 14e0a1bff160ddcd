/* tokens.c - issues and checks JSON Web Tokens (RFC 7519), signed with HMAC-SHA-256.
 *
 * A token is HEADER.CLAIMS.SIGNATURE, each in base64url. The claims are the user's id (sub), the time at which the
 * token expires (exp), and a signature of the password hash (stamp), so that a new password revokes older tokens. */
#include <sodium.h>
#include "conduit.h"

enum { KEY_BYTES_MIN = 32, LIFETIME_S = 7 * 24 * 3600, BASE64URL = sodium_base64_VARIANT_URLSAFE_NO_PADDING };

/* Each version has its own static variables. That is why .setup sets this one, and no start function. */
static const char *_Atomic token_key;

es_err tokens_setup(void)
{
    const char *key = es_setting_text("conduit", "token_key");
    if (strlen(key) < KEY_BYTES_MIN)
        return es_fail(ES_EINVAL, "conduit.token_key needs at least %d random bytes: see README.md",
                       KEY_BYTES_MIN);
    token_key = key;
    return ES_OK;
}

/* ---- encoding and signing ---- */

static char *base64_encode(const void *bytes, size_t size)
{
    const size_t capacity = sodium_base64_encoded_len(size, BASE64URL);
    return sodium_bin2base64(es_alloc(capacity), capacity, bytes, size, BASE64URL);
}

/* Returns a new value, or NULL if `text` is invalid. */
static json_t *base64_decode_json(const char *text, size_t length)
{
    unsigned char *bytes = es_alloc(length);
    size_t size;
    if (sodium_base642bin(bytes, length, text, length, NULL, &size, NULL, BASE64URL) != 0)
        return NULL;
    return json_loadb((const char *)bytes, size, 0, NULL);
}

/* Takes the reference to `value`. */
static char *base64_encode_json(json_t *value)
{
    const char *text = api_dump(value);
    return base64_encode(text, strlen(text));
}

static char *signature_create(const char *text, size_t length)
{
    const char *key = token_key;
    crypto_auth_hmacsha256_state state;
    unsigned char signature[crypto_auth_hmacsha256_BYTES];
    crypto_auth_hmacsha256_init(&state, (const unsigned char *)key, strlen(key));
    crypto_auth_hmacsha256_update(&state, (const unsigned char *)text, length);
    crypto_auth_hmacsha256_final(&state, signature);
    return base64_encode(signature, sizeof signature);
}

/* Compares in constant time, so that the response time reveals no part of the right signature. */
static bool signature_is_valid(const char *signature, const char *text, size_t length)
{
    const char *expected = signature_create(text, length);
    const size_t size = strlen(expected);
    return strlen(signature) == size && sodium_memcmp(signature, expected, size) == 0;
}

/* ---- tokens ---- */

static const char *text_join(const char *first, const char *second)
{
    const size_t size = strlen(first) + strlen(second) + sizeof ".";
    char *text = es_alloc(size);
    snprintf(text, size, "%s.%s", first, second);
    return text;
}

const char *token_create(es_term user)
{
    const char *hash = es_sql_string(user, "password_hash");
    json_t *header = json_pack("{s:s, s:s}", "alg", "HS256", "typ", "JWT");
    json_t *claims = json_object();
    json_object_set_new(claims, "sub", api_text_column(user, "id"));
    json_object_set_new(claims, "exp", json_integer(es_wall_ms() / 1000 + LIFETIME_S));
    json_object_set_new(claims, "stamp", json_string(signature_create(hash, strlen(hash))));
    const char *content = text_join(base64_encode_json(header), base64_encode_json(claims));
    return text_join(content, signature_create(content, strlen(content)));
}

/* Returns a new value, or NULL unless the signature is valid. It ignores the header, so a client cannot choose
 * the algorithm. */
static json_t *token_read_claims(const char *token)
{
    const char *first_dot = strchr(token, '.');
    const char *last_dot = strrchr(token, '.');
    if (first_dot == last_dot)
        return NULL;
    if (!signature_is_valid(last_dot + 1, token, (size_t)(last_dot - token)))
        return NULL;
    const char *claims = first_dot + 1;
    return base64_decode_json(claims, (size_t)(last_dot - claims));
}

/* ---- authentication ---- */

/* Responds with 401, and returns false. */
static bool auth_reject(es_http *request, const char *cause)
{
    es_http_add_header(request, "WWW-Authenticate", "Token");
    return api_reject(request, 401, "%s", cause);
}

static void claims_free(void *claims)
{
    json_decref(claims);
}

bool auth_user(es_http *request, es_term *out)
{
    static const char scheme[] = "Token ";
    const char *header = es_http_header(request, "Authorization");
    if (!header || strncmp(header, scheme, strlen(scheme)) != 0)
        return auth_reject(request, "the request needs the header Authorization: Token ...");

    json_t *claims = token_read_claims(header + strlen(scheme));
    if (!claims)
        return auth_reject(request, "the token is invalid");
    es_must(es_own(claims, claims_free));
    const char *subject, *stamp;
    json_int_t expires_s;
    if (json_unpack(claims, "{s:s, s:I, s:s}", "sub", &subject, "exp", &expires_s, "stamp", &stamp) != 0)
        return auth_reject(request, "the token is invalid");
    if (expires_s <= es_wall_ms() / 1000)
        return auth_reject(request, "the token has expired");

    const int64_t id = strtoll(subject, NULL, 10);
    es_term rows;
    if (!api_fetch(request, &rows, "SELECT * FROM users WHERE id = $1", id))
        return false;
    if (!es_match(rows, ES_LIST(out)))
        return auth_reject(request, "the user of this token does not exist");
    const char *hash = es_sql_string(*out, "password_hash");
    if (!signature_is_valid(stamp, hash, strlen(hash)))
        return auth_reject(request, "the password has changed: log in again");
    return true;
}

bool auth_require(es_http *request, int64_t *out)
{
    es_term user;
    if (!auth_user(request, &user))
        return false;
    *out = es_sql_int(user, "id", 0);
    return true;
}

bool auth_optional(es_http *request, int64_t *out)
{
    *out = ANONYMOUS;
    return !es_http_header(request, "Authorization") || auth_require(request, out);
}
