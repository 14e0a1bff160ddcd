/* trial.pml - the phases of upgrade/trial/trial.h: commands, fallbacks and controls, beside faults on other threads.
 *
 * The handler runs any few commands, and does its periodic work between them. Version 0 is known good at first. Two
 * processes each have one fault, which is enough to break one of two rules. A process belongs to the version
 * that was current at some moment, and is judged in several steps, as in alarm.c.
 *
 * Assumed: the fault of a version that the node has left is judged before the next version begins its trial, and before
 * the next command. A thread that stalls for longer between its comparison and its alarm causes a needless fallback.
 *
 * Proved, with the invariants of trial.h:
 *       no event occurs in a phase that forbids it
 *   I1  between two commands, the current version is on trial exactly if it is not the known good one
 *   I2  a fault of a version that is not known good finds a trial, and the known good version gets its control
 *   I3  the node falls back from a faulty version, for the rule of the first alarm, and not from one without a fault
 *   I4  only a fault of the known good version fails the control
 *
 * BUG=1  the trial begins after the commit
 * BUG=2  a switch that fails leaves the trial running
 * BUG=3  an alarm counts in the present phase, not in the one in which it was judged
 * BUG=4  the state is read after the current version
 * BUG=5  a commit dismisses any alarm
 * BUG=6  a commit dismisses no alarm
 * BUG=7  a second alarm replaces the rule
 * BUG=8  a fallback ends the trial without a control
 * BUG=9  a commit dismisses the alarm of a version without faults, even if it has seen no alarm
 * BUG=10 a promotion leaves the trial running */
#ifndef BUG
#define BUG 0
#endif
#define COMMANDS 3
#define VERSIONS 3

mtype = { GOOD, ON_TRIAL, FALLING_BACK, STUCK, CONTROL, CONTROL_FAILED };
mtype = { E_BEGIN, E_ALARM, E_DISMISS, E_FAIL, E_CONTROL, E_CONTROL_ALARM, E_END };

mtype phase = GOOD;
byte rule, current, good;
bool has_fault[VERSIONS]; /* the scores */
byte judging[VERSIONS];   /* its processes that have a fault, and have not finished with it */

/* Only for the assertions. */
bool has_alarmed[VERSIONS];
byte first_rule;

#define IS_ON_TRIAL(p) (p == ON_TRIAL || p == FALLING_BACK || p == STUCK)
#define IS_CONTROL(p)  (p == CONTROL || p == CONTROL_FAILED)

/* esi_trial_step() */
inline step(event, new_rule)
{
    d_step {
        if
        :: event == E_BEGIN && !IS_ON_TRIAL(phase) -> phase = ON_TRIAL; rule = 0
        :: event == E_ALARM && phase == ON_TRIAL -> phase = FALLING_BACK; rule = new_rule; first_rule = new_rule
        :: event == E_ALARM && phase == FALLING_BACK && BUG == 7 -> rule = new_rule
        :: event == E_DISMISS -> assert(IS_ON_TRIAL(phase)); phase = ON_TRIAL; rule = 0
        :: event == E_FAIL -> assert(phase == FALLING_BACK); phase = STUCK
        :: event == E_CONTROL -> assert(phase == ON_TRIAL || phase == FALLING_BACK); phase = CONTROL; rule = new_rule
        :: event == E_CONTROL_ALARM && phase == CONTROL -> phase = CONTROL_FAILED
        :: event == E_END -> phase = GOOD; rule = 0
        :: else
        fi
    }
}

/* alarm_count() and esi_trial_raise_alarm() */
proctype faulty(byte own_rule)
{
    mtype judged;
    byte judged_rule, version;
    bool is_current;
    atomic { version = current; judging[version]++ };
    if
    :: BUG == 4 -> has_fault[version] = true; is_current = version == current
    :: else
    fi;
    atomic {
        judged = phase;
        judged_rule = rule;
        assert(version != current || version == good || IS_ON_TRIAL(judged)) /* I2 */
    };
    if
    :: BUG != 4 -> has_fault[version] = true; is_current = version == current
    :: else
    fi;
    atomic {
        if
        :: BUG == 3 -> judged = phase; judged_rule = rule
        :: else
        fi;
        if
        :: is_current && judged == ON_TRIAL ->
            has_alarmed[version] = has_alarmed[version] || phase == ON_TRIAL;
            step(E_ALARM, own_rule)
        :: is_current && judged == CONTROL && judged_rule == own_rule ->
            assert(phase != CONTROL || version == good); /* I4 */
            step(E_CONTROL_ALARM, 0)
        :: else
        fi;
        judging[version]--
    }
}

/* esi_control_settle(), when the control has failed or its time is over */
inline settle()
{
    if
    :: IS_CONTROL(phase) -> step(E_END, 0)
    :: phase != CONTROL_FAILED
    fi
}

/* esi_trial_commit_switch() */
inline commit(is_fallback)
{
    seen = phase;
    if
    :: is_fallback && BUG != 8 -> step(E_CONTROL, before_rule)
    :: current == good && (!is_fallback || BUG == 8) -> step(E_END, 0)
    :: current != good ->
        if
        :: BUG == 5 || seen == STUCK -> step(E_DISMISS, 0)
        :: (seen == FALLING_BACK || BUG == 9) && !has_fault[current] && BUG != 6 -> step(E_DISMISS, 0)
        :: else
        fi
    fi;
    assert(!is_fallback || IS_CONTROL(phase)) /* I2 */
}

/* esi_trial_begin_switch(), the changeover, and esi_trial_abort_switch() or the commit */
inline switch_to(to, is_fallback)
{
    judging[to] == 0; /* the assumption */
    settle();
    atomic { from = current; before = phase; before_rule = rule };
    atomic { has_fault[to] = false; has_alarmed[to] = false };
    if
    :: to != good && BUG != 1 -> step(E_BEGIN, 0)
    :: else
    fi;
    if
    :: current = to;
        if
        :: to != good && BUG == 1 -> step(E_BEGIN, 0)
        :: else
        fi;
        to == good || judging[from] == 0; /* the assumption */
        commit(is_fallback)
    :: true -> /* the changeover fails */
        if
        :: !IS_ON_TRIAL(before) && IS_ON_TRIAL(phase) && BUG != 2 ->
            if
            :: IS_CONTROL(before) -> step(E_CONTROL, before_rule)
            :: else -> step(E_END, 0)
            fi
        :: else
        fi
    fi
}

active proctype handler()
{
    mtype before, seen;
    byte from, before_rule, commands, next;
    run faulty(1);
    if
    :: run faulty(1)
    :: run faulty(2)
    fi;
    do
    :: phase == FALLING_BACK ->
        assert(current != good && has_fault[current] && rule == first_rule); /* I3 */
        if
        :: switch_to(good, true)
        :: step(E_FAIL, 0)
        fi
    :: IS_CONTROL(phase) -> settle()
    :: commands < COMMANDS && judging[0] + judging[1] + judging[2] == judging[current] -> /* the assumption */
        commands++;
        if
        :: next = (current + 1) % VERSIONS; switch_to(next, false)
        :: current != good -> switch_to(good, false)
        :: current != good ->
            good = current;
            if
            :: BUG != 10 -> step(E_END, 0)
            :: else
            fi
        fi
    :: atomic { assert(IS_ON_TRIAL(phase) == (current != good)) } /* I1 */
    :: atomic { assert(phase != ON_TRIAL || !has_alarmed[current]) } /* I3 */
    od
}
