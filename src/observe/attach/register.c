/* register.c - connects this module to the watchdog and to rex. */
#include <engset/cluster.h>
#include <stdlib.h>
#include "base/assert.h"
#include "base/log.h"
#include "observe/attach/listener.h"
#include "observe/attach/protocol.h"
#include "observe/attach/relay.h"
#include "observe/attach/session.h"
#include "proc/fault/fault.h"
#include "proc/node/attach.h"

static bool is_attachable;

static const char *attach_start(void)
{
    const char *setting = getenv("ES_ATTACH");
    esi_assert(ESI_ATTACH_SIGNAL == esi_fault_kill_signal());
    is_attachable = !setting || !*setting || strcmp(setting, "1") == 0;
    if (!is_attachable && strcmp(setting, "0") != 0)
        esi_log(ESI_LOG_WARNING, "ES_ATTACH is neither 0 nor 1, and counts as 0");
    esi_sessions_start();
    return is_attachable ? ESI_ATTACH_MARK : NULL;
}

static void attach_update(bool is_signalled)
{
    if (is_signalled && is_attachable)
        esi_attach_listener_start();
    esi_sessions_update();
}

static void attach_stop(void)
{
    esi_sessions_stop();
    esi_attach_listener_stop();
}

ES_EXPORT(engset, watch, 1, esi_watch_relay_start);

/* The watchdog names this symbol, so that a static link includes the module. */
void esi_observe_is_wanted(void);

void esi_observe_is_wanted(void)
{
}

__attribute__((constructor(150))) static void attach_register(void)
{
    static const struct esi_attach_hooks hooks = {attach_start, attach_update, attach_stop};
    esi_attach_hooks = &hooks;
}
