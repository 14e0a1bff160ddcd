/* term/bindings.c - searches a list of bindings, and repeats a match that has filled its list. */
#include "term/bindings.h"

#include <alloca.h>

const void *esi_bindings_find(const struct esi_bindings *bindings, const void *variable)
{
    for (const struct esi_binding *binding = bindings->next; binding > bindings->first; binding--) {
        if (binding[-1].variable == variable)
            return &binding[-1].value;
    }
    return variable;
}

bool esi_bindings_try(bool (*attempt)(struct esi_bindings *bindings, void *context), void *context)
{
    /* The lists stay on the stack, in proportion to the pattern, whose cells are there too. */
    for (size_t capacity = ESI_BINDINGS_FEW;; capacity *= 2) {
        struct esi_binding *first = alloca(capacity * sizeof *first);
        struct esi_bindings bindings = {first, first, first + capacity, false};
        const bool result = attempt(&bindings, context);
        if (!bindings.is_full)
            return result;
    }
}
