/* term/work.h - a stack of the work that remains while a function walks through a term. It replaces
 * recursion.
 *
 * Processes have small stacks, and terms may be deep. The first frames are in the function's own stack frame,
 * further ones on the heap. A frame is removed before its last word is examined, so a long list never needs
 * more than one. */
#ifndef TERM_WORK_H
#define TERM_WORK_H

#include "base/alloc.h"
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { ESI_WORK_INLINE = 16 };

struct esi_work_frame {
    const uint64_t *a, *b; /* the next words, in one term or in two */
    uint64_t left;         /* number of words that remain */
    uint64_t state;        /* private to the function that walks */
};

struct esi_work {
    struct esi_work_frame *frames; /* NULL: the frames are in `inlined` */
    size_t count, size;
    bool may_grow; /* false: in a signal handler */
    struct esi_work_frame inlined[ESI_WORK_INLINE];
};

static inline void esi_work_init(struct esi_work *work, bool may_grow)
{
    work->frames = NULL;
    work->count = 0;
    work->size = ESI_WORK_INLINE;
    work->may_grow = may_grow;
}

/* Frees the frames on the heap. */
static inline void esi_work_fini(struct esi_work *work)
{
    if (work->frames)
        esi_free(work->frames);
}

/* Doubles the memory for frames; false if this is not allowed, or there is no memory. */
bool esi_work_grow(struct esi_work *work);

/* Returns the last frame; the stack must not be empty. */
static inline struct esi_work_frame *esi_work_top(struct esi_work *work)
{
    return (work->frames != NULL ? work->frames : work->inlined) + work->count - 1;
}

/* Pushes a frame. Returns false, and pushes nothing, if there is no room and no memory. */
static inline bool esi_work_push(struct esi_work *work, const uint64_t *a, const uint64_t *b, uint64_t left,
                                 uint64_t state)
{
    struct esi_work_frame *frame;
    if (work->count == work->size && !esi_work_grow(work))
        return false;
    work->count++;
    frame = esi_work_top(work);
    frame->a = a;
    frame->b = b;
    frame->left = left;
    frame->state = state;
    return true;
}

/* Called when a comparison has no memory for its frames: the module proc ends the calling process here. If
 * the function returns, or is NULL, the program ends. Set once, before there are threads. */
extern void (*esi_work_no_memory)(void);

#endif
