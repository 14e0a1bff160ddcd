/* atom.c - the table of atoms: from text to number and from number to text. It never removes an atom.
 *
 *   at the same time        find   text   make
 *   find (any thread)       yes    yes    yes
 *   text (any thread)       yes    yes    yes
 *   make (any thread)       yes    yes    one at a time, under the lock
 *
 * I1  A slot of a hash table is 0, or a hash and a number. It is written once.
 * I2  Before a thread can read a number from a slot, the entry of that number is in `segments` and has its
 *     text.
 * I3  A table that was replaced stays in memory unchanged. A reader that still uses it finds all atoms that
 *     it had at that time, and searches for others again under the lock.
 *
 * The predefined atoms have no entries: their texts are constants, and can be read before any constructor has
 * run. */
#include "term/atom.h"

#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/auxv.h>
#include "base/abort.h"
#include "base/last_message.h"
#include "base/alloc.h"
#include "base/layout.h"
#include "base/uninterrupted.h"
#include "base/utf8.h"
#include "term/atom_hook.h"
#include "term/atom_names.h"

void (*esi_atom_made_hook)(void);

enum { SEGMENT = 1024, SEGMENTS = ESI_ATOM_LIMIT_MAX / SEGMENT, FIRST_SLOTS = 1024, CHUNK_BYTES = 16384 };

struct entry {
    uint16_t length;
    char text[];
};

struct table {
    uint64_t mask;
    struct table *older; /* keeps the replaced tables reachable */
    _Atomic uint64_t *slots;
};

static _Atomic uint64_t first_slots[FIRST_SLOTS];
static struct table first_table = {FIRST_SLOTS - 1, NULL, first_slots};
static _Atomic(struct table *) current_table = &first_table;
static _Atomic(_Atomic(struct entry *) *) segments[SEGMENTS];
static _Atomic bool predefined_are_in;
static _Atomic uint32_t atom_count = ESI_AM_COUNT;
static _Atomic uint32_t atom_limit = ESI_ATOM_LIMIT_DEFAULT;

ESI_LAYOUT({"atom.predefined", (uintptr_t)predefined_names}, {"atom.predefined_count", ESI_AM_COUNT},
           {"atom.count", (uintptr_t)&atom_count}, {"atom.segments", (uintptr_t)segments},
           {"atom.per_segment", SEGMENT}, {"atom.text", offsetof(struct entry, text)});

/* Guards all writes, and the chunk below. No other lock is taken while it is held. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static char *chunk;
static size_t chunk_left;

static const struct entry *atom_entry_of(uint32_t index)
{
    /* acquire, twice: pair with the releases in add_entry(), so that the text is there. */
    _Atomic(struct entry *) *segment = atomic_load_explicit(&segments[index / SEGMENT], memory_order_acquire);
    return segment == NULL ? NULL : atomic_load_explicit(&segment[index % SEGMENT], memory_order_acquire);
}

struct esi_atom_text esi_atom_read(es_atom atom)
{
    uint64_t index = atom.w >> 3;
    const struct entry *entry;
    if (index < ESI_AM_COUNT)
        return predefined_names[index];
    entry = index < ESI_ATOM_LIMIT_MAX ? atom_entry_of((uint32_t)index) : NULL;
    if (entry == NULL)
        return (struct esi_atom_text){"", 0};
    return (struct esi_atom_text){entry->text, entry->length};
}

const char *es_atom_text(es_atom atom)
{
    return esi_atom_read(atom).text;
}

size_t es_atom_length(es_atom atom)
{
    return esi_atom_read(atom).length;
}

int esi_atom_compare(es_atom a, es_atom b)
{
    struct esi_atom_text x, y;
    int order;
    if (a.w == b.w)
        return 0;
    x = esi_atom_read(a);
    y = esi_atom_read(b);
    order = memcmp(x.text, y.text, x.length < y.length ? x.length : y.length);
    if (order == 0)
        order = x.length < y.length ? -1 : 1;
    return order < 0 ? -1 : 1;
}

/* Differs in each OS process, so that no peer can choose atoms that all meet in one slot. Written once, under
 * the lock, before the first hash. */
static uint64_t hash_seed;

static uint64_t mix(uint64_t hash, uint64_t word)
{
    hash = (hash ^ word) * 0x9e3779b97f4a7c15u;
    return hash ^ hash >> 32;
}

/* Takes 8 bytes at a time. Never 0, so that a slot in use is never 0. */
static uint32_t hash_text(const char *text, size_t length)
{
    uint64_t hash = hash_seed + length, word;
    for (; length > sizeof word; text += sizeof word, length -= sizeof word) {
        memcpy(&word, text, sizeof word);
        hash = mix(hash, word);
    }
    if (length > 0)
        hash = mix(hash, esi_short_word(text, length));
    return (uint32_t)mix(hash, hash_seed) | 0x80000000u;
}

