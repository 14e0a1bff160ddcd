/* operators.c - compares a node's name with the list of operators. */
#include "upgrade/release/operators.h"

#include <string.h>
#include "term/compare.h"

static const char *const *_Atomic operators;

void esi_operators_set(const char *const *names)
{
    operators = names;
}

bool esi_operators_are_listed(void)
{
    return operators != NULL;
}

static const char *host_of(const char *node)
{
    const char *at = strchr(node, '@');
    return at ? at + 1 : "";
}

bool esi_is_operator(const char *node)
{
    const char *const *names = operators;
    const char *host = host_of(node);
    for (const char *const *name = names; name && *name; name++)
        if (strcmp(*name, node) == 0)
            return true;
    return !names &&
           (strcmp(host, host_of(es_atom_text(esi_node_name()))) == 0 || strcmp(host, "localhost") == 0 ||
            strcmp(host, "127.0.0.1") == 0 || strcmp(host, "::1") == 0);
}
