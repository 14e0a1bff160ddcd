/* keyring.c - decides which cookies a node accepts after its cookie file has changed. */
#include "cluster/node/keyring.h"

#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "platform/clock.h"

enum { SETTLE_MS = 5000 };

static void keyring_remove(struct esi_keyring *ring, int index)
{
    ring->count--;
    memmove(&ring->entries[index], &ring->entries[index + 1],
            (size_t)(ring->count - index) * sizeof *ring->entries);
    explicit_bzero(&ring->entries[ring->count], sizeof *ring->entries);
}

static void keyring_insert(struct esi_keyring *ring, int index, const char *cookie, int64_t until_ns)
{
    struct esi_key_entry *entry = &ring->entries[index];
    esi_assert(ring->count < ESI_KEYRING_MAX);
    memmove(entry + 1, entry, (size_t)(ring->count - index) * sizeof *entry);
    *entry = (struct esi_key_entry){.until_ns = until_ns};
    (void)snprintf(entry->cookie, sizeof entry->cookie, "%s", cookie);
    ring->count++;
}

/* Returns the index of `cookie`, or -1. */
static int keyring_find(const struct esi_keyring *ring, const char *cookie)
{
    for (int i = 0; i < ring->count; i++)
        if (strcmp(ring->entries[i].cookie, cookie) == 0)
            return i;
    return -1;
}

bool esi_keyring_has(const struct esi_keyring *ring, const char *cookie)
{
    return keyring_find(ring, cookie) >= 0;
}

/* Returns true if the current cookie was only the beginning of `cookie`, read during a write. */
static bool keyring_is_partial(const struct esi_keyring *ring, const char *cookie, int64_t now_ns)
{
    const char *current = ring->entries[0].cookie;
    return now_ns < ring->settled_ns && strncmp(current, cookie, strlen(current)) == 0;
}

bool esi_keyring_change(struct esi_keyring *ring, const char *cookie, int64_t now_ns, int64_t overlap_ns)
{
    esi_assert(ring->count >= 1);
    if (strcmp(ring->entries[0].cookie, cookie) == 0)
        return false;
    ring->entries[0].until_ns = now_ns + overlap_ns;
    if (keyring_is_partial(ring, cookie, now_ns))
        keyring_remove(ring, 0);
    if (esi_keyring_has(ring, cookie))
        keyring_remove(ring, keyring_find(ring, cookie));
    if (ring->count == ESI_KEYRING_MAX)
        keyring_remove(ring, ring->count - 1);
    keyring_insert(ring, 0, cookie, 0);
    ring->settled_ns = now_ns + SETTLE_MS * ESI_NS_PER_MS;
    return true;
}

void esi_keyring_add_previous(struct esi_keyring *ring, const char *cookie, int64_t until_ns)
{
    esi_assert(ring->count == 1);
    if (!esi_keyring_has(ring, cookie))
        keyring_insert(ring, 1, cookie, until_ns);
}

bool esi_keyring_expire(struct esi_keyring *ring, int64_t now_ns)
{
    const int before = ring->count;
    for (int i = ring->count - 1; i > 0; i--)
        if (now_ns >= ring->entries[i].until_ns)
            keyring_remove(ring, i);
    return ring->count < before;
}
