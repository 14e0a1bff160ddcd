/* message.c - blocks from the pool of the calling thread's scheduler, or of the node. */
#include <string.h>
#include "base/pool_guard.h"
#include "proc/fault/call_site.h"
#include "proc/mailbox/block.h"
#include "term/simple.h"

void *esi_block_alloc(size_t bytes)
{
    return esi_block_alloc_here(bytes);
}

void *esi_block_alloc_zeroed(size_t bytes)
{
    if (bytes > ESI_POOL_LARGEST)
        return esi_pool_alloc_large_zeroed(&esi_node.pool, bytes);
    void *block = esi_block_alloc_here(bytes);
    return block ? memset(block, 0, bytes) : NULL;
}

void esi_block_free(void *block, size_t bytes)
{
    esi_block_free_here(block, bytes);
}

void *esi_block_alloc_private(size_t bytes)
{
    struct esi_pool_cache *cache = esi_own_cache_here();
    return esi_pool_can_serve(cache, bytes) ? esi_pool_alloc_pooled(cache, bytes)
                                            : esi_block_alloc_here(bytes);
}

struct esi_message *esi_message_new(size_t payload_bytes)
{
    return esi_message_new_here(payload_bytes);
}

/* As esi_message_new_for_terms(), in a guarded build: base/pool_guard.h. `site` is that of the call; NULL: it must be
 * found. Inline, so that this search has one frame less to pass. */
static inline __attribute__((always_inline)) struct esi_message *
message_new_guarded(size_t payload_bytes, bool has_red_zones, const struct esi_call_site *site)
{
    const size_t size = sizeof(struct esi_message) + payload_bytes;
    struct esi_pool_cache *cache = esi_own_cache_here();
    if (__builtin_expect(!esi_pool_can_serve(cache, size), 0))
        return esi_message_new(payload_bytes);
    struct esi_message *message = esi_pool_alloc_pooled(cache, size);
    if (!message)
        return NULL;
    *message = (struct esi_message){.state = ESI_BLOCK_SENT, .size_bytes = size};
    if (payload_bytes == 0)
        return message;
    if (has_red_zones)
        esi_pool_add_red_zones(message, size);
    struct esi_pool_trailer *trailer = esi_pool_trailer_of(message, size);
    trailer->bytes = size;
    if (site)
        trailer->allocated = *site;
    else
        esi_call_site_find(__builtin_frame_address(0), &trailer->allocated);
    return message;
}

static __attribute__((noinline)) struct esi_message *esi_message_new_guarded(size_t payload_bytes)
{
    return message_new_guarded(payload_bytes, true, NULL);
}

struct esi_message *esi_message_new_for_terms(size_t payload_bytes)
{
    esi_check(payload_bytes % sizeof(uint64_t) == 0);
    return esi_shadow_is_on() ? esi_message_new_guarded(payload_bytes) : esi_message_new_here(payload_bytes);
}

struct esi_message *esi_message_new_private_guarded(size_t payload_bytes)
{
    esi_check(payload_bytes % sizeof(uint64_t) == 0);
    return message_new_guarded(payload_bytes, false, &(struct esi_call_site){.process = esi_current_id()});
}

struct esi_message *esi_message_new_like(const struct esi_message *model, size_t payload_bytes)
{
    if (!esi_shadow_is_on() || payload_bytes == 0 || !esi_pool_is_pooled(model))
        return esi_message_new_for_terms(payload_bytes);
    const struct esi_pool_trailer *trailer =
        esi_pool_trailer_of((void *)(uintptr_t)model, sizeof *model + payload_bytes);
    esi_check(trailer->bytes == sizeof *model + payload_bytes);
    return message_new_guarded(payload_bytes, esi_pool_has_red_zones(model), &trailer->allocated);
}

struct esi_message *esi_message_new_zeroed(size_t payload_bytes)
{
    size_t size = sizeof(struct esi_message) + payload_bytes;
    struct esi_message *message = esi_block_alloc_zeroed(size);
    if (!message)
        return NULL;
    message->state = ESI_BLOCK_SENT;
    message->size_bytes = size;
    return message;
}

/* `payload_bytes` are whole words. After tail calls, only its prefix tells a crash report to skip it. */
static __attribute__((noinline)) es_err esi_message_copy_any(size_t payload_bytes, es_term term,
                                                             struct esi_message **out)
{
    size_t words;
    es_err error = esi_term_measure(term, &words);
    if (error != ES_OK)
        return error;
    struct esi_message *message = esi_message_new_for_terms(payload_bytes + words * sizeof(uint64_t));
    if (!message)
        return ES_ENOMEM;
    message->term = esi_term_copy(term, message->words + payload_bytes / sizeof(uint64_t), &message->offheap);
    if (es_is_none(message->term)) { /* no memory for the copy of a long binary */
        esi_message_free(message);
        return ES_ENOMEM;
    }
    if (message->offheap)
        esi_message_count_binaries(message);
    message->tag = esi_term_tag(message->term);
    *out = message;
    return ES_OK;
}

