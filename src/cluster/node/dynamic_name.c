/* dynamic_name.c - chooses a name for a peer that connects without one. Each name becomes an atom, which is
 * never freed, so the lowest free number is reused. */
#include "cluster/node/dynamic_name.h"

#include <engset/memory.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include "base/assert.h"
#include "cluster/conn/connection_table.h"
#include "cluster/conn/md5.h"
#include "cluster/node/identity.h"
#include "cluster/security/atom_quota.h"
#include "proc/process/own.h"

enum { NUMBERS = 4096 };

static _Atomic(bool) is_taken[NUMBERS];

static void dynamic_release(void *number)
{
    esi_assert(*(_Atomic(bool) *)number);
    *(_Atomic(bool) *)number = false;
}

/* This node may still be connecting to the previous owner of the name, or refusing it. */
static bool is_in_use(const char *name)
{
    es_atom node;
    return es_atom_find(name, strlen(name), &node) == ES_OK &&
           (!es_pid_is_none(esi_conn_table_find(node)) || esi_atom_quota_is_spent(node));
}

bool esi_dynamic_name_choose(char *name)
{
    uint8_t digest[ESI_MD5_BYTES]; /* other nodes of the cluster give other names */
    char start[sizeof ESI_NODE_UNNAMED];
    esi_md5(esi_self()->name, strlen(esi_self()->name), digest);
    for (unsigned i = 0; i < NUMBERS; i++) {
        if (atomic_exchange(&is_taken[i], true))
            continue;
        (void)snprintf(start, sizeof start, "dyn_%02x%02x%02x%02x_%04u", digest[0], digest[1], digest[2],
                       digest[3], i);
        memcpy(name, start, sizeof start - 1);
        if (!is_in_use(name) && esi_own_private((void *)&is_taken[i], dynamic_release) == ES_OK)
            return true;
        is_taken[i] = false;
    }
    return false;
}
