/* graph.c - hashes a type, and finds the pointers that keep a state from moving. */
#include "cli/types/graph.h"

#include <endian.h>
#include <err.h>
#include <search.h>
#include <stdlib.h>
#include "base/fnv.h"

static int address_compare(const void *a, const void *b)
{
    return (uintptr_t)a < (uintptr_t)b ? -1 : a != b;
}

static bool set_has(void *set, Dwarf_Die type)
{
    return tfind(type.addr, &set, address_compare);
}

/* False: the set had it. */
static bool set_add(void **set, Dwarf_Die type)
{
    const bool is_new = !set_has(*set, type);
    if (!tsearch(type.addr, set, address_compare))
        errx(1, "there is no memory");
    return is_new;
}

/* ---- the hash ---- */

struct hasher {
    uint64_t hash; /* FNV-1a */
    void *seen;
};

static void hasher_add(struct hasher *h, uint64_t word)
{
    const uint64_t bytes = htole64(word);
    h->hash = esi_fnv_add(h->hash, &bytes, sizeof bytes);
}

static void hasher_add_type(struct hasher *h, Dwarf_Die type)
{
    const int tag = esi_type_tag(type);
    const bool has_members =
        tag == DW_TAG_structure_type || tag == DW_TAG_union_type || tag == DW_TAG_enumeration_type;
    hasher_add(h, (uint64_t)tag);
    hasher_add(h, esi_type_bytes(type));
    hasher_add(h, tag == DW_TAG_base_type ? esi_die_number(type, DW_AT_encoding) : 0);
    /* A node may have hashes from an earlier program, so ordinary types add nothing here. */
    if (esi_type_is_big_endian(type))
        hasher_add(h, DW_AT_endianity);
    if (esi_type_is_other_float(type))
        hasher_add(h, DW_ATE_float);
    const struct esi_alignment target =
        tag == DW_TAG_pointer_type ? esi_type_target_alignment(type) : (struct esi_alignment){0};
    if (target.declared > target.natural)
        hasher_add(h, target.declared);
    if (!tag || (has_members && !set_add(&h->seen, type)))
        return;
    const struct esi_entries entries = has_members ? esi_type_members(type) : esi_type_operands(type);
    ESI_ENTRIES_EACH(entry, entries) {
        for (const char *c = entry->name; *c; c++)
            hasher_add(h, (unsigned char)*c);
        hasher_add(h, entry->position);
        hasher_add(h, entry->bits);
        if (tag != DW_TAG_array_type) /* each compiler has its own type of an index */
            hasher_add_type(h, entry->type);
    }
    free(entries.all);
    if (!has_members)
        hasher_add_type(h, esi_type_of(type));
}

uint64_t esi_type_hash(Dwarf_Die type)
{
    struct hasher h = {ESI_FNV_OF_NOTHING, NULL};
    hasher_add_type(&h, type);
    return h.hash;
}

/* ---- back links ---- */

struct links {
    void *embedded; /* the structs that lie in the state */
    void *targets;  /* those that the state points to */
    void *seen;
};

static Dwarf_Die type_element(Dwarf_Die type)
{
    while (esi_type_tag(type) == DW_TAG_array_type)
        type = esi_type_of(type);
    return type;
}

/* A mutex of libc has the links of a list, which only a robust one uses. */
static bool type_is_public_struct(Dwarf_Die type)
{
    return esi_type_tag(type) == DW_TAG_structure_type && *esi_type_name(type) != '_';
}

static void links_collect(struct links *links, Dwarf_Die type)
{
    type = type_element(type);
    if (esi_type_tag(type) == DW_TAG_pointer_type && type_is_public_struct(esi_type_of(type)))
        (void)set_add(&links->targets, esi_type_of(type));
    if (!type_is_public_struct(type) || !set_add(&links->embedded, type))
        return;
    const struct esi_entries members = esi_type_members(type);
    ESI_ENTRIES_EACH(member, members)
        links_collect(links, member->type);
    free(members.all);
}

/* `outside`: a struct behind a pointer, which has this type as a member, or is it. NULL: the type is in the state. */
static const char *links_find(struct links *links, Dwarf_Die type, const char *name, const void *outside)
{
    const char *found = NULL;
    type = type_element(type);
    if (esi_type_tag(type) == DW_TAG_pointer_type) {
        const Dwarf_Die target = esi_type_of(type);
        const Dwarf_Die next =
            esi_type_tag(target) == DW_TAG_pointer_type ? esi_type_of(target) : (Dwarf_Die){0};
        if (outside &&
            (set_has(links->embedded, target) || (next.addr == outside && set_has(links->targets, next))))
            return name;
        return target.addr && set_add(&links->seen, target)
                   ? links_find(links, target, name, next.addr ? NULL : target.addr)
                   : NULL;
    }
    const struct esi_entries members =
        type_is_public_struct(type) ? esi_type_members(type) : (struct esi_entries){0};
    for (size_t i = 0; !found && i < members.count; i++)
        found = links_find(links, members.all[i].type, members.all[i].name, outside);
    free(members.all);
    return found;
}

const char *esi_type_back_link(Dwarf_Die state)
{
    struct links links = {0};
    links_collect(&links, state);
    return links_find(&links, state, "", NULL);
}