static inline __attribute__((always_inline)) es_err message_copy(size_t payload_bytes, es_term term,
                                                                 struct esi_message **out, bool is_guarded)
{
    const size_t words = esi_simple_words(term);
    if (words == 0 && !esi_term_is_word(term))
        return esi_message_copy_any(payload_bytes, term, out);
    const size_t bytes = payload_bytes + words * sizeof(uint64_t);
    struct esi_message *message =
        is_guarded ? message_new_guarded(bytes, words > 0, NULL) : esi_message_new_here(bytes);
    if (!message)
        return ES_ENOMEM;
    message->tag = esi_term_tag(term);
    message->term = term;
    if (words > 0) {
        uint64_t *to = message->words + payload_bytes / sizeof(uint64_t);
        message->term.w = esi_word_of_box(to);
        esi_simple_copy(term, to);
    }
    *out = message;
    return ES_OK;
}

static __attribute__((noinline)) es_err esi_message_copy_plain(size_t payload_bytes, es_term term,
                                                               struct esi_message **out)
{
    return message_copy(payload_bytes, term, out, false);
}

static __attribute__((noinline)) es_err esi_message_copy_guarded(size_t payload_bytes, es_term term,
                                                                 struct esi_message **out)
{
    return message_copy(payload_bytes, term, out, true);
}

/* Allocates the first block of `bin`, into which the words of `term` are written. */
static inline __attribute__((always_inline)) es_err message_take_guarded(struct esi_pool_bin *bin,
                                                                         size_t size, es_term term,
                                                                         uint32_t tag,
                                                                         struct esi_message **out)
{
    struct esi_message *message = (struct esi_message *)(void *)bin->hot;
    bin->hot = bin->hot->next;
    bin->hot_count--;
    __asm__ volatile("" ::: "memory"); /* the link was read as another type */
    *message = (struct esi_message){.term = term, .size_bytes = size, .state = ESI_BLOCK_SENT, .tag = tag};
    *out = message;
    struct esi_pool_trailer *trailer = esi_pool_trailer_of(message, size);
    trailer->bytes = size;
    esi_call_site_find(__builtin_frame_address(0), &trailer->allocated);
    return ES_OK;
}

/* As esi_message_copy_flat(), for a float or a tuple of words in a guarded build. The block needs a call site. It has no
 * bytes that the program could index, and so needs no red zones. */
static __attribute__((noinline)) es_err esi_message_copy_guarded_flat(size_t payload_bytes, es_term term,
                                                                      struct esi_message **out)
{
    const uint64_t *box = esi_box(term.w);
    const size_t count = (size_t)esi_header_count(box[0]);
    const size_t size = sizeof(struct esi_message) + payload_bytes + (1 + count) * sizeof(uint64_t);
    struct esi_pool_cache *cache = esi_own_cache_here();
    if (count == 0 || !esi_pool_can_serve(cache, size))
        return esi_message_copy_guarded(payload_bytes, term, out);
    struct esi_pool_bin *bin = &cache->bins[esi_pool_class(size)];
    if (!bin->hot)
        return esi_message_copy_guarded(payload_bytes, term, out);
    /* The block is still free: the pool uses only its header. */
    uint64_t *to =
        (uint64_t *)(void *)bin->hot + (sizeof(struct esi_message) + payload_bytes) / sizeof(uint64_t);
    uint32_t tag = ESI_TAG_OTHER;
    if (esi_header_kind(box[0]) == ESI_TUPLE) {
        for (size_t i = count; i > 0; i--) {
            if (!esi_term_is_word((es_term){box[i]}))
                return esi_message_copy_guarded(payload_bytes, term, out);
            to[i] = box[i];
        }
        if (esi_tag(to[1]) == ESI_TAG_ATOM)
            tag = esi_tuple_tag(count, (es_atom){to[1]});
    } else if (esi_header_kind(box[0]) == ESI_FLOAT && esi_float_is_finite(box)) {
        to[1] = box[1];
    } else {
        return esi_message_copy_guarded(payload_bytes, term, out);
    }
    to[0] = box[0];
    return message_take_guarded(bin, size, (es_term){esi_word_of_box(to)}, tag, out);
}

es_err esi_message_copy_behind(size_t payload_bytes, es_term term, struct esi_message **out)
{
    payload_bytes = (payload_bytes + 7) & ~(size_t)7;
    if (!esi_shadow_is_on())
        return esi_message_copy_plain(payload_bytes, term, out);
    if (esi_tag(term.w) == ESI_TAG_BOX && !es_is_none(term))
        return esi_message_copy_guarded_flat(payload_bytes, term, out);
    return esi_message_copy_guarded(payload_bytes, term, out);
}

es_err esi_message_copy(es_term term, struct esi_message **out)
{
    return esi_message_copy_here(term, out);
}

void esi_message_free(struct esi_message *message)
{
    esi_message_end_here(message);
}
