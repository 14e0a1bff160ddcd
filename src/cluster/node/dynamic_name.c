/* dynamic_name.c - names for nodes that have none. Each name becomes an atom, which is never freed, so the lowest
 * free number is used again. */
#include "cluster/node/dynamic_name.h"

#include <engset/memory.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include "cluster/conn/md5.h"
#include "cluster/security/atom_quota.h"
#include "cluster/conn/connection_table.h"
#include "cluster/node/identity.h"

enum { NUMBERS = 4096 };

static _Atomic(bool) is_taken[NUMBERS];

static void dynamic_release(void *number)
{
    *(_Atomic(bool) *)number = false;
}

/* This node may be calling the last owner of the name, or refuse it. */
static bool is_in_use(const char *name)
{
    es_atom node;
    return es_atom_find(name, strlen(name), &node) == ES_OK &&
           (!es_pid_is_none(esi_route_find(node)) || esi_quota_is_spent(node));
}

bool esi_dynamic_name_choose(char *name)
{
    uint8_t own[ESI_MD5_BYTES]; /* other nodes of the cluster give other names */
    char start[sizeof ESI_NODE_UNNAMED];
    esi_md5(esi_self()->name, strlen(esi_self()->name), own);
    for (unsigned i = 0; i < NUMBERS; i++) {
        if (atomic_exchange(&is_taken[i], true))
            continue;
        (void)snprintf(start, sizeof start, "dyn_%02x%02x%02x%02x_%04u", own[0], own[1], own[2], own[3], i);
        memcpy(name, start, sizeof start - 1);
        if (!is_in_use(name) && es_own((void *)&is_taken[i], dynamic_release) == ES_OK)
            return true;
        is_taken[i] = false;
    }
    return false;
}
