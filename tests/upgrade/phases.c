/* phases.c - the state machine of trial/trial.h, in the orders of events that a real node produces only in a race. */
#include "expect.h"
#include "proc/schedule/schedule.h"
#include "story.h"
#include "upgrade/trial/trial.h"

#define STEP(event, rule) esi_trial_step(ESI_TRIAL_EVENT_##event, ESI_TRIAL_RULE_##rule)

#define EXPECT_STATE(in_phase, with_rule)                               \
    do {                                                                \
        EXPECT_INT(esi_trial_state().phase, ESI_TRIAL_##in_phase);      \
        EXPECT_INT(esi_trial_state().rule, ESI_TRIAL_RULE_##with_rule); \
    } while (0)

static void raise_alarm(struct esi_trial_state judged, enum esi_trial_rule rule)
{
    esi_enter();
    esi_trial_raise_alarm(judged, rule);
    esi_leave();
}

/* Returns the state of the trial. */
static struct esi_trial_state begin_trial(void)
{
    esi_trial_clear();
    STEP(BEGIN, NONE);
    return esi_trial_state();
}

STORY(the_first_alarm_keeps_its_rule_until_it_is_dismissed, "")
{
    const struct esi_trial_state judged = begin_trial();
    raise_alarm(judged, ESI_TRIAL_RULE_HANG);
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    STEP(BEGIN, NONE);
    EXPECT_STATE(FALLING_BACK, HANG);
    STEP(FAIL, NONE);
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    EXPECT_STATE(STUCK, HANG);
    STEP(DISMISS, NONE);
    EXPECT_STATE(ON_TRIAL, NONE);
}

STORY(an_alarm_after_the_promotion_has_no_effect, "")
{
    const struct esi_trial_state judged = begin_trial();
    STEP(END, NONE);
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    EXPECT_STATE(GOOD, NONE);
}

STORY(only_an_alarm_of_the_control_and_for_its_rule_fails_it, "")
{
    const struct esi_trial_state judged = begin_trial();
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    STEP(CONTROL, CRASHES);
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    raise_alarm(esi_trial_state(), ESI_TRIAL_RULE_TIMEOUTS);
    EXPECT_STATE(CONTROL, CRASHES);
    raise_alarm(esi_trial_state(), ESI_TRIAL_RULE_CRASHES);
    EXPECT_STATE(CONTROL_FAILED, CRASHES);
}

STORY(a_late_alarm_of_the_control_causes_no_fallback, "")
{
    begin_trial();
    STEP(CONTROL, CRASHES);
    const struct esi_trial_state judged = esi_trial_state();
    STEP(BEGIN, NONE);
    raise_alarm(judged, ESI_TRIAL_RULE_CRASHES);
    EXPECT_STATE(ON_TRIAL, NONE);
}

STORY(a_supervisor_is_spared_only_during_a_canary, "")
{
    esi_trial_set_canary(true); /* in an earlier node */
    esi_trial_clear();
    EXPECT(!esi_trial_spare_supervisor());
    esi_trial_set_canary(true);
    EXPECT(!esi_trial_has_spared_supervisor());
    EXPECT(esi_trial_spare_supervisor());
    EXPECT(esi_trial_spare_supervisor());
    EXPECT(esi_trial_has_spared_supervisor());
    esi_trial_set_canary(false);
    EXPECT(!esi_trial_spare_supervisor());
}
