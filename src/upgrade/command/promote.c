/* promote.c - makes the current version known good: by the command `promote`, or after its trial. */
#include <engset/logger.h>
#include <string.h>
#include "upgrade/command/change_version.h"
#include "upgrade/command/commands.h"
#include "upgrade/trial/lifecycle.h"
#include "upgrade/release/client_output.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/peers.h"
#include "upgrade/trial/promotion.h"
#include "upgrade/trial/responses.h"

enum { RETRY_MS = 10000 };

es_err esi_command_promote(const struct esi_release_request *request)
{
    const struct esi_version *current = esi_version_current;
    if (request && request->command.version && strcmp(request->version, current->name) != 0)
        return es_fail(ES_EINVAL, "version %s runs, not %s: upgrade first", current->name, request->version);
    if (request && esi_version_is_on_trial() && !request->command.unchecked && esi_peers_check() != ES_OK)
        return esi_fail_within(
            ES_EBUSY, "version %s stays on trial until all nodes run it (--unchecked overrides that)",
            current->name);
    if (request && esi_version_is_on_trial() && esi_responses_check())
        esi_release_warn(current->name, "errors", "warning: version %s has excess errors", current->name);
    esi_change_version_back_up_record();
    esi_record_promote(&esi_release_record, current->name);
    es_err error = esi_change_version_save_record();
    if (error != ES_OK)
        return error;
    esi_release_forget_crashes();
    esi_trial_promote();
    esi_release_log("version %s is known good", current->name);
    return ES_OK;
}

int64_t esi_upgrade_check_trial(void)
{
    int64_t wait_ms = ES_INFINITY;
    if (esi_trial_state().phase != ESI_TRIAL_ON_TRIAL || !esi_promotion_check(&wait_ms))
        return wait_ms;
    /* The alarm may be raised while the peers are asked. */
    if (!esi_peers_poll() || esi_trial_is_falling_back() || esi_command_promote(NULL) == ES_OK)
        return wait_ms;
    es_log(ES_LOG_ERROR, "release: version %s stays on trial: the record cannot be written",
           esi_version_current->name);
    return RETRY_MS;
}
