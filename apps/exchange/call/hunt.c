/* hunt.c - which telephones a call has tried. */
#include "hunt.h"

int hunt_try(struct hunt *h, const char *uri, struct sip_address address)
{
    uint64_t hash = 0xcbf29ce484222325u ^ ((uint64_t)address.ip << 16 | address.port);
    for (; *uri; uri++)
        hash = (hash ^ (unsigned char)*uri) * 0x100000001b3u;
    for (int i = 0; i < h->count; i++)
        if (h->tried[i] == hash)
            return -1;
    if (h->count == HUNT_MAX)
        return -1;
    h->tried[h->count] = hash;
    return h->count++;
}

/* A refusal for all telephones is told before one of a single telephone, and "busy" or "declined" before
 * "nobody is there". */
static int rank(uint16_t status)
{
    if (status >= 600)
        return 4;
    if (status == 486 || status == 480)
        return 3;
    if (status >= 400 && status < 500 && status != 408)
        return 2;
    return status >= 400 ? 1 : 0;
}

bool hunt_fail(struct hunt *h, uint16_t status)
{
    if (rank(status) > rank(h->best))
        h->best = status;
    return ++h->failed >= h->count || status >= 600;
}

/* A telephone that points elsewhere is followed here: the caller hears only that nobody was found. */
uint16_t hunt_status(const struct hunt *h)
{
    return h->best < 400 ? 480 : h->best;
}
