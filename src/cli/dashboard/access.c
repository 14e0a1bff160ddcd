/* dashboard/access.c - makes the token, and checks token, Host and Origin. */
#include "cli/dashboard/access.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/random.h>

#define DIGITS           "0123456789"
#define TOKEN_CHARACTERS DIGITS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ-_"

static const char *token_read(struct esi_token *token, const char *path)
{
    FILE *file = fopen(path, "re");
    if (!file)
        return strerror(errno);
    size_t length = fread(token->text, 1, sizeof token->text, file);
    (void)fclose(file); /* it was only read */
    if (length > 0 && token->text[length - 1] == '\n')
        length--;
    if (length >= ESI_TOKEN_MIN && length <= ESI_TOKEN_MAX) {
        token->text[length] = '\0';
        if (strspn(token->text, TOKEN_CHARACTERS) == length)
            return NULL;
    }
    return "a token is one line of 16 to 128 letters, digits, '-' or '_'; `openssl rand -hex 16` makes one";
}

const char *esi_token_init(struct esi_token *token, const char *file)
{
    if (file)
        return token_read(token, file);
    uint64_t bits[2];
    if (getentropy(bits, sizeof bits) != 0)
        return strerror(errno);
    snprintf(token->text, sizeof token->text, "%016" PRIx64 "%016" PRIx64, bits[0], bits[1]);
    return NULL;
}

/* The time does not depend on where the two differ. */
static bool token_equals(const struct esi_token *token, const char *text, size_t length)
{
    if (length != strlen(token->text))
        return false;
    volatile int difference = 0;
    for (size_t i = 0; i < length; i++)
        difference |= token->text[i] ^ text[i];
    return difference == 0;
}

/* Returns what follows `prefix`, or NULL. Ignores case. */
static const char *header_after(const char *header, const char *prefix)
{
    return header && strncasecmp(header, prefix, strlen(prefix)) == 0 ? header + strlen(prefix) : NULL;
}

static bool host_is(const char *host, const char *name)
{
    const char *port = header_after(host, name);
    return port && (*port == '\0' || (*port == ':' && port[1 + strspn(port + 1, DIGITS)] == '\0'));
}

bool esi_access_is_local(const char *host, const char *origin)
{
    if (!host_is(host, "127.0.0.1") && !host_is(host, "localhost") && !host_is(host, "[::1]"))
        return false;
    const char *origin_host = header_after(origin, "http://");
    return !origin || (origin_host && strcasecmp(origin_host, host) == 0);
}

const char *esi_access_path(const struct esi_token *token, const char *path, const char *authorization)
{
    if (strcmp(path, "/metrics") == 0) {
        const char *bearer = header_after(authorization, "Bearer ");
        return bearer && token_equals(token, bearer, strlen(bearer)) ? path : NULL;
    }
    if (*path++ != '/')
        return NULL;
    size_t length = strcspn(path, "/");
    return token_equals(token, path, length) ? path + length : NULL;
}
