/* timeout.c - reports a call that its caller has abandoned. */
#include "proc/call/timeout.h"

#include "base/assert.h"
#include "proc/call/timeout_excuse.h"
#include "proc/call/timeout_history.h"
#include "proc/node/counters.h"
#include "proc/process/process.h"

void (*esi_timeout_hook)(uint64_t server, bool is_call);

enum { EXCUSED_MAX = 2 };

static void (*excused_callers[EXCUSED_MAX])(void);
static int excused_count;

void esi_timeout_excuse_callers(void (*function)(void))
{
    esi_assert(excused_count < EXCUSED_MAX);
    excused_callers[excused_count++] = function;
}

static bool caller_is_excused(const struct esi_process *self)
{
    for (int i = 0; i < excused_count; i++) {
        if (self->function == excused_callers[i])
            return true;
    }
    return false;
}

const char *esi_timeout_report(const struct esi_process *self, struct esi_timeout timeout)
{
    esi_timeout_count_add(timeout.server); /* also after a poll, the server may still work on the request */
    if (timeout.is_poll)
        return "";
    esi_counters.call_timeouts++;
    if (!(self->origin & ESI_ORIGIN_MARKED))
        esi_timeout_history_add(self->id, timeout.server);
    if (timeout.server && !timeout.is_excused && !caller_is_excused(self) && esi_timeout_hook)
        esi_timeout_hook(timeout.server, true);
    return timeout.cycle_mark ? "; deadlock: the call waited in a cycle, see the log" : "";
}
