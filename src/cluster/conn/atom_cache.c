/* atom_cache.c - encodes and decodes the atom cache references in the header of a frame. */
#include "cluster/conn/atom_cache.h"

#include <string.h>
#include "base/assert.h"
#include "term/atom.h"

enum { IS_NEW = 8, HAS_LONG = 1 /* lengths have 2 bytes */, SLOTS_PER_SEGMENT = 256 };

static struct esi_atom_text text_of(const struct esi_atom_cache *cache, uint32_t i)
{
    return esi_atom_read(esi_atom_of_index(cache->atoms[cache->used[i].slot] - 1));
}

static bool has_long(const struct esi_atom_cache *cache)
{
    for (uint32_t i = 0; i < cache->count && cache->new_count > 0; i++)
        if (cache->used[i].is_new && text_of(cache, i).length > 255)
            return true;
    return false;
}

size_t esi_atom_list_size(const struct esi_atom_cache *cache)
{
    if (cache->count == 0)
        return 1;
    size_t length_bytes = has_long(cache) ? 2 : 1, size = 1 + cache->count / 2 + 1 + cache->count;
    for (uint32_t i = 0; i < cache->count && cache->new_count > 0; i++)
        if (cache->used[i].is_new)
            size += length_bytes + text_of(cache, i).length;
    return size;
}

static void set_flags(uint8_t *flags, uint32_t i, unsigned value)
{
    flags[i / 2] |= (uint8_t)(value << (i % 2 ? 4 : 0));
}

void esi_atom_list_write(const struct esi_atom_cache *cache, uint8_t *to)
{
    esi_check(cache->count <= ESI_ATOM_REFS);
    *to++ = (uint8_t)cache->count;
    if (cache->count == 0)
        return;
    uint8_t *flags = to;
    bool is_long = has_long(cache);
    for (uint32_t i = 0; i < cache->count / 2 + 1; i++)
        flags[i] = 0;
    to += cache->count / 2 + 1;
    set_flags(flags, cache->count, is_long ? HAS_LONG : 0);
    for (uint32_t i = 0; i < cache->count; i++) {
        unsigned slot = cache->used[i].slot;
        set_flags(flags, i, slot / SLOTS_PER_SEGMENT | (cache->used[i].is_new ? IS_NEW : 0));
        *to++ = (uint8_t)slot;
        if (!cache->used[i].is_new)
            continue;
        struct esi_atom_text text = text_of(cache, i);
        if (is_long)
            *to++ = (uint8_t)(text.length >> 8);
        *to++ = (uint8_t)text.length;
        memcpy(to, text.text, text.length);
        to += text.length;
    }
}

/* Reads the text of a new atom, and advances `*at` past it. */
static es_err read_atom(const uint8_t **at, const uint8_t *end, bool is_long, uint32_t *new_atoms,
                        es_atom *out)
{
    size_t length_bytes = is_long ? 2 : 1, length = 0;
    if ((size_t)(end - *at) < length_bytes)
        return ES_EINVAL;
    for (size_t i = 0; i < length_bytes; i++)
        length = length << 8 | *(*at)++;
    if ((size_t)(end - *at) < length)
        return ES_EINVAL;
    const char *text = (const char *)*at;
    *at += length;
    if (es_atom_find(text, length, out) == ES_OK)
        return ES_OK;
    if (*new_atoms == 0)
        return ES_ENOTFOUND;
    --*new_atoms;
    es_err error = es_atom_make(text, length, out);
    return error == ES_ELIMIT && length > 4 * 255 ? ES_EINVAL : error;
}

int64_t esi_atom_list_read(struct esi_atom_list *list, const uint8_t *bytes, size_t size, uint32_t *new_atoms)
{
    const uint8_t *at = bytes, *end = bytes + size;
    list->count = 0;
    list->has_new = false;
    if (size < 1)
        return ES_EINVAL;
    uint32_t count = *at++;
    if (count == 0)
        return 1;
    const uint8_t *flags = at;
    if ((size_t)(end - at) < count / 2 + 1)
        return ES_EINVAL;
    at += count / 2 + 1;
    bool is_long = flags[count / 2] >> (count % 2 ? 4 : 0) & HAS_LONG;
    for (uint32_t i = 0; i < count; i++) {
        unsigned flag = flags[i / 2] >> (i % 2 ? 4 : 0) & 15;
        if (at == end)
            return ES_EINVAL;
        es_atom *slot = &list->slots[(flag & 7) * SLOTS_PER_SEGMENT + *at++];
        es_err error = ES_OK;
        list->has_new |= flag & IS_NEW;
        if (flag & IS_NEW)
            error = read_atom(&at, end, is_long, new_atoms, slot);
        else if (!slot->w)
            error = ES_EINVAL;
        if (error != ES_OK)
            return error;
        list->atoms[i] = *slot;
    }
    list->count = count;
    return at - bytes;
}
