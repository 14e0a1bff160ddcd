/* term/atom_cache.h - the atoms that a connection has sent to another node. Later frames give only their
 * numbers.
 *
 * Each frame lists the atoms that its terms use, and a term names an atom by its place in that list. The list
 * gives the slot that an atom has at the other node, and its text if that slot did not contain it before. So
 * the frames must arrive in the order in which they were made. Source: "Erlang Distribution Protocol",
 * "Distribution Header". */
#ifndef TERM_ATOM_CACHE_H
#define TERM_ATOM_CACHE_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_ATOM_SLOTS = 2048, ESI_ATOM_REFS = 255 };

struct esi_atom_cache {
    uint64_t frame;                  /* the number of the current frame; the first is 1 */
    uint32_t count, new_count;       /* of atoms in its list, and of those with their text */
    uint32_t atoms[ESI_ATOM_SLOTS];  /* the index of the atom in each slot, plus 1; 0: none */
    uint64_t frames[ESI_ATOM_SLOTS]; /* the last frame that has used the slot */
    uint8_t places[ESI_ATOM_SLOTS];  /* the place in the list of that frame */
    struct {
        uint16_t slot;
        bool is_new; /* the list gives the text */
    } used[ESI_ATOM_REFS];
};

/* Returns the place of the atom with that index in the list of the current frame, and adds it if needed; -1:
 * there is no room. */
static inline int esi_atom_cache_place(struct esi_atom_cache *cache, uint32_t index)
{
    uint32_t slot = index % ESI_ATOM_SLOTS;
    bool is_there = cache->atoms[slot] == index + 1;
    if (cache->frames[slot] == cache->frame)
        return is_there ? cache->places[slot] : -1;
    if (cache->count == ESI_ATOM_REFS)
        return -1;
    cache->atoms[slot] = index + 1;
    cache->frames[slot] = cache->frame;
    cache->places[slot] = (uint8_t)cache->count;
    cache->used[cache->count].slot = (uint16_t)slot;
    cache->used[cache->count].is_new = !is_there;
    cache->new_count += !is_there;
    return (int)cache->count++;
}

/* Begins the list of the next frame. */
static inline void esi_atom_cache_next(struct esi_atom_cache *cache)
{
    cache->frame++;
    cache->count = cache->new_count = 0;
}

/* The current frame is not sent: the other node does not learn its new atoms. */
static inline void esi_atom_cache_undo(struct esi_atom_cache *cache)
{
    for (uint32_t i = 0; i < cache->count; i++)
        if (cache->used[i].is_new)
            cache->atoms[cache->used[i].slot] = 0;
}

#endif
