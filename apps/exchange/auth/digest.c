/* digest.c - RFC 7616, section 3.4.1. */
#include "digest.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <osipparser2/osip_parser.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>

const char *digest_name(enum digest_algorithm algorithm)
{
    return algorithm == DIGEST_MD5 ? "MD5" : "SHA-256";
}

/* The digest of `parts` with colons between them; the last one is followed by NULL. */
static bool digest(enum digest_algorithm algorithm, const char *const *parts,
                   char out[static DIGEST_TEXT_MAX])
{
    unsigned char sum[EVP_MAX_MD_SIZE];
    unsigned length = 0;
    EVP_MD_CTX *context = EVP_MD_CTX_new();
    bool is_good =
        context && EVP_DigestInit_ex(context, algorithm == DIGEST_MD5 ? EVP_md5() : EVP_sha256(), NULL) == 1;
    for (size_t i = 0; parts[i] && is_good; i++)
        is_good = (i == 0 || EVP_DigestUpdate(context, ":", 1) == 1) &&
                  EVP_DigestUpdate(context, parts[i], strlen(parts[i])) == 1;
    is_good = is_good && EVP_DigestFinal_ex(context, sum, &length) == 1;
    EVP_MD_CTX_free(context);
    for (unsigned i = 0; i < length && is_good; i++)
        snprintf(out + 2 * i, 3, "%02x", sum[i]);
    return is_good;
}

bool digest_of_password(enum digest_algorithm algorithm, const char *user, const char *password,
                        char out[static DIGEST_TEXT_MAX])
{
    return digest(algorithm, (const char *const[]){user, DIGEST_REALM, password, NULL}, out);
}

/* ---- the header ---- */

/* Copies a parameter without its quotes; NULL gives "". False: it is too long. */
static bool copy(const char *value, char *out, size_t room)
{
    size_t length = value ? strlen(value) : 0;
    if (length >= 2 && value[0] == '"' && value[length - 1] == '"') {
        value++;
        length -= 2;
    }
    if (length >= room)
        return false;
    memcpy(out, length ? value : "", length);
    out[length] = '\0';
    return true;
}

static bool read_algorithm(const char *value, enum digest_algorithm *out)
{
    char name[16];
    if (!copy(value, name, sizeof name))
        return false;
    *out = strcasecmp(name, "SHA-256") == 0 ? DIGEST_SHA256 : DIGEST_MD5;
    return *out == DIGEST_SHA256 || name[0] == '\0' || strcasecmp(name, "MD5") == 0;
}

static bool read_parts(const osip_authorization_t *a, struct digest_answer *out)
{
    return a->auth_type && strcasecmp(a->auth_type, "Digest") == 0 &&
           read_algorithm(a->algorithm, &out->algorithm) && copy(a->username, out->user, sizeof out->user) &&
           copy(a->realm, out->realm, sizeof out->realm) && copy(a->nonce, out->nonce, sizeof out->nonce) &&
           copy(a->uri, out->uri, sizeof out->uri) &&
           copy(a->response, out->response, sizeof out->response) &&
           copy(a->cnonce, out->cnonce, sizeof out->cnonce) &&
           copy(a->nonce_count, out->count, sizeof out->count) &&
           copy(a->message_qop, out->qop, sizeof out->qop) && strcmp(out->realm, DIGEST_REALM) == 0;
}

bool digest_read(const char *header, struct digest_answer *out)
{
    osip_authorization_t *a = NULL;
    memset(out, 0, sizeof *out);
    const bool is_good =
        osip_authorization_init(&a) == 0 && osip_authorization_parse(a, header) == 0 && read_parts(a, out);
    osip_authorization_free(a);
    return is_good;
}

/* ---- the check ---- */

bool digest_response(const struct digest_answer *a, const char *method, const char *of_password,
                     char out[static DIGEST_TEXT_MAX])
{
    char of_request[DIGEST_TEXT_MAX];
    const char *const plain[] = {of_password, a->nonce, of_request, NULL};
    const char *const with_qop[] = {of_password, a->nonce, a->count, a->cnonce, a->qop, of_request, NULL};
    return (a->qop[0] == '\0' || strcasecmp(a->qop, "auth") == 0) &&
           digest(a->algorithm, (const char *const[]){method, a->uri, NULL}, of_request) &&
           digest(a->algorithm, a->qop[0] ? with_qop : plain, out);
}

bool digest_is_right(const struct digest_answer *a, const char *method, const char *of_password)
{
    char expected[DIGEST_TEXT_MAX];
    return digest_response(a, method, of_password, expected) && strlen(a->response) == strlen(expected) &&
           CRYPTO_memcmp(a->response, expected, strlen(expected)) == 0;
}
