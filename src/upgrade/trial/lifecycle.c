/* lifecycle.c - begins and ends a trial, and resets its parts in the right order. */
#include "upgrade/trial/lifecycle.h"

#include <string.h>
#include "upgrade/release/notes.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/control.h"
#include "upgrade/trial/killed_trials.h"
#include "upgrade/trial/kinds.h"
#include "upgrade/trial/promotion.h"
#include "upgrade/trial/responses.h"
#include "upgrade/trial/scores.h"
#include "upgrade/trial/trial_file.h"

static bool version_is_good(const struct esi_version *version)
{
    return strcmp(version->name, esi_release_good()) == 0;
}

void esi_trial_open(void)
{
    esi_trial_clear();
    esi_baseline_set(NULL);
    esi_kinds_remember(NULL);
    esi_control_clear();
    esi_promotion_count_work(NULL);
    esi_responses_end_period(ESI_RESPONSES_OF_REPLACED);
    esi_responses_inherit();
}

void esi_trial_start(struct esi_version *version)
{
    esi_scores_begin(version);
    if (version_is_good(version)) {
        esi_release_begin_short_run();
        return;
    }
    esi_trial_step(ESI_TRIAL_EVENT_BEGIN, ESI_TRIAL_RULE_NONE);
    esi_killed_trials_begin(version->name);
}

void esi_trial_prepare(struct esi_version *version)
{
    esi_trial_set_cancelled(false);
    esi_scores_begin(version);
    if (!version_is_good(version))
        esi_killed_trials_begin(version->name);
}

/* ---- a switch ---- */

struct esi_trial_state esi_trial_begin_switch(struct esi_version *to)
{
    esi_control_settle();
    const struct esi_trial_state before = esi_trial_state();
    if (!esi_phase_is_on_trial(before.phase)) {
        esi_baseline_set(esi_version_current);
        esi_kinds_remember(esi_version_current);
    }
    esi_scores_begin(to);
    if (!version_is_good(to))
        esi_trial_step(ESI_TRIAL_EVENT_BEGIN, ESI_TRIAL_RULE_NONE); /* I2 */
    return before;
}

/* An updater's failed attempt does not end the control. */
void esi_trial_abort_switch(struct esi_trial_state before)
{
    const bool has_begun_trial = !esi_phase_is_on_trial(before.phase) && esi_version_is_on_trial();
    if (!has_begun_trial)
        return;
    if (esi_phase_is_control(before.phase))
        esi_trial_step(ESI_TRIAL_EVENT_CONTROL, before.rule);
    else
        esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
}

/* The version that the node has left may have raised the alarm, or the current one directly after the commit. */
static bool alarm_is_of_old_version(struct esi_trial_state state)
{
    const _Atomic int64_t *counts = esi_version_current->scores.counts;
    if (state.phase == ESI_TRIAL_ON_TRIAL) /* I3: an alarm that comes later must stay */
        return false;
    if (state.phase == ESI_TRIAL_STUCK ||
        state.rule == ESI_TRIAL_RULE_HEALTH) /* only the handler causes these */
        return true;
    return counts[ESI_SCORE_CRASHES] + counts[ESI_SCORE_TIMEOUTS] + counts[ESI_SCORE_FAILURES] == 0;
}

void esi_trial_commit_switch(struct esi_trial_state before, const struct esi_version *from, bool is_fallback)
{
    const bool is_good = version_is_good(esi_version_current);
    if (is_fallback)
        esi_trial_step(ESI_TRIAL_EVENT_CONTROL, esi_control_choose_rule(from, before.rule)); /* I2 */
    else if (is_good)
        esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
    else if (alarm_is_of_old_version(esi_trial_state()))
        esi_trial_step(ESI_TRIAL_EVENT_DISMISS, ESI_TRIAL_RULE_NONE);
    esi_control_clear();
    esi_promotion_reset();
    if (esi_phase_is_on_trial(before.phase))
        esi_responses_end_period(ESI_RESPONSES_OF_TRIAL);
    else
        esi_responses_end_period(is_good ? ESI_RESPONSES_OF_REPLACED : ESI_RESPONSES_OF_GOOD);
}

/* ---- the record ---- */

void esi_trial_promote(void)
{
    const bool was_on_trial = esi_version_is_on_trial();
    esi_trial_follow_record();
    esi_promotion_reset();
    esi_responses_end_period(was_on_trial ? ESI_RESPONSES_OF_PROMOTED : ESI_RESPONSES_OF_GOOD);
    esi_release_set_left(NULL);
    esi_trial_file_forget();
    esi_release_note_clear(ESI_NOTE_START_SKIPPED);
}

void esi_trial_follow_record(void)
{
    if (!version_is_good(esi_version_current))
        esi_trial_step(ESI_TRIAL_EVENT_BEGIN, ESI_TRIAL_RULE_NONE);
    else if (esi_version_is_on_trial())
        esi_trial_step(ESI_TRIAL_EVENT_END, ESI_TRIAL_RULE_NONE);
}

void esi_trial_update_files(void)
{
    esi_trial_file_update();
    esi_killed_trials_update();
}
