/* hand_over.pml - how a worker and the watchdog agree on who holds the scheduler (proc/schedule/enter.c, proc/schedule/worker_threads.c).
 *
 *   worker, entering the runtime:   in_runtime = 1; barrier; lost?  then, under the lock: what was decided, and taking note of it
 *   watchdog, under the lock:       lost = what; barrier; in_runtime?  then: put back as it was, or: look again, and give away or strand
 *                                   A worker that has seen `lost` and waits for the lock counts as outside.
 *   the end of a turn, no lock:     the watchdog exchanges NOT for TURN, the worker TURN for NOT
 *
 * Proved: the scheduler has one user at a time; who uses it holds it; a worker waits as stranded only if it was stranded; nobody is
 * stranded for what another slice did. The watchdog makes a sleeping thread dedicated (affinity/dedicated.h) at the hand-over or later,
 * and the worker or its stranding ends that. Proved: the count of dedicated threads is exact, and one that is back is not counted.
 * BUG=1  the worker waits for the lock, and looks at `lost` after it gave it back: an attempt under way then counts as decided
 * BUG=2  an attempt that fails sets `lost` to NOT instead of what it was
 * BUG=3  the watchdog does not look again at what it read before it caught the worker
 * BUG=4  the end of a turn overwrites any value of `lost`
 * BUG=5  the worker clears any value of `lost` as if it were TURN
 * BUG=6  the worker still counts as outside when it has given the lock back
 * BUG=7  the watchdog dedicates a thread that it has found asleep, without catching it
 * BUG=8  a stranded thread stays dedicated */
#define NOT       0
#define SCHEDULER 1
#define STRANDED  2
#define TURN      3
#define NOBODY    0
#define WORKER    1
#define SPARE     2
#ifndef BUG
#define BUG 0
#endif
#define SLICES    3
#define ATTEMPTS  4

byte lost = NOT, holder = WORKER, lent = NOBODY, users = 0, slice = 0;
bool in_runtime = true, awaits_decision = false, is_locked = false, is_stranded = false, is_over = false;

byte dedicated_count = 0;
bool is_dedicated = false;

inline dedicate() { if :: !is_dedicated -> dedicated_count++; is_dedicated = true :: else fi }
inline release() { if :: is_dedicated -> is_dedicated = false; dedicated_count-- :: else fi }
inline lock() { atomic { !is_locked -> is_locked = true } }
inline unlock() { is_locked = false }
inline use() { users++; assert(users == 1); users-- }

proctype Worker()
{
    byte decided;
    bool must_settle;
    do
    :: slice < SLICES ->
        slice++;
        in_runtime = false;                     /* leave: user code runs ... */
        do                                      /* ... and may be interrupted by the kill signal, which finds nothing to do */
        :: in_runtime = true; in_runtime = false
        :: break
        od;
        in_runtime = true;                      /* enter */
        decided = NOT;
        must_settle = (lost != NOT);
        atomic { if :: must_settle && (lost == TURN || BUG == 5) -> lost = NOT; must_settle = false :: else fi };
        if
        :: must_settle ->
            awaits_decision = true;
#if BUG == 1
            lock(); awaits_decision = false; unlock();
            decided = lost;
            if :: decided == SCHEDULER -> lost = NOT :: else fi
#else
            lock();
            awaits_decision = (BUG == 6);
            decided = lost;
            if :: decided == SCHEDULER -> lost = NOT :: else fi;
            unlock();
            awaits_decision = false
#endif
        :: else
        fi;
        if
        :: decided == STRANDED -> lock(); assert(is_stranded && dedicated_count == 0); unlock(); goto over
        :: else
        fi;
        if
        :: decided == SCHEDULER && holder != WORKER ->
            /* among the spares, until it is lent one */
            release();
            atomic { lent == NOBODY && holder == NOBODY -> holder = WORKER }
        :: else
        fi;
        assert(holder == WORKER && dedicated_count == 0);
        use()
    :: else -> break
    od;
over:
    is_over = true
}

/* Uses the scheduler that it gets, and lets it be lent again. */
proctype Spare()
{
    do
    :: holder == SPARE -> use(); atomic { holder = NOBODY }
    :: is_over -> break
    od
}

proctype Watchdog()
{
    byte i = 0, before, seen_slice;
    bool seen_holds, may;
    do
    :: i < ATTEMPTS && !is_over ->
        i++;
        seen_slice = slice;
        if
        :: atomic { if :: lost == NOT || BUG == 4 -> lost = TURN :: else fi }    /* end the turn */
        :: lock();                                              /* hand over */
            seen_holds = (holder == WORKER);
            if
            :: seen_holds && (lost == NOT || lost == TURN) ->
                before = lost;
                lost = SCHEDULER;
                if
                :: !in_runtime || awaits_decision ->
                    assert(holder == WORKER || BUG == 0);
                    if
                    :: holder == WORKER -> holder = SPARE /* it computes */
                    :: holder == WORKER -> dedicate(); holder = SPARE
                    :: else -> lost = NOT
                    fi
                :: else -> lost = before
                fi
            :: else
            fi;
            unlock()
        :: holder != WORKER && !in_runtime ->                   /* it has fallen asleep without a scheduler */
#if BUG == 7
            dedicate()
#else
            lock();
            before = lost;
            lost = STRANDED;
            if :: (!in_runtime || awaits_decision) && holder != WORKER -> dedicate() :: else fi;
            lost = before;
            unlock()
#endif
        :: seen_slice > 0 -> lock();                            /* strand who ran slice `seen_slice` */
            seen_holds = (holder == WORKER);
            if
            :: !seen_holds ->
                before = lost;
                lost = STRANDED;
                if
                :: !in_runtime || awaits_decision ->
#if BUG == 3
                    may = true;
#else
                    may = (slice == seen_slice && holder != WORKER);
#endif
                    if
                    :: may ->
                        assert(slice == seen_slice);
#if BUG != 8
                        release();
#endif
                        is_stranded = true; unlock(); break
                    :: else -> lost = (holder == WORKER -> NOT : SCHEDULER)
                    fi
                :: else ->
#if BUG == 2
                    lost = NOT
#else
                    lost = before
#endif
                fi
            :: else
            fi;
            unlock()
        fi
    :: else -> break
    od
}

init
{
    atomic { run Worker(); run Spare(); run Watchdog() };
    (is_over || is_stranded)
}