static bool has_text(uint32_t index, const char *text, size_t length)
{
    struct esi_atom_text atom = esi_atom_read(esi_atom_of_index(index));
    if (atom.length != length)
        return false;
    if (length - 1 < sizeof(uint64_t))
        return esi_short_word(atom.text, length) == esi_short_word(text, length);
    if (length - 1 < 2 * sizeof(uint64_t)) { /* the first and the last 8 bytes */
        size_t last = length - sizeof(uint64_t);
        return memcmp(atom.text, text, 8) == 0 && memcmp(atom.text + last, text + last, 8) == 0;
    }
    return memcmp(atom.text, text, length) == 0;
}

static bool atom_find(const char *text, size_t length, uint32_t hash, es_atom *out)
{
    /* acquire: pairs with the release in atom_grow(), so that the slots are there. */
    const struct table *table = atomic_load_explicit(&current_table, memory_order_acquire);
    for (uint64_t at = hash & table->mask;; at = (at + 1) & table->mask) {
        /* acquire: pairs with the release in put_slot() (I2). */
        uint64_t slot = atomic_load_explicit(&table->slots[at], memory_order_acquire);
        if (slot == 0)
            return false;
        if ((uint32_t)(slot >> 32) == hash && has_text((uint32_t)slot, text, length)) {
            *out = esi_atom_of_index((uint32_t)slot);
            return true;
        }
    }
}

static void put_slot(struct table *table, uint32_t hash, uint32_t index)
{
    uint64_t at = hash & table->mask;
    /* relaxed: only writers change slots, and this thread holds the lock. */
    while (atomic_load_explicit(&table->slots[at], memory_order_relaxed) != 0)
        at = (at + 1) & table->mask;
    /* Takes effect here. release: a thread that finds the number sees the entry (I2). */
    atomic_store_explicit(&table->slots[at], (uint64_t)hash << 32 | index, memory_order_release);
}

/* Makes the current table twice as large. The caller holds the lock. */
static es_err atom_grow(struct table *old)
{
    uint64_t slots = 2 * (old->mask + 1);
    struct table *table = esi_alloc(sizeof *table);
    if (table == NULL)
        return ES_ENOMEM;
    table->slots = esi_alloc_zeroed(slots, sizeof *table->slots);
    if (table->slots == NULL) {
        esi_free(table);
        return ES_ENOMEM;
    }
    table->mask = slots - 1;
    table->older = old;
    for (uint64_t i = 0; i <= old->mask; i++) {
        /* relaxed: written under the lock, which this thread holds. */
        uint64_t slot = atomic_load_explicit(&old->slots[i], memory_order_relaxed);
        if (slot != 0)
            put_slot(table, (uint32_t)(slot >> 32), (uint32_t)slot);
    }
    /* release: a thread that loads the pointer sees the slots. */
    atomic_store_explicit(&current_table, table, memory_order_release);
    return ES_OK;
}

/* Stores the text where entry_of(index) finds it. The caller holds the lock. */
static es_err add_entry(uint32_t index, const char *text, size_t length)
{
    size_t bytes = (sizeof(struct entry) + length + 1 + 7) & ~(size_t)7;
    /* relaxed: written under the lock only. */
    _Atomic(struct entry *) *segment = atomic_load_explicit(&segments[index / SEGMENT], memory_order_relaxed);
    struct entry *entry;
    if (segment == NULL) {
        segment = esi_alloc_zeroed(SEGMENT, sizeof *segment);
        if (segment == NULL)
            return ES_ENOMEM;
        /* release: a thread that loads the pointer sees the zeros. */
        atomic_store_explicit(&segments[index / SEGMENT], segment, memory_order_release);
    }
    if (bytes > chunk_left) {
        char *fresh = esi_alloc(CHUNK_BYTES);
        if (fresh == NULL)
            return ES_ENOMEM;
        chunk = fresh;
        chunk_left = CHUNK_BYTES;
    }
    entry = (struct entry *)(void *)chunk;
    chunk += bytes;
    chunk_left -= bytes;
    entry->length = (uint16_t)length;
    memcpy(entry->text, text, length);
    entry->text[length] = '\0';
    /* release: a thread that loads the pointer sees the text. */
    atomic_store_explicit(&segment[index % SEGMENT], entry, memory_order_release);
    return ES_OK;
}

