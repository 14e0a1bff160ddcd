/* exchange/slab.c - see slab.h. */
#include "slab.h"

#include <engset.h>
#include <string.h>
#include <sys/param.h>

/* AddressSanitizer is to see each entry. */
#ifdef __has_feature
#if __has_feature(address_sanitizer)
#define SLAB_IS_OFF
#endif
#endif
#if defined(SLAB_IS_OFF) || defined(__SANITIZE_ADDRESS__)
enum { STEPS_MAX = 0 };
#else
enum { STEPS_MAX = SLAB_CLASSES - 1 };
#endif

enum { STEP_BYTES = 16, PIECE_BYTES = 32 << 10 };

/* Entries are cut from the end of a piece towards this header. */
struct slab_piece {
    uint32_t used_count;
    uint32_t first; /* the offset of its lowest entry */
};

struct slab_entry {
    uint32_t steps;                     /* its size with these two fields, in STEP_BYTES */
    uint32_t offset;                    /* in its piece */
    struct slab_entry *next, *previous; /* while it is unused; else the caller's memory begins here */
};

static struct slab_piece *slab_piece_of(struct slab_entry *entry)
{
    return (void *)((char *)entry - entry->offset);
}

static void slab_unlist(struct slab *slab, const struct slab_entry *entry)
{
    *(entry->previous ? &entry->previous->next : &slab->unused[entry->steps]) = entry->next;
    if (entry->next)
        entry->next->previous = entry->previous;
}

static void slab_free_if_unused(struct slab *slab, struct slab_piece *piece)
{
    if (!piece || piece->used_count > 0 || piece == slab->newest)
        return;
    for (size_t offset = piece->first; offset < PIECE_BYTES;) {
        const struct slab_entry *entry = (void *)((char *)piece + offset);
        slab_unlist(slab, entry);
        offset += (size_t)entry->steps * STEP_BYTES;
    }
    es_free(piece);
}

static struct slab_entry *slab_cut(struct slab *slab, uint32_t size_bytes)
{
    struct slab_piece *old = slab->newest;
    if (!old || old->first < sizeof *old + size_bytes) {
        slab->newest = es_alloc(PIECE_BYTES);
        slab->newest->first = PIECE_BYTES;
        slab_free_if_unused(slab, old);
    }
    slab->newest->first -= size_bytes;
    struct slab_entry *entry = (void *)((char *)slab->newest + slab->newest->first);
    entry->offset = slab->newest->first;
    return entry;
}

void *slab_new(struct slab *slab, size_t size_bytes)
{
    struct slab_entry *entry;
    const size_t bytes = MAX(offsetof(struct slab_entry, next) + size_bytes, sizeof *entry);
    const uint32_t steps = (uint32_t)((bytes + STEP_BYTES - 1) / STEP_BYTES);
    if (steps > STEPS_MAX) {
        entry = es_alloc(bytes);
    } else {
        entry = slab->unused[steps];
        if (entry)
            slab_unlist(slab, entry);
        else
            entry = slab_cut(slab, steps * STEP_BYTES);
        slab_piece_of(entry)->used_count++;
    }
    entry->steps = steps;
    return memset((char *)entry + offsetof(struct slab_entry, next), 0, size_bytes);
}

void slab_free(struct slab *slab, void *memory)
{
    struct slab_entry *entry = (void *)((char *)memory - offsetof(struct slab_entry, next));
    if (entry->steps > STEPS_MAX) {
        es_free(entry);
        return;
    }
    entry->previous = NULL;
    entry->next = slab->unused[entry->steps];
    if (entry->next)
        entry->next->previous = entry;
    slab->unused[entry->steps] = entry;
    slab_piece_of(entry)->used_count--;
    slab_free_if_unused(slab, slab_piece_of(entry));
}
