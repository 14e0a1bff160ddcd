/* label.c - the labels, in an array by slot.
 *
 *   at the same time       set   get
 *   set (one a pid)        no    yes
 *   get (any thread)       yes   yes
 *
 * set() writes an entry between two stores of `id`: first 0, then the words, then the pid. A reader that
 * finds the pid both before and after it reads the words has read words of that pid's label. Two labels
 * set in a row may mix in one reading, which does no harm. */
#include "proc/process/label.h"

#include <stdatomic.h>
#include <string.h>
#include "base/character.h"
#include "base/layout.h"
#include "proc/process/slot_array.h"

enum { WORDS = ESI_LABEL_BYTES / 8 };

struct entry {
    _Atomic(uint64_t) id;
    _Atomic(uint64_t) words[WORDS];
};

static struct esi_slot_array entries;

ESI_LAYOUT({"label.parts", (uintptr_t)entries.parts}, {"label.per_part", ESI_SLOTS_PER_PART},
           {"label.size", sizeof(struct entry)}, {"label.text", offsetof(struct entry, words)});

void esi_label_set(uint64_t id, const char *text)
{
    struct entry *entry = esi_slot_array_get(&entries, sizeof *entry, id);
    if (!entry)
        return;
    uint64_t words[WORDS] = {0};
    size_t length = strnlen(text, ESI_LABEL_BYTES - 1);
    if (length == ESI_LABEL_BYTES - 1) /* the caller may have cut it, too */
        length = esi_character_boundary(text, length);
    memcpy(words, text, length);
    /* seq_cst and release pair with the acquires in get(): a reader that sees a new word does not find the
     * old pid after it. */
    atomic_store_explicit(&entry->id, 0, memory_order_seq_cst);
#pragma GCC unroll 4 /* each HTTP request sets a label */
    for (int i = 0; i < WORDS; i++)
        atomic_store_explicit(&entry->words[i], words[i], memory_order_release);
    atomic_store_explicit(&entry->id, id, memory_order_release);
}

void esi_label_get(uint64_t id, char out[ESI_LABEL_BYTES])
{
    uint64_t words[WORDS];
    struct entry *entry = esi_slot_array_find(&entries, sizeof *entry, id);
    out[0] = 0;
    if (!entry || atomic_load_explicit(&entry->id, memory_order_acquire) != id)
        return;
    for (int i = 0; i < WORDS; i++)
        words[i] = atomic_load_explicit(&entry->words[i], memory_order_acquire);
    if (atomic_load_explicit(&entry->id, memory_order_acquire) != id)
        return;
    memcpy(out, words, ESI_LABEL_BYTES);
    out[ESI_LABEL_BYTES - 1] = 0;
}

void esi_label_release(uint64_t from, uint64_t to)
{
    esi_slot_array_release(&entries, sizeof(struct entry), from, to);
}