/* The caller holds the lock. */
static es_err atom_add(const char *text, size_t length, uint32_t hash, es_atom *out)
{
    /* relaxed, all three: written under the lock only. */
    struct table *table = atomic_load_explicit(&current_table, memory_order_relaxed);
    uint32_t index = atomic_load_explicit(&atom_count, memory_order_relaxed);
    es_err err;
    if (index >= atomic_load_explicit(&atom_limit, memory_order_relaxed))
        return ES_ELIMIT;
    if (index + index / 2 >= table->mask) {
        err = atom_grow(table);
        if (err != ES_OK)
            return err;
        table = atomic_load_explicit(&current_table, memory_order_relaxed);
    }
    err = add_entry(index, text, length);
    if (err != ES_OK)
        return err;
    /* relaxed: a count for statistics. A thread that needs the atom gets it from a slot. */
    atomic_store_explicit(&atom_count, index + 1, memory_order_relaxed);
    put_slot(table, hash, index);
    if (esi_atom_made_hook)
        esi_atom_made_hook();
    *out = esi_atom_of_index(index);
    return ES_OK;
}

static void put_predefined(void)
{
    /* acquire: pairs with the release below. */
    if (atomic_load_explicit(&predefined_are_in, memory_order_acquire))
        return;
    uint32_t before = esi_uninterrupted_lock(&lock);
    if (!atomic_load_explicit(&predefined_are_in, memory_order_relaxed)) {
        memcpy(&hash_seed, (const void *)(uintptr_t)getauxval(AT_RANDOM), sizeof hash_seed);
        for (uint32_t i = 0; i < ESI_AM_COUNT; i++)
            put_slot(&first_table, hash_text(predefined_names[i].text, predefined_names[i].length), i);
        atomic_store_explicit(&predefined_are_in, true, memory_order_release);
    }
    esi_uninterrupted_unlock(&lock, before);
}

/* The numbers of atoms that were found last, by their first and last bytes. relaxed, everywhere: any number may
 * be here, since its text is compared before it is used. An atom whose entry is not visible yet has no text. */
static _Atomic uint32_t recent[256];

/* `length` is not 0. */
static _Atomic uint32_t *recent_place(const char *text, size_t length)
{
    const size_t few = length < sizeof(uint64_t) ? length : sizeof(uint64_t);
    uint64_t key = esi_short_word(text, few) + 31 * esi_short_word(text + length - few, few) + length;
    return &recent[(key * 0x9e3779b97f4a7c15u) >> 56];
}

static bool find_hashed(const char *text, size_t length, es_atom *out)
{
    put_predefined();
    return atom_find(text, length, hash_text(text, length), out);
}

es_err es_atom_find(const char *text, size_t length, es_atom *out)
{
    if (length == 0)
        return find_hashed(text, length, out) ? ES_OK : ES_ENOTFOUND;
    _Atomic uint32_t *place = recent_place(text, length);
    uint32_t index = atomic_load_explicit(place, memory_order_relaxed);
    if (has_text(index, text, length)) {
        *out = esi_atom_of_index(index);
        return ES_OK;
    }
    if (!find_hashed(text, length, out))
        return ES_ENOTFOUND;
    atomic_store_explicit(place, esi_atom_index(*out), memory_order_relaxed);
    return ES_OK;
}

es_err es_atom_make(const char *text, size_t length, es_atom *out)
{
    size_t characters;
    es_err err = ES_OK;
    put_predefined();
    uint32_t hash = hash_text(text, length);
    if (atom_find(text, length, hash, out))
        return ES_OK;
    if (!esi_utf8_count(text, length, &characters))
        return ES_EINVAL;
    if (characters > ESI_ATOM_CHARACTERS_MAX)
        return ES_ELIMIT;
    uint32_t before = esi_uninterrupted_lock(&lock);
    if (!atom_find(text, length, hash, out))
        err = atom_add(text, length, hash, out);
    esi_uninterrupted_unlock(&lock, before);
    return err;
}

void esi_atom_set_limit(uint32_t limit)
{
    if (limit > ESI_ATOM_LIMIT_MAX)
        limit = ESI_ATOM_LIMIT_MAX;
    uint32_t before = esi_uninterrupted_lock(&lock);
    atomic_store_explicit(&atom_limit, limit, memory_order_relaxed);
    esi_uninterrupted_unlock(&lock, before);
}

uint32_t esi_atom_limit(void)
{
    return atomic_load_explicit(&atom_limit, memory_order_relaxed);
}

uint32_t esi_atom_count(void)
{
    return atomic_load_explicit(&atom_count, memory_order_relaxed);
}

void esi_atoms_declare(es_atom *const *atoms, const char *const *names, size_t count, bool trim)
{
    for (size_t i = 0; i < count; i++) {
        size_t length = strlen(names[i]);
        es_err err;
        if (trim && length > 1 && names[i][length - 1] == '_')
            length--;
        err = es_atom_make(names[i], length, atoms[i]);
        if (err != ES_OK) {
            esi_last_printf("engset: cannot make the atom '%s': %s\n", names[i],
                            err == ES_ELIMIT ? "the table is full" : "no memory, or no UTF-8");
            esi_abort_node();
        }
    }
}
