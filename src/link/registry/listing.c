/* listing.c - lists the members of a group, the keys of a process, and the keys of a registry.
 *
 * A listing collects copies in steps, because the size of the list is known only at the end. It then copies
 * them into one block, in steps too. The calling process owns the listing, so it may be killed between any
 * two steps. */
#include <engset/registry.h>
#include "base/alloc.h"
#include "link/known.h"
#include "link/registry/store.h"
#include "link/step.h"
#include "proc/process/memory.h"
#include "proc/process/own.h"
#include "term/builder.h"
#include "term/copy.h"
#include "term/tag.h"

enum { STEP_WORDS = 4096, CELL_WORDS = 2 }; /* large elements end a step early */

struct listing;

/* What is listed. */
struct listing_source {
    /* Adds the elements of one step, and takes the locks for that. ES_EBUSY: there may be more. */
    es_err (*step)(struct listing *listing);
    es_atom registry;
    uint64_t process;
    struct esi_key group; /* the id of its key */
    uint64_t last;        /* a serial; what is newer is left out, so that the listing ends */
};

/* The oldest key of a partition that is still to be visited. */
struct listing_head {
    uint64_t serial;
    struct esi_registry_partition *partition;
};

struct listing {
    struct listing_source source;
    uint64_t cursor;
    int step_visits;   /* how many more entries this step may visit */
    size_t step_words; /* it also ends when `words` reaches this */
    /* For the keys of a registry: one for each partition that has further keys. A binary heap, oldest first. */
    struct listing_head *heads;
    size_t head_count;
    struct esi_builder elements;
    size_t words;              /* of the whole list */
    struct esi_message *block; /* the list while it is written, or NULL */
};

static void listing_free(struct listing *listing)
{
    if (listing->block) {
        esi_offheap_release_until(&listing->block->offheap, NULL);
        esi_message_free(listing->block);
    }
    esi_builder_fini(&listing->elements);
    esi_free(listing->heads);
    esi_free(listing);
}

/* Destructor: the process ends between two steps. */
static void listing_abandoned(void *listing)
{
    esi_enter();
    listing_free(listing);
    esi_leave();
}

/* ---- collecting ---- */

static es_err listing_add(struct listing *listing, es_term element)
{
    size_t words;
    const es_err error = esi_term_measure(element, &words);
    if (error != ES_OK)
        return error;
    listing->words += CELL_WORDS + words;
    return esi_builder_copy(&listing->elements, element);
}

static bool listing_step_is_over(const struct listing *listing)
{
    return listing->step_visits == 0 || listing->words >= listing->step_words;
}

/* A step through the nodes of `map` whose keys begin with `a`. `visit` adds the element that a node stands for,
 * if there is one. With the lock of the map. */
static es_err listing_step_through(struct listing *listing, const struct esi_map *map, uint64_t a,
                                   es_err (*visit)(struct listing *, struct esi_map_node *))
{
    for (; !listing_step_is_over(listing); listing->step_visits--) {
        struct esi_map_node *node = esi_registries_next(map, a, &listing->cursor);
        if (!node || listing->cursor > listing->source.last)
            return ES_OK;
        const es_err error = visit(listing, node);
        if (error != ES_OK)
            return error;
    }
    return ES_EBUSY;
}

static es_err listing_collect(struct listing *listing, struct esi_process *self)
{
    if (!esi_builder_open(&listing->elements, ESI_IN_LIST))
        return ES_ENOMEM;
    for (;;) {
        listing->step_visits = ESI_STEP_ENTRIES;
        listing->step_words = listing->words + STEP_WORDS;
        const es_err error = listing->source.step(listing);
        if (error != ES_EBUSY)
            return error;
        esi_step_done(self);
    }
}

/* ---- the list ---- */

/* Each element stands behind its cell. The first cell begins the block, where es_drop() expects it. */
static es_err listing_write(struct listing *listing, struct esi_process *self)
{
    struct esi_message *block = listing->block;
    uint64_t *tail = &block->term.w;
    size_t used = 0, used_before_step = 0;
    for (size_t i = 0; i < listing->elements.value_count; i++) {
        size_t words;
        const es_term element = listing->elements.values[i];
        if (esi_term_measure(element, &words) != ES_OK)
            return ES_ENOMEM;
        uint64_t *cell = block->words + used;
        const es_term copy = esi_term_copy(element, cell + CELL_WORDS, &block->offheap);
        esi_assert(!es_is_none(copy)); /* the builder's long binaries are shared already */
        cell[0] = copy.w;
        *tail = esi_word_of_cons(cell);
        tail = &cell[1];
        used += CELL_WORDS + words;
        if ((i + 1) % ESI_STEP_ENTRIES == 0 || used - used_before_step >= STEP_WORDS) {
            esi_step_done(self);
            used_before_step = used;
        }
    }
    *tail = es_nil().w;
    esi_assert(used == listing->words);
    return ES_OK;
}

