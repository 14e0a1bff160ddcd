/* identity.c - stores the name, cookie and options of this node, and keeps the cookie out of core files. */
#include "cluster/node/identity.h"

#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include "platform/random.h"
#include "proc/schedule/schedule.h"

enum { PAGE = 65536 }; /* the largest of the kernels that Engset runs on */

/* madvise() takes whole pages, so a page of padding stands at each end. An alignment of 64 KiB would give the
 * library a segment more, and valgrind would then read none of its symbols. */
static struct {
    char before[PAGE];
    struct esi_self all[ESI_IDENTITIES];
    char next_cookie[ESI_COOKIE_MAX + 1];
    char kept_cookie[ESI_COOKIE_MAX + 1];
    char after[PAGE];
} identities;
static _Atomic(unsigned) generation;
_Atomic(bool) esi_is_member;

struct esi_self *esi_self(void)
{
    return &identities.all[generation % ESI_IDENTITIES];
}

int64_t esi_tick_ms(void)
{
    int64_t tick_ms = esi_self()->tick_ms;
    return tick_ms ? tick_ms : ESI_TICK_MS;
}

int64_t esi_busy_bytes(void)
{
    int64_t bytes = esi_self()->busy_bytes;
    return bytes ? bytes : ESI_BUSY_BYTES;
}

static void identities_hide(void)
{
    char *start = identities.before + (PAGE - (uintptr_t)identities.before % PAGE);
    char *end = identities.after + (PAGE - (uintptr_t)identities.after % PAGE);
    (void)madvise(start, (size_t)(end - start), MADV_DONTDUMP); /* without it a core file has the cookie */
}

const char *esi_self_keep_cookie(const char *cookie)
{
    identities_hide();
    (void)snprintf(identities.kept_cookie, sizeof identities.kept_cookie, "%s", cookie);
    return identities.kept_cookie;
}

void esi_self_set_next_cookie(const char *cookie)
{
    identities_hide();
    snprintf(identities.next_cookie, sizeof identities.next_cookie, "%s", cookie);
}

void esi_self_renew(void)
{
    struct esi_self *next = &identities.all[(generation + 1) % ESI_IDENTITIES];
    *next = (struct esi_self){.keyring.count = 1};
    memcpy(next->keyring.entries[0].cookie, identities.next_cookie, sizeof identities.next_cookie);
    explicit_bzero(identities.next_cookie, sizeof identities.next_cookie);
    generation++;
}

void esi_secret_bytes(void *out, size_t size)
{
    const struct esi_process *self = esi_enter();
    esi_random_bytes(out, size);
    if (self)
        esi_leave();
}

uint32_t esi_creation_new(void)
{
    enum { CREATION_MIN = 4 }; /* 0 to 3 are those of old nodes */
    uint32_t creation = 0;
    while (creation < CREATION_MIN)
        esi_secret_bytes(&creation, sizeof creation);
    return creation;
}
