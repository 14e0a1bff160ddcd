/* proc/fault/stack_hint.c - tells a process whose stack has overflowed how to get a larger one.
 *
 * relaxed, for all accesses to `origin` and `flags`: a parent writes the bits before it spawns a child. */
#include "proc/fault/stack_hint.h"

#include "proc/node/node.h"
#include "proc/process/attachment.h"
#include "proc/schedule/default_stack.h"
#include "proc/schedule/schedule.h"

enum { GROWTH = 4 }; /* the hint proposes so many times the size that was too small */

_Static_assert(ESI_STACK_BY_CALL <= ESI_ORIGIN_CHILD_STACKS >> ESI_ORIGIN_CHILD_STACKS_SHIFT,
               "each setting fits into its bits");

/* A hint is `before`, the size in units of `unit_bytes`, and `after`. */
static const struct {
    const char *before, *after;
    size_t unit_bytes;
} hints[] = {
    [ESI_STACK_BY_SPAWN] = {"spawn it with ES_WITH(.stack_size_bytes = ", ")", 1},
    [ESI_STACK_BY_CHILD_SPEC] = {"set .stack_size_bytes = ", " in its es_child_spec", 1},
    [ESI_STACK_BY_POOL_SPEC] = {"set .stack_size_bytes = ", " in its ES_POOL()", 1},
    [ESI_STACK_BY_LISTENER_SPEC] = {"set .stack_size_bytes = ", " in its ES_LISTENER()", 1},
    [ESI_STACK_BY_NODE] = {"raise the node's default with ES_STACK_KB=", " or es_options.stack_size_bytes",
                           1024},
    [ESI_STACK_BY_CALL] = {"give ", " bytes to es_on_big_stack() or es_uninterrupted()", 1},
};

static unsigned origin_of(const struct esi_process *p)
{
    return atomic_load_explicit(&p->origin, memory_order_relaxed);
}

void esi_stack_hint_declare(enum esi_stack_setting setting)
{
    struct esi_process *self = esi_enter();
    const uint8_t bits = (uint8_t)(setting << ESI_ORIGIN_CHILD_STACKS_SHIFT);
    atomic_fetch_or_explicit(&self->origin, bits, memory_order_relaxed);
    esi_leave();
}

size_t esi_stack_bytes_of(const struct esi_process *p)
{
    return p->fiber.stack ? (size_t)ESI_STACK_MIN << p->fiber.stack->size_class : esi_default_stack_bytes();
}

/* NULL: the parent has ended, or is not linked to `p`. */
static const struct esi_process *stack_hint_linked_parent(struct esi_process *p)
{
    struct esi_process *parent = p->parent ? esi_process_slot(p->parent) : NULL;
    if (!parent || !esi_process_is(parent, p->parent))
        return NULL;
    return esi_map_find(&p->attachments, (struct esi_key){ESI_ATTACHMENT_LINK, p->parent}) ? parent : NULL;
}

static enum esi_stack_setting stack_hint_declared_by(const struct esi_process *parent)
{
    const unsigned declared = (origin_of(parent) & ESI_ORIGIN_CHILD_STACKS) >> ESI_ORIGIN_CHILD_STACKS_SHIFT;
    if (declared != ESI_STACK_BY_SPAWN)
        return (enum esi_stack_setting)declared;
    const bool is_supervisor = atomic_load_explicit(&parent->flags, memory_order_relaxed) & ESI_FLAG_DECIDES;
    return is_supervisor ? ESI_STACK_BY_CHILD_SPEC : ESI_STACK_BY_SPAWN;
}

static enum esi_stack_setting stack_hint_setting_of(struct esi_process *p)
{
    if (p->extra && p->extra->is_on_big_stack)
        return ESI_STACK_BY_CALL;
    if ((origin_of(p) & ESI_ORIGIN_MARKED) || esi_node_is_first(p))
        return ESI_STACK_BY_NODE;
    const struct esi_process *parent = stack_hint_linked_parent(p);
    const enum esi_stack_setting declared = parent ? stack_hint_declared_by(parent) : ESI_STACK_BY_SPAWN;
    /* The default does not apply to a process that an application's start function has given a size. */
    if (declared == ESI_STACK_BY_NODE && p->extra && p->extra->stack_size_bytes)
        return ESI_STACK_BY_SPAWN;
    if (declared == ESI_STACK_BY_SPAWN && (origin_of(p) & ESI_ORIGIN_NO_OPTIONS))
        return ESI_STACK_BY_NODE;
    return declared;
}

void esi_stack_hint_append(struct esi_text *text, struct esi_process *p)
{
    const size_t size_bytes = esi_stack_bytes_of(p);
    if (size_bytes == ESI_STACK_MAX) {
        esi_text_str(text, "no stack is larger: limit the recursion, or keep large arrays off the stack");
        return;
    }
    const enum esi_stack_setting setting = stack_hint_setting_of(p);
    const size_t proposed_bytes = size_bytes > ESI_STACK_MAX / GROWTH ? ESI_STACK_MAX : GROWTH * size_bytes;
    esi_text_str(text, hints[setting].before);
    esi_text_u64(text, proposed_bytes / hints[setting].unit_bytes);
    esi_text_str(text, hints[setting].after);
    esi_text_str(text, setting == ESI_STACK_BY_CALL
                           ? ", or keep large arrays off the stack"
                           : ", keep large arrays off the stack, or use es_on_big_stack()");
}
