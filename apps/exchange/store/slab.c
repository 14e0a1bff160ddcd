/* exchange/slab.c - see slab.h. */
#include "slab.h"

#include <engset.h>
#include <string.h>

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

/* Stands in front of each entry. */
union slab_head {
    size_t steps;          /* in use: its size with this head, in STEP_BYTES */
    union slab_head *next; /* unused */
};

static union slab_head *slab_cut(struct slab *slab, size_t size_bytes)
{
    if (slab->fresh_bytes < size_bytes) {
        slab->fresh = es_alloc(PIECE_BYTES);
        slab->fresh_bytes = PIECE_BYTES;
    }
    slab->fresh_bytes -= size_bytes;
    return (union slab_head *)(void *)(slab->fresh + slab->fresh_bytes);
}

void *slab_new(struct slab *slab, size_t size_bytes)
{
    const size_t steps = (sizeof(union slab_head) + size_bytes + STEP_BYTES - 1) / STEP_BYTES;
    union slab_head *head;
    if (steps > STEPS_MAX) {
        head = es_alloc(steps * STEP_BYTES);
    } else if ((head = slab->unused[steps])) {
        slab->unused[steps] = head->next;
        memset(head, 0, steps * STEP_BYTES);
    } else {
        head = slab_cut(slab, steps * STEP_BYTES);
    }
    head->steps = steps;
    return head + 1;
}

void slab_free(struct slab *slab, void *memory)
{
    union slab_head *head = (union slab_head *)memory - 1;
    const size_t steps = head->steps;
    if (steps > STEPS_MAX) {
        es_free(head);
    } else {
        head->next = slab->unused[steps];
        slab->unused[steps] = head;
    }
}