/* As esi_keep_begin() of the list. A thread outside the runtime holds up no scheduler, and needs no steps. */
static es_err listing_keep(struct listing *listing, struct esi_process *self, es_term *out)
{
    if (!self || listing->words == 0) {
        if (!esi_builder_close(&listing->elements, NULL))
            return ES_ENOMEM;
        return esi_keep_begin(self, listing->elements.values[0], out);
    }
    struct esi_message *block = esi_message_new(listing->words * sizeof(uint64_t));
    if (!block)
        return ES_ENOMEM;
    listing->block = block;
    const es_err error = listing_write(listing, self);
    if (error != ES_OK)
        return error;
    listing->block = NULL;
    if (block->offheap)
        esi_message_count_binaries(block);
    block->tag = esi_term_tag(block->term);
    esi_memory_hang(self, block);
    *out = block->term;
    return ES_OK;
}

static es_err listing_run(struct esi_process *self, const struct listing_source *source, es_term *out)
{
    struct listing *listing = esi_alloc_zeroed(1, sizeof *listing);
    if (!listing)
        return ES_ENOMEM;
    listing->source = *source;
    es_err error = self ? esi_own(self, listing, listing_abandoned) : ES_OK;
    if (error == ES_OK)
        error = listing_collect(listing, self);
    if (error == ES_OK)
        error = listing_keep(listing, self, out);
    if (self)
        esi_disown(self, listing, listing_abandoned);
    listing_free(listing);
    if (error == ES_OK)
        esi_keep_finish(self, *out);
    return error;
}

/* ---- the members of a group ---- */

static es_err listing_visit_member(struct listing *listing, struct esi_map_node *node)
{
    const struct esi_registry_entry *entry = ESI_CONTAINER_OF(node, struct esi_registry_entry, by_key);
    const uint64_t id = esi_registry_entry_process(entry);
    esi_assert(entry->value);
    if (!esi_known_is_alive(id))
        return ES_OK;
    return listing_add(listing, es_lend(ES_TUPLE(esi_from_local_pid(id), entry->value->term)));
}

static es_err listing_step_members(struct listing *listing)
{
    const struct esi_registry_key *key = esi_registries_lock_id(listing->source.group);
    const es_err error = key ? listing_step_through(listing, &key->entries, 0, listing_visit_member) : ES_OK;
    esi_registries_unlock(listing->source.group.a);
    return error;
}

es_err esi_registry_members(es_atom registry, es_term key, es_term *out)
{
    struct esi_registry_lookup lookup;
    const es_term group = ESI_REGISTRY_GROUP(registry, key);
    struct esi_process *self = esi_enter();
    es_err error = esi_registries_lock_key(group, &lookup);
    if (error == ES_OK) {
        struct listing_source source = {.step = listing_step_members, .group = {lookup.hash, 0}};
        if (lookup.key) {
            source.group = lookup.key->by_hash.node.key;
            source.last = lookup.key->last_serial;
        }
        esi_registries_unlock(lookup.hash);
        error = listing_run(self, &source, out);
    }
    return esi_registry_return(self, "registry_members", error);
}

/* ---- the keys of a process ---- */

static es_err listing_add_key_of(struct listing *listing, const struct esi_registry_entry *entry)
{
    const es_term term = entry->key->copy->term;
    if (entry->state == ESI_REGISTRY_RESERVED || !es_is(es_tuple_get(term, 1), listing->source.registry))
        return ES_OK;
    return listing_add(listing, es_tuple_get(term, 2));
}

static es_err listing_visit_entry(struct listing *listing, struct esi_map_node *node)
{
    const struct esi_registry_entry *entry = ESI_CONTAINER_OF(node, struct esi_registry_entry, by_process);
    return esi_known_is_alive(esi_registry_entry_process(entry)) ? listing_add_key_of(listing, entry) : ES_OK;
}

