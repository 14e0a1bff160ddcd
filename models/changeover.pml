/* changeover.pml - processes go from one version to another: all of them, or none (upgrade/switch/member_safe_point.c,
 * upgrade/switch/changeover.c).
 *
 * Member 0 may call member 1, and both have a state to convert, which may fail. Member 2 is lazy. Member 3
 * begins at any time. The leader may make member 0 lazy while it is late. Each step under the lock is atomic
 * here.
 *
 * Proved: no process begins a message in the old version after another one has run the new one; no message is
 * lost to a converted state; all end in one version; the leader and the members do not wait for each other
 * for ever.
 * BUG=1  the leader does not release a member that a late one calls
 * BUG=2  a member that is held handles messages
 * BUG=3  lazy members get their flag only after the commit
 * BUG=4  a process that begins during the change does not make itself a member */
#ifndef BUG
#define BUG 0
#endif
#define N 4
#define LAZY_ONE 2
#define NEW_ONE 3

mtype = { NONE, PREPARED, COMMITTED, UNDONE, OUT, LAZY, FREE, ASKED, SUSPENDED, RESUMED, DONE };
mtype phase = NONE;
mtype state[N] = OUT;
bool has_begun[N], has_flag[N], is_new[N];
byte total[N], converted[N];   /* the state, and its converted copy */
byte mail[N] = 1;
bool is_called, new_has_run, has_failed;

#define is_late(i) (state[i] == ASKED || state[i] == RESUMED)
#define are_late (is_late(0) || is_late(1) || is_late(NEW_ONE))
#define are_free (state[0] == FREE || state[1] == FREE || state[NEW_ONE] == FREE)
#define is_over(i) (state[i] == OUT || state[i] == DONE)

inline safe_point(me) {
    has_flag[me] = false;
    if
    :: state[me] == LAZY && phase == COMMITTED -> is_new[me] = true; state[me] = DONE
    :: state[me] == ASKED && phase == PREPARED -> converted[me] = total[me]; state[me] = SUSPENDED
    :: state[me] == ASKED && phase == PREPARED -> has_failed = true; state[me] = DONE
    :: state[me] == SUSPENDED && phase == COMMITTED -> assert(converted[me] == total[me]); is_new[me] = true; state[me] = DONE
    :: (state[me] == SUSPENDED || state[me] == RESUMED) && phase == UNDONE -> state[me] = DONE
    :: state[me] == RESUMED && phase != UNDONE -> state[me] = FREE
    :: else
    fi
}

inline begin_message(me) {
    assert(is_new[me] || !new_has_run);
    new_has_run = new_has_run || is_new[me];
    total[me]++
}

#define may_handle(me) (!has_flag[me] && (state[me] != SUSPENDED || BUG == 2))

proctype member(byte me) {
    atomic {
        has_begun[me] = true;
        if
        :: me == NEW_ONE && phase == COMMITTED -> is_new[me] = true
        :: me == NEW_ONE && phase == PREPARED && BUG != 4 -> state[me] = ASKED; has_flag[me] = true
        :: else
        fi
    }
end:
    do
    :: atomic { has_flag[me] -> safe_point(me) }
    :: atomic { may_handle(me) && mail[me] > 0 -> mail[me]--; begin_message(me) }
       if
       :: me == 0 -> is_called = true; !is_called
       :: else
       fi
    :: atomic { me == 1 && may_handle(me) && is_called -> begin_message(me); is_called = false }
    od
}

#define each(what) for (i : 0 .. N - 1) { what }

init {
    byte i;
    bool skips;
    if :: skips = true :: skips = false fi;
    atomic { run member(0); run member(1); run member(LAZY_ONE); run member(NEW_ONE) }
    has_begun[0] && has_begun[1] && has_begun[LAZY_ONE];
    phase = PREPARED;
    each(atomic { if :: has_begun[i] && state[i] == OUT -> state[i] = (i == LAZY_ONE -> LAZY : FREE) :: else fi });
    do
    :: atomic { !has_failed && !are_late && are_free -> each(if :: state[i] == FREE -> state[i] = ASKED; has_flag[i] = true :: else fi) }
    :: atomic { BUG != 1 && !has_failed && is_late(0) && is_called && state[1] == SUSPENDED -> state[1] = RESUMED; has_flag[1] = true }
    :: atomic { !has_failed && skips && state[0] == ASKED -> state[0] = LAZY }
    :: atomic { has_failed ->
           phase = UNDONE;
           each(if :: state[i] == SUSPENDED || state[i] == RESUMED -> has_flag[i] = true :: else -> state[i] = DONE fi);
           break }
    :: atomic { !has_failed && !are_late && !are_free ->
           phase = COMMITTED;
           each(if :: !is_over(i) && (BUG != 3 || i != LAZY_ONE) -> has_flag[i] = true :: else fi);
           break }
    od;
    has_flag[LAZY_ONE] = true;
    has_begun[NEW_ONE] && is_over(0) && is_over(1) && is_over(LAZY_ONE) && is_over(NEW_ONE);
    each(assert(is_new[i] == (phase == COMMITTED)))
}
