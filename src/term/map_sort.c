/* map_sort.c - sorts the pairs of a map by a merge sort, which has no bad case that a peer could choose.
 *
 * Comparing two terms is slow, mostly because they lie anywhere in memory. So the sort compares abbreviated
 * keys, as PostgreSQL does: numbers whose order is that of the keys wherever they differ. It reads the keys
 * themselves only if their abbreviations are equal. */
#include "term/map_sort.h"

#include "base/alloc.h"
#include "term/atom.h"
#include "term/compare.h"

/* A map of this size needs no memory from the heap. */
enum { PAIRS_FEW = 16 };

/* A pair of the map. After the sort, the spare entries hold the pairs themselves. */
union entry {
    struct {
        uint64_t abbreviation;
        size_t index;
    };
    struct {
        uint64_t key, value;
    };
};

struct sort {
    uint64_t *keys, *values;
    size_t count;
    bool has_failed; /* a comparison had no memory */
};

static int sort_compare_keys(struct sort *sort, size_t a, size_t b)
{
    return esi_compare_try((es_term){sort->keys[a]}, (es_term){sort->keys[b]}, true, &sort->has_failed);
}

/* ---- abbreviations ---- */

/* Gets the bytes that decide the order of an atom among atoms, or of a binary among binaries. */
static inline bool key_get_text(uint64_t key, es_bin *out)
{
    if (esi_tag(key) != ESI_TAG_ATOM)
        return es_get_bin((es_term){key}, out);
    const struct esi_atom_text atom = esi_atom_read((es_atom){key});
    *out = es_bytes(atom.text, atom.length);
    return true;
}

/* Finds how many first bytes all keys have in common. False: they are neither all atoms nor all binaries. */
static bool sort_find_prefix(const struct sort *sort, size_t *out)
{
    es_bin prefix, text;
    if (!key_get_text(sort->keys[0], &prefix))
        return false;
    for (size_t i = 1; i < sort->count; i++) {
        if (esi_tag(sort->keys[i]) != esi_tag(sort->keys[0]) || !key_get_text(sort->keys[i], &text))
            return false;
        const size_t limit = prefix.size < text.size ? prefix.size : text.size;
        size_t same = 0;
        while (same < limit && prefix.data[same] == text.data[same])
            same++;
        prefix.size = same;
    }
    *out = prefix.size;
    return true;
}

/* Returns the 8 bytes after the prefix as a big-endian number. Missing bytes are 0. */
static uint64_t key_abbreviate_text(uint64_t key, size_t prefix_size)
{
    es_bin text = {0};
    uint64_t abbreviation = 0;
    key_get_text(key, &text);
    for (size_t i = 0; i < sizeof abbreviation && prefix_size + i < text.size; i++)
        abbreviation |= (uint64_t)text.data[prefix_size + i] << (56 - 8 * i);
    return abbreviation;
}

static bool sort_has_only_small_integers(const struct sort *sort)
{
    for (size_t i = 0; i < sort->count; i++)
        if (esi_tag(sort->keys[i]) != ESI_TAG_INT)
            return false;
    return true;
}

/* Keys of different or other kinds all get the abbreviation 0. */
static void sort_fill(const struct sort *sort, union entry *entries)
{
    size_t prefix_size = 0;
    const bool has_texts = sort_find_prefix(sort, &prefix_size);
    const bool has_integers = sort_has_only_small_integers(sort);
    for (size_t i = 0; i < sort->count; i++) {
        entries[i] = (union entry){.abbreviation = 0, .index = i};
        if (has_texts)
            entries[i].abbreviation = key_abbreviate_text(sort->keys[i], prefix_size);
        else if (has_integers)
            entries[i].abbreviation = (uint64_t)(esi_small(sort->keys[i]) - ESI_SMALL_MIN);
    }
}

/* ---- sorting ---- */

static inline bool sort_is_before(struct sort *sort, const union entry *a, const union entry *b)
{
    if (__builtin_expect(a->abbreviation == b->abbreviation, 0))
        return sort_compare_keys(sort, a->index, b->index) < 0;
    return a->abbreviation < b->abbreviation;
}

/* Merges the runs from `left` to `middle` and from there to `end`. Equal keys keep their order. */
static void sort_merge(struct sort *sort, const union entry *left, const union entry *middle,
                       const union entry *end, union entry *to)
{
    const union entry *right = middle;
    while (left < middle && right < end) {
        /* A branch would be mispredicted half of the time. */
        const bool takes_right = sort_is_before(sort, right, left);
        *to++ = *(takes_right ? right : left);
        right += takes_right;
        left += !takes_right;
    }
    while (left < middle)
        *to++ = *left++;
    while (right < end)
        *to++ = *right++;
}

/* Merges each two neighbouring runs of `length` entries. */
static void sort_pass(struct sort *sort, const union entry *from, union entry *to, size_t length)
{
    for (size_t left = 0; left < sort->count; left += 2 * length) {
        const size_t middle = left + length < sort->count ? left + length : sort->count;
        const size_t end = middle + length < sort->count ? middle + length : sort->count;
        sort_merge(sort, from + left, from + middle, from + end, to + left);
    }
}

/* Copies the pairs in the order of `sorted`, but of equal keys only the last. Returns their number. */
static size_t sort_gather(struct sort *sort, const union entry *sorted, union entry *pairs)
{
    size_t kept = 0;
    for (size_t i = 0; i < sort->count; i++) {
        if (i + 1 < sort->count && !sort_is_before(sort, &sorted[i], &sorted[i + 1]))
            continue;
        const size_t index = sorted[i].index;
        pairs[kept++] = (union entry){.key = sort->keys[index], .value = sort->values[index]};
    }
    return kept;
}

/* `entries` has space for two entries per pair. */
static es_err sort_run(struct sort *sort, union entry *entries)
{
    union entry *spare = entries + sort->count;
    sort_fill(sort, entries);
    for (size_t length = 1; length < sort->count; length *= 2) {
        union entry *merged = spare;
        sort_pass(sort, entries, merged, length);
        spare = entries;
        entries = merged;
    }
    const size_t kept = sort_gather(sort, entries, spare);
    if (sort->has_failed)
        return ES_ENOMEM;
    sort->keys[-1] = ESI_HEADER(ESI_MAP, kept);
    for (size_t i = 0; i < kept; i++) {
        sort->keys[i] = spare[i].key;
        sort->keys[kept + i] = spare[i].value;
    }
    return kept == sort->count ? ES_OK : ES_EINVAL;
}

static bool sort_is_needed(struct sort *sort)
{
    for (size_t i = 1; i < sort->count; i++)
        if (sort_compare_keys(sort, i - 1, i) >= 0)
            return true;
    return false;
}

es_err esi_map_finish(es_term map)
{
    uint64_t *box = (uint64_t *)(uintptr_t)map.w;
    const size_t count = esi_header_count(box[0]);
    struct sort sort = {.keys = box + 1, .values = box + 1 + count, .count = count};
    if (!sort_is_needed(&sort))
        return sort.has_failed ? ES_ENOMEM : ES_OK;
    union entry few[2 * PAIRS_FEW];
    if (count <= PAIRS_FEW)
        return sort_run(&sort, few);
    union entry *many = esi_alloc(2 * count * sizeof *many);
    if (!many)
        return ES_ENOMEM;
    const es_err error = sort_run(&sort, many);
    esi_free(many);
    return error;
}
