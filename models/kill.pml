/* kill.pml - the states of proc/process/end_state.h: both delays of a kill, with a lock, a destructor and stranding,
 * and the pause for a kept es_defer() function, which frees what a linked child has borrowed.
 *
 * The process runs any few steps of C, and then waits for a message. A limit may expire, and another process may
 * kill it, at any time. Each timer may expire at any time, too. A step that is atomic here is in the runtime, or
 * happens while the watchdog has caught the worker outside it: hand_over.pml proves that these exclude each other.
 *
 * Proved, with the invariants of end_state.h:
 *   I1, I2  the process is doomed once; its links are notified once, and after its destructor unless it is stranded
 *   I3      the destructor runs once, after the code, and is not interrupted
 *   I4      a limit leaves the lock held only after its 30 s. Another kill does so only at a wait, or after its second
 *   I5      no kill is lost, so every run ends
 *   I6      the function runs once if a wait has ended the code, and otherwise never: after the child has stopped,
 *           and before the destructor. Only its timer cuts it off
 *           a process handles no message after an explicit kill
 *
 * BUG=1   the kill of a limit is handled like any other
 * BUG=2   the last unlock does not send the postponed kill again
 * BUG=3   a postponed kill has no timer
 * BUG=4   the watchdog does not postpone the kill of a running holder
 * BUG=5   a stranded process keeps the lock that it has waited for
 * BUG=6   an interrupt under a lock is not deferred
 * BUG=7   a wait does not handle a deferred kill first
 * BUG=8   the watchdog interrupts a destructor
 * BUG=9   a stranded process notifies its links again
 * BUG=10  the watchdog runs the destructor of a stranded process
 * BUG=11  the function does not wait for the child
 * BUG=12  the function has no timer
 * BUG=13  the watchdog interrupts the function because the process is doomed
 * BUG=14  interrupted code keeps its function
 * BUG=15  the end, which starts again after the function is cut off, runs it again
 * BUG=16  a process that is stranded in the function is not notified as exited */
#ifndef BUG
#define BUG 0
#endif
#define STEPS 5

mtype = { RUNTIME, OWN_CODE, STUCK, DESTRUCTOR, GONE }; /* where the process is; STUCK is in libc */
mtype = { DEFER, DEFER_STUCK };                         /* the same in the function */
mtype = { NO_LIMIT, SENT, POSTPONED, FINAL };           /* the kill of the limit */

mtype place = OWN_CODE, limit = NO_LIMIT;
bool is_killed;                      /* an explicit kill is in the inbox */
bool has_lock, is_limit_known;       /* the latter is ESI_KILL_DUE_LIMIT */
bool is_deferred, is_overdue;
bool is_doomed, is_ending, is_stranded;
bool is_interrupted;                 /* the handler of the kill signal has left the code */
bool has_waited_killed, has_code = true;
bool has_ended_in_wait;              /* so its frames are intact */
bool has_child = true, is_child_signalled;
bool is_paused, is_late;             /* the latter: the function's second has passed */
byte destructions, notifications, defer_runs;

#define LIMIT_WAITS (limit == SENT && has_lock && !is_doomed && BUG != 1)
#define MUST_END    (is_killed || limit == FINAL || (limit == SENT && !LIMIT_WAITS))

/* esi_limit_kill_postpone() */
inline postpone()
{
    is_limit_known = is_limit_known || limit == SENT;
    if
    :: LIMIT_WAITS -> limit = POSTPONED
    :: else
    fi
}

inline doom()
{
    assert(!is_doomed);
    is_doomed = true
}

/* esi_signals_take() */
inline handle_signals()
{
    postpone();
    if
    :: MUST_END && !is_doomed -> doom()
    :: else
    fi
}

inline notify()
{
    assert(is_doomed);
    assert(is_stranded || destructions == 1);
    notifications++;
    assert(notifications == 1)
}

inline destroy()
{
    assert(!has_code);
    assert(!has_child);
    assert(!is_paused);
    assert(defer_runs == has_ended_in_wait);
    destructions++;
    assert(destructions == 1)
}

/* lock_check_limit(). The wait may have lasted long enough to strand the process. */
inline take_lock()
{
    place = OWN_CODE;
    has_lock = true;
    if
    :: is_limit_known && is_stranded && BUG != 5 -> has_lock = false; goto ends
    :: is_limit_known && !is_stranded -> postpone()
    :: else
    fi
}

/* lock_remove(): the last unlock is a safe point. A stranded process continues to its next runtime call. */
inline release_lock()
{
    has_lock = false;
    if
    :: limit == POSTPONED && BUG != 2 -> limit = SENT
    :: else
    fi;
    if
    :: (is_limit_known || is_deferred) && !is_stranded ->
        handle_signals();
        if
        :: is_doomed -> goto ends
        :: else
        fi
    :: else
    fi
}

