/* proc/process/exited.h - the one definition of "has exited".
 *
 * A process has exited from the moment its inbox closes (end.c). By then its code has stopped or is stranded.
 * No call reports it as dead before that moment. From that moment no lookup returns it and its names can be
 * taken, although the process removes its entries only afterwards.
 *
 * esi_process_has_ended() asks about a later moment: the process has finished cleaning up, and its slot is
 * free. */
#ifndef PROC_PROCESS_EXITED_H
#define PROC_PROCESS_EXITED_H

#include "proc/process/end_state.h"

/* Has the local process `id` exited? True also if it never existed. Any thread. */
static inline bool esi_process_has_exited(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    /* seq_cst: pairs with esi_inbox_close() and esi_inbox_open(). */
    if (!p || atomic_load_explicit(&p->inbox, memory_order_seq_cst) == ESI_INBOX_CLOSED)
        return true;
    /* The id is read last. Ids are never reused, so if it matches, the inbox was that process's own. */
    return esi_process_was_stranded(p) || !esi_process_is(p, id);
}

#endif
