/* reassemble.c - puts together the messages that another node sends in fragments. */
#include "cluster/conn/reassemble.h"

#include <engset/match.h>
#include <engset/memory.h>
#include <engset/process.h>
#include <string.h>
#include "base/assert.h"
#include "base/list.h"
#include "cluster/conn/control.h"
#include "term/copy.h"

/* The limit on the bytes of incomplete messages, for each connection. */
#define PARTS_MAX (UINT64_C(1) << 30)

struct part {
    struct esi_map_node node;
    es_term control;
    uint64_t left;
    struct esi_shared *payload; /* NULL: none yet */
    size_t used;
    size_t overhead_bytes; /* of this struct and of `control` */
    uint32_t atom_count;
    es_atom atoms[]; /* of the first fragment */
};

static struct part *part_of(struct esi_map_node *node)
{
    return node ? ESI_CONTAINER_OF(node, struct part, node) : NULL;
}

static struct part *part_new(struct esi_reassembly *parts, uint64_t sequence, uint64_t left, es_term control,
                             const struct esi_atom_list *list)
{
    uint32_t count = list ? list->count : 0;
    size_t size = sizeof(struct part) + count * sizeof(es_atom), words = 0;
    struct part *part = es_alloc(size);
    (void)!esi_term_measure(control, &words); /* without memory es_keep() ends the process */
    part->control = es_keep(control);
    part->overhead_bytes = size + words * sizeof(uint64_t);
    part->left = left;
    part->atom_count = count;
    if (count > 0)
        memcpy(part->atoms, list->atoms, count * sizeof *part->atoms);
    const bool is_new = esi_map_insert(&parts->by_sequence, &part->node, (struct esi_key){sequence, 0});
    esi_assert(is_new);
    return part;
}

static size_t part_capacity(const struct part *part)
{
    return part->payload ? esi_shared_size(part->payload) : 0;
}

static void part_grow(struct part *part, size_t capacity)
{
    struct esi_shared *larger = esi_shared_new(capacity);
    if (!larger)
        es_exit(es_am_system_limit);
    if (part->used > 0)
        memcpy(esi_shared_bytes(larger), esi_shared_bytes(part->payload), part->used);
    if (part->payload)
        esi_shared_unref(part->payload);
    part->payload = larger;
}

/* Returns the initial capacity for a message. The size that the peer announces is trusted only if it is
 * small. Otherwise the buffer grows as fragments arrive. */
static size_t first_capacity(const struct esi_reassembly *parts, uint64_t left, size_t size)
{
    enum {
        TRUSTED = (1 << 20) + ESI_FRAGMENT_BYTES, /* a binary of 1 MiB, with its enclosing term */
        TRUSTED_IN_ALL = 64 << 20
    };
    bool is_trusted = size > 0 && left <= TRUSTED / size && parts->bytes < TRUSTED_IN_ALL;
    return is_trusted ? (size_t)left * size : size;
}

/* Returns the destination of the next `size` bytes. */
static uint8_t *part_reserve(const struct esi_reassembly *parts, struct part *part, size_t size)
{
    size_t needed = part->used + size, capacity = part_capacity(part);
    if (!part->payload)
        part_grow(part, first_capacity(parts, part->left, size));
    else if (needed > capacity)
        part_grow(part, needed > 2 * capacity ? needed : 2 * capacity);
    esi_assert(needed <= part_capacity(part));
    return esi_shared_bytes(part->payload) + part->used;
}

static void part_append(const struct esi_reassembly *parts, struct part *part, const uint8_t *bytes,
                        size_t size)
{
    uint8_t *destination = part_reserve(parts, part, size);
    if (size > 0 && destination != bytes)
        memcpy(destination, bytes, size);
    part->used += size;
}

/* Releases the payloads when the process ends. They are shared buffers, not memory of the process. */
static void parts_release(void *parts)
{
    struct esi_map *map = &((struct esi_reassembly *)parts)->by_sequence;
    while (map->root) {
        struct part *part = part_of(esi_map_first(map));
        esi_map_remove(map, &part->node);
        if (part->payload)
            esi_shared_unref(part->payload);
    }
}

struct esi_reassembly *esi_reassembly_new(void)
{
    struct esi_reassembly *parts = es_alloc(sizeof *parts);
    if (es_own(parts, parts_release) != ES_OK)
        es_exit(es_am_system_limit);
    return parts;
}

uint8_t *esi_reassembly_reserve(struct esi_reassembly *parts, uint64_t sequence, uint64_t left, size_t size)
{
    struct part *part = part_of(esi_map_find(&parts->by_sequence, (struct esi_key){sequence, 0}));
    if (!part || left == 0 || left != part->left - 1 || parts->bytes + size > PARTS_MAX)
        return NULL;
    return part_reserve(parts, part, size);
}

const char *esi_reassembly_add(struct esi_reassembly *parts, uint64_t sequence, uint64_t left,
                               es_term control, const uint8_t *bytes, size_t size, struct esi_atom_list *list,
                               struct esi_reassembled *whole)
{
    struct part *part = part_of(esi_map_find(&parts->by_sequence, (struct esi_key){sequence, 0}));
    bool is_first = !es_is_none(control);
    whole->control = es_none();
    if (is_first == !!part || left == 0 || (part && left != part->left - 1))
        return "the fragments of a message are out of order";
    if (parts->bytes + size > PARTS_MAX)
        return "more than 1 GiB of messages are unfinished";
    if (!part) {
        part = part_new(parts, sequence, left, control, list);
        parts->bytes += part->overhead_bytes;
    }
    part->left = left;
    part_append(parts, part, bytes, size);
    parts->bytes += size;
    if (is_first) { /* what is reserved for the rest counts, too */
        size_t spare = part_capacity(part) - part->used;
        part->overhead_bytes += spare;
        parts->bytes += spare;
    }
    if (left > 1)
        return NULL;
    esi_shared_cut(part->payload, part->used);
    esi_shared_seal(part->payload);
    *whole = (struct esi_reassembled){part->control, part->payload};
    esi_assert(parts->bytes >= part->used + part->overhead_bytes);
    parts->bytes -= part->used + part->overhead_bytes;
    if (list && part->atom_count > 0)
        memcpy(list->atoms, part->atoms, part->atom_count * sizeof *part->atoms);
    if (list)
        list->count = part->atom_count;
    esi_map_remove(&parts->by_sequence, &part->node);
    es_free(part);
    return NULL;
}
