/* losses.c - keeps lists of the names of losses. */
#include "upgrade/convert/losses.h"

#include <stdio.h>
#include <string.h>
#include "base/assert.h"

/* Takes the next name from `*rest`. False: there is none. */
static bool accepted_next(es_bin *rest, es_bin *out)
{
    size_t start = 0;
    while (start < rest->size && rest->data[start] == ' ')
        start++;
    size_t end = start;
    while (end < rest->size && rest->data[end] != ' ')
        end++;
    if (start == end)
        return false;
    *out = es_bytes(rest->data + start, end - start);
    *rest = es_bytes(rest->data + end, rest->size - end);
    return true;
}

bool esi_losses_can_be_accepted(es_bin names)
{
    int count = 0;
    for (es_bin name; count <= ESI_ACCEPTED_MAX && accepted_next(&names, &name);)
        count++;
    return count <= ESI_ACCEPTED_MAX;
}

/* The first name is listed even if it does not fit completely. */
static void names_add(struct esi_loss_names *names, es_bin name)
{
    const size_t length = strlen(names->text), free_bytes = sizeof names->text - length;
    const char *separator = names->count > 0 ? ", " : "";
    if (names->count > 0 && strlen(separator) + name.size >= free_bytes)
        names->omitted++;
    else
        snprintf(names->text + length, free_bytes, "%s%.*s", separator, (int)name.size,
                 (const char *)name.data);
    names->count++;
}

/* The id of a child may contain spaces, which separate the accepted names. An underscore stands for each. */
static bool name_matches(es_bin accepted, es_bin name)
{
    if (accepted.size != name.size)
        return false;
    for (size_t i = 0; i < name.size; i++) {
        if (accepted.data[i] != (name.data[i] == ' ' ? '_' : name.data[i]))
            return false;
    }
    return true;
}

void esi_losses_add(struct esi_losses *losses, const char *name)
{
    const es_bin loss = es_bytes(name, strlen(name));
    bool is_accepted = false;
    es_bin rest = losses->accepted, accepted;
    for (int index = 0; accepted_next(&rest, &accepted); index++) {
        esi_assert(index < ESI_ACCEPTED_MAX);
        if (!name_matches(accepted, loss))
            continue;
        losses->used |= UINT64_C(1) << index;
        is_accepted = true;
    }
    names_add(&losses->all, loss);
    if (!is_accepted)
        names_add(&losses->unaccepted, loss);
}

const char *esi_loss_names_print(const struct esi_loss_names *names, char *out, size_t size)
{
    if (names->omitted > 0)
        snprintf(out, size, "%s and %lld more", names->text, (long long)names->omitted);
    else
        snprintf(out, size, "%s", names->text);
    return out;
}

struct esi_loss_names esi_losses_find_unused(es_bin accepted, uint64_t used)
{
    struct esi_loss_names unused = {0};
    es_bin name;
    for (int index = 0; accepted_next(&accepted, &name); index++) {
        esi_assert(index < ESI_ACCEPTED_MAX);
        if (!(used >> index & 1))
            names_add(&unused, name);
    }
    return unused;
}
