/* charge.c - keeps the figures of charge.h in the words of charge_words.h. All functions may run at the same time.
 *
 * I1  A word holds a number of bytes, and above it the low bits of the generation of their process.
 * I2  Only a charge for the process that is in the slot changes that generation. So a late charge or credit
 *     never changes the figure of a later process.
 * I3  Only its process writes a word of loans or timers. Other threads count their credits for timers in a
 *     second word. Both wrap around, and the figure is their difference.
 * I4  A word may keep its bytes after the exit of its process, for example those of malloc() that another process
 *     now uses. The table clears the words of a slot before the low bits of its generation repeat. */
#include "proc/process/charge.h"

#include "proc/process/charge_words.h"

enum { SLOT_BITS = 28, BYTES_BITS = 64 - ESI_CHARGE_GENERATION_BITS };
#define BYTES_MASK ((UINT64_C(1) << BYTES_BITS) - 1)

static uint64_t charge_generation(uint64_t id)
{
    return id >> SLOT_BITS << BYTES_BITS;
}

static uint64_t charge_bytes_in(uint64_t word, uint64_t id)
{
    return (word & ~BYTES_MASK) == charge_generation(id) ? word & BYTES_MASK : 0;
}

/* NULL: no memory for a page. The charge is lost then, and its credit stops at 0. */
static inline esi_charge_word *charge_find_or_add(uint64_t id, enum esi_charge_kind kind)
{
    esi_charge_word *word = esi_charge_find(id, kind);
    if (word)
        return word;
    esi_charge_add_page(id, kind);
    return esi_charge_find(id, kind);
}

static uint64_t charge_add_wrapping(uint64_t word, uint64_t id, uint64_t bytes)
{
    const uint64_t sum = charge_bytes_in(word, id) + bytes;
    return charge_generation(id) | (sum & BYTES_MASK);
}

/* Call it with each word that a charge has stored. A word of timers is at least their figure (I3). If the slot has a new
 * process by now, the flag only costs that one time. relaxed: see esi_charged_bytes_bound(). */
static inline void charge_note_size(uint64_t id, uint64_t word)
{
    if (__builtin_expect((word & BYTES_MASK) <= ESI_SMALL_CHARGE_BYTES, 1))
        return;
    struct esi_process *p = esi_process_slot(id);
    if (!(atomic_load_explicit(&p->flags, memory_order_relaxed) & ESI_FLAG_LARGE_CHARGE))
        atomic_fetch_or_explicit(&p->flags, ESI_FLAG_LARGE_CHARGE, memory_order_relaxed);
}

/* For the first charge of that kind in the life of the process `id`. */
static __attribute__((noinline)) void charge_self_first(uint64_t id, enum esi_charge_kind kind,
                                                        uint64_t bytes)
{
    esi_charge_word *word = charge_find_or_add(id, kind);
    if (!word)
        return;
    /* release: as below. The wheel's lock orders both stores before a credit. */
    if (kind == ESI_CHARGE_TIMERS)
        atomic_store_explicit(esi_charge_credits_of(word), charge_generation(id), memory_order_release);
    atomic_store_explicit(word, charge_add_wrapping(0, id, bytes), memory_order_release);
    charge_note_size(id, bytes);
}

/* relaxed: I3. release: pairs with the load in charge_read_wrapping(). */
void esi_memory_charge_self(const struct esi_process *self, enum esi_charge_kind kind, int64_t bytes)
{
    esi_check(kind == ESI_CHARGE_LOANS || kind == ESI_CHARGE_TIMERS);
    const uint64_t id = self->id;
    esi_charge_word *word = esi_charge_find(id, kind);
    const uint64_t old = word ? atomic_load_explicit(word, memory_order_relaxed) : 0;
    if (!word || (old & ~BYTES_MASK) != charge_generation(id)) {
        charge_self_first(id, kind, (uint64_t)bytes);
        return;
    }
    const uint64_t sum = charge_add_wrapping(old, id, (uint64_t)bytes);
    atomic_store_explicit(word, sum, memory_order_release);
    charge_note_size(id, sum);
}

