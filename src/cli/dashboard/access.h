/* dashboard/access.h - the token, and the decision whether a request is served. */
#ifndef CLI_DASHBOARD_ACCESS_H
#define CLI_DASHBOARD_ACCESS_H

#include <stdbool.h>

enum { ESI_TOKEN_MIN = 16, ESI_TOKEN_MAX = 128 };

struct esi_token {
    char text[ESI_TOKEN_MAX + 2]; /* and a newline while it is read */
};

/* Reads the token from `file`, or makes a random one if `file` is NULL. Returns NULL, or what is wrong. */
const char *esi_token_init(struct esi_token *token, const char *file);

/* Do the headers Host and Origin fit a page at loopback? Each may be NULL. Any port fits, as ssh may
 * forward another one. */
bool esi_access_is_local(const char *host, const char *origin);

/* Returns what follows the token in the path "/TOKEN/...", or NULL without the token. For /metrics the
 * token may stand in the header Authorization instead.
 *
 * The token is in no cookie, because a browser sends a cookie to every port of the host. */
const char *esi_access_path(const struct esi_token *token, const char *path, const char *authorization);

#endif