static es_err listing_step_entries(struct listing *listing)
{
    const uint64_t id = listing->source.process;
    struct esi_registry_index *index = esi_registry_index_lock(id);
    const es_err error = listing_step_through(listing, &index->by_process, id, listing_visit_entry);
    esi_registry_index_unlock(index);
    return error;
}

es_err es_registry_keys(es_atom registry, es_pid pid, es_term *out)
{
    const struct listing_source source = {.step = listing_step_entries,
                                          .registry = registry,
                                          .process = pid.node ? 0 : pid.id,
                                          .last = atomic_load(&esi_registries.serial)};
    struct esi_process *self = esi_enter();
    const es_err error = listing_run(self, &source, out);
    return esi_registry_return(self, "registry_keys", error);
}

/* ---- the keys of a registry: a merge of its partitions, the oldest key first ---- */

/* Restores the heap below `at`. */
static void listing_sift_down(struct listing *listing, size_t at)
{
    struct listing_head *heads = listing->heads;
    const struct listing_head moved = heads[at];
    for (size_t child; (child = 2 * at + 1) < listing->head_count; at = child) {
        if (child + 1 < listing->head_count)
            child += heads[child + 1].serial < heads[child].serial;
        if (moved.serial < heads[child].serial)
            break;
        heads[at] = heads[child];
    }
    heads[at] = moved;
}

/* Moves `head` to the next key of its partition. False: there is none. With the lock. */
static bool listing_advance(const struct listing *listing, struct listing_head *head)
{
    return esi_registries_next(&head->partition->by_registry, listing->source.registry.w, &head->serial) &&
           head->serial <= listing->source.last;
}

static es_err listing_find_heads(struct listing *listing, const struct esi_registry *registry)
{
    uint16_t used[ESI_PARTITIONS];
    size_t count = 0;
    for (unsigned first = 0; first < ESI_PARTITIONS; first += 64)
        for (uint64_t bits = atomic_load(&registry->partitions[first / 64]); bits; bits &= bits - 1)
            used[count++] = (uint16_t)(first + (unsigned)__builtin_ctzll(bits));
    listing->heads = esi_alloc(count * sizeof *listing->heads);
    if (!listing->heads)
        return ES_ENOMEM;
    for (size_t i = 0; i < count; i++) {
        struct listing_head head = {.partition = &esi_registries.partitions[used[i]]};
        pthread_mutex_lock(&head.partition->lock);
        if (listing_advance(listing, &head))
            listing->heads[listing->head_count++] = head;
        pthread_mutex_unlock(&head.partition->lock);
    }
    for (size_t at = listing->head_count / 2; at-- > 0;)
        listing_sift_down(listing, at);
    return ES_OK;
}

static es_err listing_visit_oldest(struct listing *listing)
{
    struct listing_head *head = &listing->heads[0];
    es_err error = ES_OK;
    pthread_mutex_lock(&head->partition->lock);
    struct esi_map_node *node = esi_map_find(&head->partition->by_registry,
                                             (struct esi_key){listing->source.registry.w, head->serial});
    if (node) { /* I4: a key that is gone is no visit, since the hash has decided whether it became a head */
        const struct esi_registry_entry *entry =
            esi_registry_entry_first(ESI_CONTAINER_OF(node, struct esi_registry_key, by_registry));
        error = entry ? listing_add_key_of(listing, entry) : ES_OK;
        listing->step_visits--;
    }
    const bool has_more = listing_advance(listing, head);
    pthread_mutex_unlock(&head->partition->lock);
    if (!has_more)
        *head = listing->heads[--listing->head_count];
    listing_sift_down(listing, 0);
    return error;
}

static es_err listing_step_keys(struct listing *listing)
{
    es_err error = ES_OK;
    if (!listing->heads) {
        const struct esi_registry *registry = esi_registries_find(listing->source.registry.w);
        if (!registry || atomic_load(&registry->key_count) == 0)
            return ES_OK;
        error = listing_find_heads(listing, registry);
    }
    while (error == ES_OK && !listing_step_is_over(listing)) {
        if (listing->head_count == 0)
            return ES_OK;
        error = listing_visit_oldest(listing);
    }
    return error == ES_OK ? ES_EBUSY : error;
}

es_err es_registry_all_keys(es_atom registry, es_term *out)
{
    const struct listing_source source = {
        .step = listing_step_keys, .registry = registry, .last = atomic_load(&esi_registries.serial)};
    struct esi_process *self = esi_enter();
    const es_err error = listing_run(self, &source, out);
    return esi_registry_return(self, "registry_all_keys", error);
}
