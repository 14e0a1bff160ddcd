/* misuse.c - ends a process that calls a function wrongly, with a report that names the cause. */
#include "proc/process/misuse.h"

#include <stdlib.h>
#include "base/abort.h"
#include "base/last_message.h"
#include "proc/fault/error_trace.h"
#include "proc/process/end_change.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

void esi_misuse_badarg(struct esi_process *self, const char *function, const char *cause)
{
    esi_fail(self, ES_EINVAL, "%s: %s", function, cause);
    esi_explain_end(self);
    esi_badarg(self, function);
}

void esi_misuse_term(struct esi_process *self, const char *function)
{
    esi_misuse_badarg(self, function, ESI_INVALID_TERM);
}

void esi_misuse(const char *function, const char *cause)
{
    struct esi_process *self = esi_enter();
    if (self)
        esi_misuse_badarg(self, function, cause);
    esi_last_printf("engset: badarg in a thread outside the runtime: %s: %s\n", function, cause);
    esi_abort_node();
}

void esi_misuse_with(struct esi_process *self, es_term reason, const char *cause)
{
    esi_fail(self, ES_EINVAL, "%s", cause);
    esi_explain_end(self);
    esi_end_mark_error(self);
    esi_error_trace_note(self);
    esi_end_with(self, reason);
}
