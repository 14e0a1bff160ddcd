/* killed_trials.c - counts each trial before it begins, and clears the count unless the node is killed early in it. */
#include "upgrade/trial/killed_trials.h"

#include <engset/logger.h>
#include <stdio.h>
#include <string.h>
#include "platform/clock.h"
#include "proc/node/stages.h"
#include "upgrade/trial/trial.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"

/* The trial of this node that `attempts` has. */
static struct {
    char version[ESI_VERSION_BYTES]; /* "": none */
    int64_t until_ns;
} counted;

static bool version_is_decided(const char *version)
{
    return esi_record_was_good(&esi_release_record, version) ||
           esi_record_refusal(&esi_release_record, version);
}

/* False: the record cannot be written, so the next start needs the count. */
static bool version_refuse(const char *version)
{
    static const char reason[] = "the node was killed or reset in the first ten minutes of three trials in a "
                                 "row; the cause is unknown";
    esi_record_refuse(&esi_release_record, version, reason);
    es_log(ES_LOG_ERROR, "release: version %s is refused: %s", version, reason);
    return esi_release_is_recorded() && esi_release_save() == ES_OK;
}

void esi_killed_trials_refuse(void)
{
    static struct esi_attempts attempts;
    if (!esi_attempts_load(&attempts))
        return;
    for (const struct esi_attempt *a = attempts.all; a < attempts.all + attempts.count; a++) {
        if (a->kind != ESI_ATTEMPT_TRIAL)
            continue;
        if (version_is_decided(a->version) || (a->number >= ESI_LOOP_COUNT && version_refuse(a->version)))
            (void)esi_attempts_forget(ESI_ATTEMPT_TRIAL, a->version);
    }
}

/* After a failure the next update tries again. */
static void killed_trials_forget(void)
{
    if (*counted.version && esi_attempts_forget(ESI_ATTEMPT_TRIAL, counted.version))
        *counted.version = '\0';
}

void esi_killed_trials_begin(const char *version)
{
    killed_trials_forget();
    if (!esi_attempts_add(ESI_ATTEMPT_TRIAL, version, 1))
        return;
    snprintf(counted.version, sizeof counted.version, "%s", version);
    counted.until_ns = es_now_ns() + ESI_LOOP_S * (int64_t)ESI_NS_PER_S;
}

static bool version_is_counted(const struct esi_version *version)
{
    return version && strcmp(version->name, counted.version) == 0;
}

void esi_killed_trials_update(void)
{
    const bool is_on_trial = esi_version_is_on_trial() && version_is_counted(esi_version_current);
    const bool is_tried = is_on_trial || version_is_counted(esi_version_candidate);
    if (!is_tried || esi_stop_has_begun() || es_now_ns() >= counted.until_ns)
        killed_trials_forget();
}

void esi_killed_trials_close(void)
{
    killed_trials_forget();
    *counted.version = '\0';
}
