/* typed.c - converts typed messages to tuples, and tuples to typed messages. */
#include "proc/mailbox/typed.h"

#include <string.h>
#include "proc/node/hooks.h"
#include "term/struct.h"
#include "term/tag.h"

struct esi_message *esi_struct_to_message(const struct es_struct_descriptor *type, const void *payload)
{
    const size_t words = esi_struct_measure(type, payload);
    struct esi_message *message = words == SIZE_MAX ? NULL : esi_message_new((words + 1) * sizeof(uint64_t));
    if (!message)
        return NULL;
    message->was_typed = true;
    message->words[words] = (uint64_t)(uintptr_t)esi_struct_kept(type);
    message->term = esi_struct_to_term(type, payload, message->words, &message->offheap);
    esi_message_count_binaries(message);
    if (es_is_none(message->term)) {
        esi_message_free(message);
        return NULL;
    }
    message->tag = esi_term_tag(message->term);
    return message;
}

const struct es_struct_descriptor *esi_struct_origin(const struct esi_message *message)
{
    const size_t last = (esi_message_block_bytes(message) - sizeof *message) / sizeof(uint64_t) - 1;
    if (message->is_typed)
        return message->type;
    return message->was_typed ? (const struct es_struct_descriptor *)(uintptr_t)message->words[last] : NULL;
}

bool esi_struct_matches(const struct es_struct_descriptor *type, es_term term)
{
    es_atom name;
    return es_tuple_size(term) == type->field_count + 1 && esi_struct_atom(type, &name) == ES_OK &&
           es_is(es_tuple_get(term, 0), name);
}

/* ---- typed messages that depend on no other memory ---- */

static es_err typed_count_term(es_term *term, void *sum)
{
    size_t words = 0;
    es_err error = esi_term_measure(*term, &words);
    *(size_t *)sum += words;
    return error;
}

struct typed_copy {
    struct esi_message *block;
    size_t words; /* in use */
};

static es_err typed_copy_term(es_term *term, void *context)
{
    struct typed_copy *copy = context;
    uint64_t *to = copy->block->words + copy->words;
    es_err error = typed_count_term(term, &copy->words);
    if (error != ES_OK)
        return error;
    *term = esi_term_copy(*term, to, esi_message_chain(copy->block));
    return es_is_none(*term) ? ES_ENOMEM : ES_OK;
}

es_err esi_struct_copy(const struct es_struct_descriptor *kept, const void *payload, struct esi_message **out)
{
    const size_t struct_words = (kept->size + 7) / 8;
    size_t words = 0;
    es_err error = esi_struct_each_term(kept, (void *)(uintptr_t)payload, typed_count_term, &words);
    if (error != ES_OK)
        return error;
    struct esi_message *block = esi_message_new((struct_words + words + 1) * sizeof(uint64_t));
    if (!block)
        return ES_ENOMEM;
    block->is_typed = true;
    block->has_terms = words > 0;
    block->type = kept;
    *esi_message_chain(block) = NULL;
    memcpy(block->words, payload, kept->size);
    if (block->has_terms)
        error = esi_struct_each_term(kept, block->words, typed_copy_term,
                                     &(struct typed_copy){block, struct_words + 1});
    esi_message_count_binaries(block);
    if (error == ES_OK)
        *out = block;
    else
        esi_message_free(block);
    return error;
}

/* Takes `block`, which was filled with the result `error`, and whose terms are lent. */
static es_err typed_finish(const struct es_struct_descriptor *kept, struct esi_message *block, es_err error,
                           struct esi_message **out)
{
    if (error == ES_OK && !esi_struct_has_terms(kept)) {
        block->is_typed = true;
        block->type = kept;
        *out = block;
        return ES_OK;
    }
    if (error == ES_OK)
        error = esi_struct_copy(kept, block->words, out);
    esi_message_free(block);
    return error;
}

es_err esi_struct_parse(const struct es_struct_descriptor *kept, es_term term, struct esi_message **out)
{
    struct esi_message *block = esi_message_new(kept->size);
    return block ? typed_finish(kept, block, esi_struct_from_term(kept, term, block->words), out) : ES_ENOMEM;
}

es_err esi_struct_convert(const struct es_struct_descriptor *kept, const struct esi_message *from,
                          struct esi_message **out)
{
    struct esi_message *block = esi_message_new_zeroed(kept->size);
    if (!block)
        return ES_ENOMEM;
    const bool fits = esi_code_hooks.convert_struct(kept, block->words, from->type, from->words);
    return typed_finish(kept, block, fits ? ES_OK : ES_EINVAL, out);
}
