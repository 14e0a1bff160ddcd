/* identity.c - what this node is in the cluster. */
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
    struct esi_self all[ESI_LIVES];
    char next_cookie[ESI_COOKIE_MOST + 1];
    char kept_cookie[ESI_COOKIE_MOST + 1];
    char behind[PAGE];
} lives;
static _Atomic(unsigned) life;
_Atomic(bool) esi_is_member;

struct esi_self *esi_self(void)
{
    return &lives.all[life % ESI_LIVES];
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

static void lives_hide(void)
{
    char *start = lives.before + (PAGE - (uintptr_t)lives.before % PAGE);
    char *end = lives.behind + (PAGE - (uintptr_t)lives.behind % PAGE);
    (void)madvise(start, (size_t)(end - start), MADV_DONTDUMP); /* without it a core file has the cookie */
}

const char *esi_self_keep_cookie(const char *cookie)
{
    lives_hide();
    (void)snprintf(lives.kept_cookie, sizeof lives.kept_cookie, "%s", cookie);
    return lives.kept_cookie;
}

void esi_self_wish_cookie(const char *cookie)
{
    lives_hide();
    snprintf(lives.next_cookie, sizeof lives.next_cookie, "%s", cookie);
}

void esi_self_renew(void)
{
    struct esi_self *next = &lives.all[(life + 1) % ESI_LIVES];
    *next = (struct esi_self){0};
    memcpy(next->cookie, lives.next_cookie, sizeof next->cookie);
    explicit_bzero(lives.next_cookie, sizeof lives.next_cookie);
    life++;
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
    enum { LEAST = 4 }; /* 0 to 3 are those of old nodes */
    uint32_t creation = 0;
    while (creation < LEAST)
        esi_secret_bytes(&creation, sizeof creation);
    return creation;
}
