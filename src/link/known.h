/* link/known.h - for tables that have entries about processes and must remove them when the processes end.
 *
 * To enter the process `id` into such a table, a thread takes the table's lock, calls esi_known_alive(),
 * makes the entry, and releases the lock. A process that ends closes its inbox, then reads KNOWN, then
 * (esi_known_process_ends_hook) takes the lock and removes its entries. Each side writes its own word before
 * it reads the other's, and all four operations are seq_cst. So either the thread sees the inbox closed, or
 * the ending process sees the flag and takes the lock afterwards. No entry outlives its process. */
#ifndef LINK_KNOWN_H
#define LINK_KNOWN_H

#include "proc/process/exited.h"

/* Returns the process if it is alive; it then has KNOWN and will call esi_known_process_ends_hook. NULL: not
 * alive. With the table's lock held. */
static inline struct esi_process *esi_known_alive(uint64_t id)
{
    struct esi_process *p = id ? esi_process_slot(id) : NULL;
    if (!p || !esi_process_is(p, id))
        return NULL;
    atomic_fetch_or_explicit(&p->flags, ESI_FLAG_KNOWN, memory_order_seq_cst);
    return esi_process_has_exited(id) ? NULL : p; /* a flag set on a later process does no harm */
}

/* The same question about a process that has an entry already. It writes nothing, and needs no lock. */
static inline bool esi_known_is_alive(uint64_t id)
{
    return !esi_process_has_exited(id);
}

#endif
