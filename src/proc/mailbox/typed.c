/* typed.c - converts typed messages to tuples, and tuples to typed messages. */
#include "proc/mailbox/typed.h"

#include "term/struct.h"
#include "term/tag.h"

struct esi_message *esi_struct_to_message(const struct es_struct_descriptor *type, const void *payload)
{
    const size_t words = esi_struct_measure(type, payload);
    struct esi_message *message = esi_message_new((words + 1) * sizeof(uint64_t));
    if (!message)
        return NULL;
    message->was_typed = true;
    message->words[words] = (uint64_t)(uintptr_t)esi_struct_kept(type);
    message->term = esi_struct_to_term(type, payload, message->words, &message->offheap);
    if (es_is_none(message->term)) {
        esi_message_free(message);
        return NULL;
    }
    message->tag = esi_term_tag(message->term);
    return message;
}

const struct es_struct_descriptor *esi_struct_origin(const struct esi_message *message)
{
    const size_t last = (message->size_bytes - sizeof *message) / sizeof(uint64_t) - 1;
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
