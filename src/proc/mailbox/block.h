/* proc/mailbox/block.h - creates and frees blocks inline, for the few functions that do so for each message.
 *
 * Other code calls the functions in proc/mailbox/message.h, which do the same out of line. */
#ifndef PROC_MAILBOX_BLOCK_H
#define PROC_MAILBOX_BLOCK_H

#include "base/shadow.h"
#include "proc/schedule/enter.h"
#include "proc/mailbox/message.h"
#include "proc/mailbox/quarantine.h"
#include "term/copy.h"
#include "term/simple.h"
#include "term/tag.h"

/* The pool cache of the scheduler that this thread holds; NULL if it holds none. The caller must not keep it
 * across a wait. */
static inline struct esi_pool_cache *esi_own_cache_here(void)
{
    struct esi_worker *worker = esi_worker_now();
    return worker && worker->scheduler ? &worker->scheduler->pool : NULL;
}

static inline void *esi_block_alloc_here(size_t bytes)
{
    struct esi_pool_cache *cache = esi_own_cache_here();
    return __builtin_expect(cache != NULL, 1) ? esi_pool_alloc(cache, bytes)
                                              : esi_pool_alloc_foreign(&esi_node.pool, bytes);
}

static inline void esi_block_free_here(void *block, size_t bytes)
{
    struct esi_pool_cache *cache = esi_own_cache_here();
    if (__builtin_expect(cache != NULL, 1))
        esi_pool_free(cache, block, bytes);
    else
        esi_pool_free_foreign(&esi_node.pool, block, bytes);
}

static inline struct esi_message *esi_message_new_here(size_t payload_bytes)
{
    size_t size = sizeof(struct esi_message) + payload_bytes;
    struct esi_message *message = esi_block_alloc_here(size);
    if (!message)
        return NULL;
    *message = (struct esi_message){.state = ESI_BLOCK_SENT, .size_bytes = size};
    return message;
}

/* The same for a block that the runtime fills with whole words, such as a link. The program can neither overrun it nor
 * free it, so a guarded build gives it no red zones and no call site. If it becomes a message, it is still poisoned when
 * that is freed. */
struct esi_message *esi_message_new_private_guarded(size_t payload_bytes);
static inline struct esi_message *esi_message_new_private(size_t payload_bytes)
{
    return esi_shadow_is_on() ? esi_message_new_private_guarded(payload_bytes)
                              : esi_message_new_here(payload_bytes);
}

/* Is the block on the memory list of a process? A block in another state is on none. */
static inline bool esi_block_is_listed(const struct esi_message *block)
{
    return (block->state == ESI_BLOCK_OWNED || block->state == ESI_BLOCK_HELD) &&
           esi_list_is_linked(&block->in_list);
}

static inline void esi_message_release_binaries(struct esi_message *message)
{
    esi_check(message->is_typed || message->has_binaries == (message->offheap != NULL));
    if (__builtin_expect(message->has_binaries, 0))
        esi_message_unref_binaries(message);
}

static inline void esi_message_free_here(struct esi_message *message)
{
    esi_check(!esi_block_is_listed(message));
    esi_message_release_binaries(message);
    esi_block_become(message, ESI_BLOCK_FREED);
    esi_block_free_here(message, message->size_bytes);
}

/* As esi_message_free_here(), for a block of which user code had terms or pointers. User code may still use
 * them. */
static inline void esi_message_end_here(struct esi_message *message)
{
    if (__builtin_expect(esi_quarantine_is_on, 0))
        esi_quarantine_put(message);
    else
        esi_message_free_here(message);
}

/* The longest tuple that esi_message_copy_flat() copies: that of ES_TUPLE(). */
enum { ESI_FLAT_ARITY_MAX = 32 };

