/* cluster/node/keyring.h - the cookies that a node accepts: the current one, and those that it has replaced
 * recently. These functions only compute. */
#ifndef CLUSTER_NODE_KEYRING_H
#define CLUSTER_NODE_KEYRING_H

#include "cluster/node/cookie.h"

enum { ESI_KEYRING_MAX = 4 };

struct esi_keyring {
    int count; /* at least 1 */
    /* The current cookie is first. The others follow from the newest to the oldest. */
    struct esi_key_entry {
        char cookie[ESI_COOKIE_MAX + 1];
        int64_t until_ns; /* when it is dropped; unused in the first */
    } entries[ESI_KEYRING_MAX];
    int64_t settled_ns; /* before this time the current cookie may be that of a half-written file */
};

bool esi_keyring_has(const struct esi_keyring *ring, const char *cookie);

/* Makes `cookie` the current one, and keeps its predecessor for `overlap_ns`. A full ring drops its oldest
 * cookie. Returns false if `cookie` is current already. */
bool esi_keyring_change(struct esi_keyring *ring, const char *cookie, int64_t now_ns, int64_t overlap_ns);

/* Adds `cookie` to a ring that has only its current one, as if that had just replaced it. */
void esi_keyring_add_previous(struct esi_keyring *ring, const char *cookie, int64_t until_ns);

/* Drops the cookies whose time has passed. Returns whether there was one. */
bool esi_keyring_expire(struct esi_keyring *ring, int64_t now_ns);

#endif
