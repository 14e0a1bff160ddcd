/* proc/process/charge_words.h - the memory for the figures of charge.h. The control block has no space for them, so
 * each kind has a sparse array with one word for each slot of the process table. Any thread. */
#ifndef PROC_PROCESS_CHARGE_WORDS_H
#define PROC_PROCESS_CHARGE_WORDS_H

#include "proc/process/charge.h"

enum { ESI_CHARGE_PAGE_WORDS = 1 << 15, ESI_CHARGE_PAGES = (1 << 28) / ESI_CHARGE_PAGE_WORDS };

/* A word knows its process by so many low bits of the generation. */
enum { ESI_CHARGE_GENERATION_BITS = 24 };

typedef _Atomic(uint64_t) esi_charge_word;

extern _Atomic(esi_charge_word *) esi_charge_pages[ESI_CHARGE_PAGES][ESI_CHARGE_STORED_KINDS]
    __attribute__((visibility("hidden")));

/* NULL: the page does not exist. Processes that start together should not share a cache line, so the words of a
 * line belong to slots that lie wide apart. Each scheduler begins at the start of a batch of slots, so each column is
 * also rotated by another number of lines. */
static inline esi_charge_word *esi_charge_find(uint64_t id, enum esi_charge_kind kind)
{
    enum { LINE_WORDS = 8, GROUP_LINES = 512, GROUP_WORDS = GROUP_LINES * LINE_WORDS };
    esi_check(kind < ESI_CHARGE_STORED_KINDS);
    const uint64_t slot = esi_process_place(id);
    esi_charge_word *page = atomic_load(&esi_charge_pages[slot / ESI_CHARGE_PAGE_WORDS][kind]);
    if (!page)
        return NULL;
    const uint64_t group = slot % ESI_CHARGE_PAGE_WORDS / GROUP_WORDS;
    const uint64_t column = slot % GROUP_WORDS / GROUP_LINES;
    const uint64_t line = (slot + column * LINE_WORDS) % GROUP_LINES;
    return &page[group * GROUP_WORDS + line * LINE_WORDS + column];
}

/* The credits for timers (I3 of charge.c) are the second half of the page. */
static inline esi_charge_word *esi_charge_credits_of(esi_charge_word *timers)
{
    return timers + ESI_CHARGE_PAGE_WORDS;
}

/* Adds the page for that word, if there is memory. */
__attribute__((cold)) void esi_charge_add_page(uint64_t id, enum esi_charge_kind kind);

/* Forgets the figures of all earlier processes in the slot of `id`, which is free. Call it whenever the low bits of its
 * generation become 0. */
void esi_charges_clear(uint64_t id);

#endif
