/* exchange/slab.h - memory for the many small entries of a table, which belongs to the calling process.
 *
 * es_alloc() adds 64 bytes to an entry, and rounds up by as much as a fifth. A slab adds 8, and rounds up to
 * 16. It allocates pieces of 32 KiB, and frees a piece with its last entry. */
#ifndef EXCHANGE_SLAB_H
#define EXCHANGE_SLAB_H

#include <stddef.h>

enum { SLAB_CLASSES = 64 };

/* All zero: empty. */
struct slab {
    struct slab_entry *unused[SLAB_CLASSES]; /* a list for each size */
    struct slab_piece *newest;
};

/* Returns zeroed memory, aligned to 8 bytes. Without memory the process ends, as in es_alloc(). */
void *slab_new(struct slab *slab, size_t size_bytes);

/* Takes back what slab_new() of this slab has returned. */
void slab_free(struct slab *slab, void *memory);

#endif
