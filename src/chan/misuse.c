/* misuse.c - ends a process that uses a channel wrongly, and logs the cause and the way out. */
#include "chan/misuse.h"

#include "base/log.h"
#include "proc/call/call.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"

void esi_misuse_badarg(struct esi_process *self, const char *function, const char *cause)
{
    esi_fail(self, ES_EINVAL, "%s: %s", function, cause);
    esi_explain_end(self);
    esi_badarg(self, function);
}

void esi_misuse_not_owner(struct esi_process *self, int end)
{
    char name[96];
    esi_print_whom(name, sizeof name, esi_from_local_pid(self->id));
    esi_log(ESI_LOG_WARNING,
            "%s ends with not_owner: another process waits at the same end of its channel. "
            "Several %s need es_chan_share()",
            name, end == ESI_CHAN_IN ? "receivers" : "senders");
    esi_end_with(self, es_from_atom(es_am_not_owner));
}

struct esi_process *esi_chan_enter(const void *handle, const char *function)
{
    const bool is_valid = esi_handle_is_well_formed(handle) && esi_handle_kind(handle) != ESI_HANDLE_OTHER;
    if (is_valid)
        esi_chan_look_at(handle, &(const char){0});
    struct esi_process *self = esi_enter();
    if (self && !is_valid)
        esi_misuse_badarg(
            self, function,
            "the argument is not a channel, an end or a barrier. Pass the handle, not its address");
    return self;
}
