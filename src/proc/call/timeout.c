/* timeout.c - reports a call that its caller has abandoned. */
#include "proc/call/timeout.h"

#include "proc/call/timeout_history.h"
#include "proc/node/counters.h"
#include "proc/process/process.h"

void (*esi_timeout_hook)(uint64_t server, bool is_call);

const char *esi_timeout_report(const struct esi_process *self, struct esi_timeout timeout)
{
    esi_timeout_count_add(timeout.server); /* also after a poll, the server may still work on the request */
    if (timeout.is_poll)
        return "";
    esi_counters.call_timeouts++;
    if (!(self->origin & ESI_ORIGIN_MARKED))
        esi_timeout_history_add(self->id, timeout.server);
    if (timeout.server && !timeout.is_excused && esi_timeout_hook)
        esi_timeout_hook(timeout.server, true);
    return timeout.cycle_mark ? "; deadlock: the call waited in a cycle, see the log" : "";
}