void esi_memory_credit_timer(uint64_t id, size_t bytes)
{
    esi_charge_word *word = esi_charge_find(id, ESI_CHARGE_TIMERS);
    if (!word)
        return;
    esi_charge_word *credits = esi_charge_credits_of(word);
    uint64_t old = atomic_load(credits);
    while ((old & ~BYTES_MASK) == charge_generation(id))
        if (atomic_compare_exchange_weak(credits, &old, charge_add_wrapping(old, id, bytes)))
            return;
}

size_t esi_memory_charge(uint64_t id, enum esi_charge_kind kind, size_t bytes)
{
    esi_check(kind != ESI_CHARGE_TIMERS);
    esi_charge_word *word = charge_find_or_add(id, kind);
    if (!word)
        return 0;
    uint64_t old = atomic_load(word);
    while (!esi_process_has_ended(id)) { /* after the load, for I2 */
        const uint64_t sum = charge_bytes_in(old, id) + bytes;
        const uint64_t stored = sum < BYTES_MASK ? sum : BYTES_MASK;
        if (!atomic_compare_exchange_weak(word, &old, charge_generation(id) | stored))
            continue;
        if (kind != ESI_CHARGE_UNOWNED)
            charge_note_size(id, stored);
        return stored;
    }
    return 0;
}

size_t esi_memory_credit(uint64_t id, enum esi_charge_kind kind, size_t bytes)
{
    esi_charge_word *word = esi_charge_find(id, kind);
    if (!word)
        return 0;
    uint64_t old = atomic_load(word);
    for (;;) {
        const uint64_t held = charge_bytes_in(old, id);
        const uint64_t taken = bytes < held ? bytes : held;
        if (!taken || atomic_compare_exchange_weak(word, &old, old - taken))
            return taken;
    }
}

/* The upper half of the range is below 0, after a lost charge. */
static int64_t charge_read_wrapping(esi_charge_word *word, uint64_t id, uint64_t credited_bytes)
{
    const uint64_t bytes = (charge_bytes_in(atomic_load(word), id) - credited_bytes) & BYTES_MASK;
    return bytes > BYTES_MASK / 2 ? 0 : (int64_t)bytes;
}

/* Repeats until both words are of the same moment. */
static int64_t charge_read_timers(esi_charge_word *word, uint64_t id)
{
    for (;;) {
        const uint64_t credits = atomic_load(esi_charge_credits_of(word));
        const int64_t bytes = charge_read_wrapping(word, id, charge_bytes_in(credits, id));
        if (atomic_load(esi_charge_credits_of(word)) == credits)
            return bytes;
    }
}

static inline int64_t charge_read(const struct esi_process *p, uint64_t id, enum esi_charge_kind kind)
{
    if (kind == ESI_CHARGE_MONITORS)
        return (int64_t)atomic_load(&p->monitors) * ESI_MONITOR_BYTES;
    if (kind == ESI_CHARGE_LINKS)
        return (int64_t)atomic_load(&p->links) * ESI_LINK_BYTES;
    esi_charge_word *word = esi_charge_find(id, kind);
    if (!word)
        return 0;
    if (kind == ESI_CHARGE_TIMERS)
        return charge_read_timers(word, id);
    if (kind == ESI_CHARGE_LOANS)
        return charge_read_wrapping(word, id, 0);
    return (int64_t)charge_bytes_in(atomic_load(word), id);
}

int64_t esi_charged_bytes(uint64_t id, enum esi_charge_kind kind)
{
    struct esi_process *p = esi_process_slot(id);
    return p && esi_process_is(p, id) ? charge_read(p, id, kind) : 0;
}

int64_t esi_charged_total_bytes(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    if (!p || !esi_process_is(p, id))
        return 0;
    int64_t bytes = 0;
#pragma GCC unroll 16 /* the kinds share their index */
    for (enum esi_charge_kind kind = ESI_CHARGE_FIRST_HELD; kind < ESI_CHARGE_KINDS; kind++)
        bytes += charge_read(p, id, kind);
    return bytes;
}
