/* react.c - es_react(): from here on the process waits without a stack. The loop that calls its handler is
 * in worker.c. */
#include <stdlib.h>
#include "base/abort.h"
#include "base/last_message.h"
#include "proc/affinity/affinity.h"
#include "proc/process/end.h"
#include "proc/process/end_state.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

void es_react(es_next (*handler)(void *state, es_term message), void *state)
{
    struct esi_process *self = esi_enter();
    if (!self) {
        esi_last_printf("engset: es_react() was called in a thread outside the runtime\n");
        esi_abort_node();
    }
    if (!handler)
        esi_badarg(self, "react");
    if (esi_process_is_doomed(self)) /* in a destructor or an es_defer() function: the end goes on */
        esi_end_now(self);
    esi_branches_end(self);
    esi_defers_run(self);
    if (self->spent) /* the next receive, which would free it, may never come */
        esi_spent_release(self);
    self->react = handler;
    self->react_state = state;
    esi_affinity_keep_locks(self);
    esi_react_from_here(self);
}