/* Allocates `message`, which esi_pool_peek() has just returned for `size`, and writes its header. */
static inline __attribute__((always_inline)) struct esi_message *
esi_message_take_peeked(struct esi_pool_cache *cache, struct esi_message *message, size_t size, es_term term,
                        uint32_t tag)
{
    esi_pool_take_peeked(cache, size, message);
    *message = (struct esi_message){.term = term, .size_bytes = size, .state = ESI_BLOCK_SENT, .tag = tag};
    return message;
}

/* The part of esi_message_copy_flat() for a float. */
static inline __attribute__((always_inline)) struct esi_message *
esi_message_copy_float(struct esi_pool_cache *cache, size_t payload_bytes, es_term term)
{
    enum { BOX_BYTES = sizeof(uint64_t) + sizeof(double) };
    if (!esi_is_box(term.w, ESI_FLOAT) || !esi_float_is_finite(esi_box(term.w)))
        return NULL;
    const size_t size = sizeof(struct esi_message) + payload_bytes + BOX_BYTES;
    struct esi_message *message = esi_pool_peek(cache, size);
    if (!message)
        return NULL;
    uint64_t *to = message->words + payload_bytes / sizeof(uint64_t);
    to[0] = ESI_HEADER(ESI_FLOAT, 1);
    to[1] = esi_box(term.w)[1];
    return esi_message_take_peeked(cache, message, size, (es_term){esi_word_of_box(to)}, ESI_TAG_OTHER);
}

/* Returns a block with a copy of `term` behind a short payload of whole words, if the term is one word, a float
 * or a tuple of words, and if the cache of this thread's scheduler has a block ready. Otherwise NULL. Calls no
 * function. */
static inline __attribute__((always_inline)) struct esi_message *esi_message_copy_flat(size_t payload_bytes,
                                                                                       es_term term)
{
    size_t size = sizeof(struct esi_message) + payload_bytes;
    struct esi_pool_cache *cache = esi_own_cache_here();
    if (__builtin_expect(!cache, 0))
        return NULL;
    if (esi_tag(term.w) != ESI_TAG_BOX) {
        struct esi_message *message = esi_term_is_word(term) ? esi_pool_peek(cache, size) : NULL;
        return message ? esi_message_take_peeked(cache, message, size, term, esi_term_tag(term)) : NULL;
    }
    const size_t arity = es_tuple_size(term);
    if (arity == 0)
        return esi_message_copy_float(cache, payload_bytes, term);
    if (arity > ESI_FLAT_ARITY_MAX)
        return NULL;
    size += (1 + arity) * sizeof(uint64_t);
    struct esi_message *message = esi_pool_peek(cache, size);
    if (__builtin_expect(!message, 0))
        return NULL;
    /* The block is still free: the pool uses only its header. */
    uint64_t *to = message->words + payload_bytes / sizeof(uint64_t);
    const uint64_t *box = esi_box(term.w);
    for (size_t i = arity; i > 0; i--) {
        if (!esi_term_is_word((es_term){box[i]}))
            return NULL;
        to[i] = box[i];
    }
    to[0] = box[0];
    const uint32_t tag =
        esi_tag(to[1]) == ESI_TAG_ATOM ? esi_tuple_tag(arity, (es_atom){to[1]}) : ESI_TAG_OTHER;
    esi_check(tag == esi_term_tag(term));
    return esi_message_take_peeked(cache, message, size, (es_term){esi_word_of_box(to)}, tag);
}

/* As esi_message_copy_behind(), for a short payload of whole words. */
static inline __attribute__((always_inline)) es_err
esi_message_copy_behind_here(size_t payload_bytes, es_term term, struct esi_message **out)
{
    struct esi_message *message = esi_message_copy_flat(payload_bytes, term);
    if (!message)
        return esi_message_copy_behind(payload_bytes, term, out);
    *out = message;
    return ES_OK;
}

/* As esi_message_copy(). */
static inline es_err esi_message_copy_here(es_term term, struct esi_message **out)
{
    return esi_message_copy_behind_here(0, term, out);
}

#endif
