/* proc/mailbox/block.h - creates and frees blocks inline, for the few functions that do so for each message.
 *
 * Other code calls the functions in proc/mailbox/message.h, which do the same out of line. */
#ifndef PROC_MAILBOX_BLOCK_H
#define PROC_MAILBOX_BLOCK_H

#include "proc/schedule/enter.h"
#include "proc/mailbox/message.h"
#include "proc/mailbox/quarantine.h"
#include "term/copy.h"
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

/* As esi_message_copy_behind(), for a payload of whole words. The usual message is one word, or a tuple of
 * words. */
static inline es_err esi_message_copy_behind_here(size_t payload_bytes, es_term term,
                                                  struct esi_message **out)
{
    size_t words = 0;
    if (!esi_term_is_word(term) && !(words = esi_term_flat_words(term)))
        return esi_message_copy_behind(payload_bytes, term, out);
    struct esi_message *message = esi_message_new_here(payload_bytes + words * sizeof(uint64_t));
    if (!message)
        return ES_ENOMEM;
    uint64_t *to = message->words + payload_bytes / sizeof(uint64_t);
    for (size_t i = 0; i < words; i++)
        to[i] = esi_box(term.w)[i];
    message->term = words ? (es_term){esi_word_of_box(to)} : term;
    message->tag = esi_term_tag(message->term);
    *out = message;
    return ES_OK;
}

/* The longest tuple that esi_message_copy_small() copies. */
enum { ESI_SMALL_TUPLE = 7 };

/* Returns a block with a copy of `term`, if that is one word or a short tuple of words, and if the cache of
 * this thread's scheduler has a block ready. Otherwise NULL. Calls no function. */
static inline __attribute__((always_inline)) struct esi_message *esi_message_copy_small(es_term term)
{
    const size_t words = esi_is_box(term.w, ESI_TUPLE) ? 1 + (size_t)esi_header_count(esi_box(term.w)[0]) : 0;
    if (words ? words > 1 + ESI_SMALL_TUPLE : !esi_term_is_word(term))
        return NULL;
    const size_t size = sizeof(struct esi_message) + words * sizeof(uint64_t);
    struct esi_pool_cache *cache = esi_own_cache_here();
    struct esi_message *message = cache ? esi_pool_peek(cache, size) : NULL;
    if (!message)
        return NULL;
    const uint32_t tag = esi_term_tag(term);
    if (words) {
        /* The block is still free: the pool uses only its header. */
        const uint64_t *box = esi_box(term.w);
        for (size_t i = words - 1; i > 0; i--) {
            if (!esi_term_is_word((es_term){box[i]}))
                return NULL;
            message->words[i] = box[i];
        }
        message->words[0] = box[0];
        term.w = esi_word_of_box(message->words);
    }
    esi_pool_take_peeked(cache, size, message);
    *message = (struct esi_message){.term = term, .size_bytes = size, .state = ESI_BLOCK_SENT, .tag = tag};
    return message;
}

/* As esi_message_copy(). */
static inline es_err esi_message_copy_here(es_term term, struct esi_message **out)
{
    return esi_message_copy_behind_here(0, term, out);
}

#endif