/* A receive. The process is in the runtime, where the watchdog leaves it alone. */
inline wait()
{
    has_waited_killed = is_killed;
    if
    :: BUG == 7 && is_deferred
    :: else -> handle_signals()
    fi;
    if
    :: is_doomed -> has_ended_in_wait = true; goto ends
    :: else -> assert(!is_killed)
    fi
}

active proctype Process()
{
    byte steps;
    do
    :: atomic { is_interrupted -> goto ends }
    :: atomic { !is_interrupted && steps < STEPS -> steps++; wait() }
    :: atomic { !is_interrupted && steps < STEPS && !has_lock -> steps++; place = STUCK }; atomic { take_lock() }
    :: atomic { !is_interrupted && steps < STEPS && has_lock -> steps++; release_lock() }
    :: atomic { !is_interrupted && steps < STEPS -> steps++; place = STUCK }; place = OWN_CODE /* a system call */
    :: atomic { !is_interrupted && steps < STEPS -> steps++; place = STUCK };                  /* one that hangs */
        is_stranded -> goto end_stranded
    :: atomic { !is_interrupted -> place = RUNTIME; break }
    od;
    do /* it waits for good, perhaps with the lock */
    :: atomic { is_killed || limit == SENT || limit == FINAL || is_stranded -> wait() }
    od;

end_stranded:
    false;

ends:
    atomic {
        assert(is_doomed);
        assert(!has_lock || limit == FINAL || (is_killed && (has_waited_killed || is_overdue)));
        has_code = false;
        is_interrupted = false;
        is_ending = true;
        is_child_signalled = true;
        place = RUNTIME
    }
    !has_child || BUG == 11; /* esi_lender_wait(), with or without the zombie's two steps */
    if
    :: has_ended_in_wait || BUG == 14
    :: else -> goto destroys
    fi;

pauses: /* end_run_kept_defers() */
    atomic {
        assert(!has_child);
        defer_runs++;
        assert(defer_runs == 1);
        is_ending = false;
        is_paused = true;
        place = DEFER
    }
    if
    :: skip                                                     /* it returns */
    :: place = RUNTIME; is_late                                 /* it waits for good: esi_kill_cancels_defers() */
    :: skip; is_interrupted                                     /* it computes for good */
    :: place = DEFER_STUCK; place = DEFER                       /* a system call */
    :: place = DEFER_STUCK; notifications == 1; goto end_stranded /* one that hangs */
    fi;
    atomic {
        assert(!is_interrupted || is_late);
        if
        :: is_interrupted && BUG == 15 -> goto pauses
        :: else
        fi;
        is_interrupted = false;
        is_paused = false;
        is_ending = true;
        place = RUNTIME
    }

destroys:
    place = DESTRUCTOR;
    atomic { assert(!is_interrupted); destroy(); place = RUNTIME }
    atomic {
        if
        :: !is_stranded || BUG == 9 -> notify()
        :: else
        fi;
        assert(notifications == 1);
        place = GONE
    }
}

/* At least one of the two kills comes. */
active proctype Killers()
{
    if
    :: limit = SENT
    :: is_killed = true
    :: limit = SENT; is_killed = true
    :: is_killed = true; limit = SENT
    fi
}

/* The last unlock must not rely on it, so it expires only under the lock. */
active proctype LimitTimer()
{
end:
    atomic { limit == POSTPONED && has_lock && BUG != 3 -> limit = FINAL }
}

active proctype Child()
{
end:
    is_child_signalled -> has_child = false
}

/* esi_kept_defers_have_time() is false from then on. */
active proctype DeferTimer()
{
end:
    atomic { is_paused && BUG != 12 -> is_late = true }
}

#define IS_RUNNING (place == OWN_CODE || place == STUCK || (place == DESTRUCTOR && BUG == 8))

active proctype Watchdog()
{
end:
    do
    :: atomic { IS_RUNNING && limit == SENT && !is_stranded && (LIMIT_WAITS || !is_limit_known) && BUG != 4 -> postpone() }
    :: atomic { IS_RUNNING && place != STUCK && !is_interrupted && (is_doomed || MUST_END || (BUG == 4 && limit == SENT)) ->
            /* the kill signal: leave_if_safe() */
            if
            :: has_lock && !is_overdue && BUG != 6 -> is_deferred = true
            :: else ->
                is_interrupted = true;
                is_doomed = true
            fi
        }
    :: atomic { IS_RUNNING && !is_overdue && (is_deferred || place == STUCK) && (is_doomed || MUST_END || BUG == 4) ->
            is_overdue = true /* a second has passed */
        }
    :: atomic { place == STUCK && is_overdue && !is_stranded && MUST_END ->
            /* esi_worker_strand() */
            postpone();
            doom();
            is_stranded = true;
            notify();
            if
            :: BUG == 10 -> destroy()
            :: else
            fi
        }
    :: atomic { place == DEFER && !is_interrupted && (is_late || BUG == 13) -> is_interrupted = true }
    :: atomic { place == DEFER_STUCK && is_late && !is_stranded && BUG != 16 -> is_stranded = true; notify() }
    od
}
