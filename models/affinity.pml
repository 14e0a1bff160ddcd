/* affinity.pml - how workers route processes that keep their threads (proc/affinity, proc/schedule/route.c and
 * idle_workers.c).
 *
 * Two schedulers share three workers. Each process runs for a few time slices, and may keep its thread in each wait.
 * It keeps it for an address that it may share, for a lock, or for a pin. The OS may refuse a thread. An atomic sequence
 * stands for the node's lock. Proved: a resident runs only on its own thread; a thread with a resident runs another process
 * only after it was refused a dedicated thread, and with a lock or a pin only after the OS has refused one; a process that
 * keeps its dedicated thread from wait to wait never shares it; a pinned process never continues after another one on its
 * thread; a recursive lock has one holder; no pin is granted past the limit; no thread exits with a resident; and
 * every process finishes.
 * BUG=1  the picker runs another worker's resident itself
 * BUG=2  a worker with a resident runs another process without trying to pass its scheduler on
 * BUG=3  a worker becomes idle with processes in its own queue
 * BUG=4  the picker queues a resident for a busy worker, and does not wake that worker's scheduler
 * BUG=5  the picker releases the lock between finding a worker busy and queueing its resident
 * BUG=6  a thread stops being dedicated when its process resumes
 * BUG=7  a shared spare exits like any other spare
 * BUG=8  a worker that becomes a spare stays dedicated
 * BUG=9  the thread of a lock's holder is not exempt from the limit
 * BUG=10 a process takes the lock that its neighbour holds
 * BUG=11 es_pin() accepts a thread that has another resident
 * BUG=12 a pinned process continues although its pin is broken
 * BUG=13 es_pin() ignores the limit */
#ifndef BUG
#define BUG 0
#endif
#define SCHEDULERS 2
#define WORKERS    3
#define PROCESSES  2
#define SLICES     3
#define LIMIT      1
#define NONE       255

mtype = {busy, spare, shared, reserved, retired};

mtype idle[WORKERS];
byte holds[WORKERS], lent[WORKERS], given[WORKERS], residents[WORKERS];
bool is_dedicated[WORKERS], is_roused[SCHEDULERS];
byte dedicated_count, finished_count;

/* A process waits in the queue of a scheduler, in that of a worker, or in neither. */
byte queued_on[PROCESSES], pinned_on[PROCESSES], home[PROCESSES], slices[PROCESSES];
bool is_promised[PROCESSES]; /* it has had a dedicated thread, and has needed it in each wait since */

/* One recursive lock, whose owner is a thread. Process 1 may pin itself. */
byte lock_thread = NONE, lock_holder = NONE, pin_thread = NONE;
bool has_refused, is_pin_broken, has_pin_seen_other;

#define HAS_WAITING_HOLDER(x) (lock_holder != NONE && home[lock_holder] == x)
#define IS_EXCLUSIVE(x)       ((pin_thread == x && !is_pin_broken) || (BUG != 9 && HAS_WAITING_HOLDER(x)))
#define HAS_WORK(s, w) (queued_on[0] == s || queued_on[1] == s || pinned_on[0] == w || pinned_on[1] == w)
#define ALL_FINISHED   (finished_count == PROCESSES)

inline dedicated_begin(x)
{
    if
    :: !is_dedicated[x] && (dedicated_count < LIMIT || IS_EXCLUSIVE(x)) -> is_dedicated[x] = true; dedicated_count++
    :: else
    fi;
    for (i : 0 .. PROCESSES - 1) {
        is_promised[i] = is_promised[i] || (is_dedicated[x] && home[i] == x && residents[x] == 1)
    }
}

inline dedicated_end(x)
{
    dedicated_count = dedicated_count - is_dedicated[x];
    is_dedicated[x] = false
}

inline idle_enter(scheduler)
{
#if BUG != 3
    for (i : 0 .. PROCESSES - 1) {
        if
        :: pinned_on[i] == me -> pinned_on[i] = NONE; queued_on[i] = scheduler; is_roused[scheduler] = true
        :: else
        fi
    }
#endif
    if
    :: residents[me] == 0 ->
#if BUG != 8
        dedicated_end(me);
#endif
        idle[me] = spare
    :: else ->
        dedicated_begin(me);
        idle[me] = (is_dedicated[me] -> reserved : shared)
    fi;
    assert(idle[me] != spare || !is_dedicated[me]);
    i = 0
}

inline scheduler_move(first)
{
    assert(idle[to] != retired);
    idle[to] = busy;
    lent[to] = holds[me];
    given[to] = first;
    holds[me] = NONE
}

/* A spare, a shared one or a new thread. */
#define IS_FREE(x)    (idle[x] != busy && idle[x] != reserved)
#define HAS_SUCCESSOR (IS_FREE(0) || IS_FREE(1) || IS_FREE(2))

inline successor_find()
{
    to = (IS_FREE(0) -> 0 : (IS_FREE(1) -> 1 : 2));
    assert(IS_FREE(to));
    if :: idle[to] == retired -> idle[to] = spare :: else fi
}

/* Sets `p` to NONE if another thread runs it. */
inline route()
{
    if
    :: home[p] == me
#if BUG == 1
    :: home[p] != me && home[p] != NONE
#else
    :: home[p] != me && home[p] != NONE ->
        atomic {
            if :: residents[me] == 0 -> dedicated_end(me) :: else fi;
            to = home[p];
            if
            :: idle[to] != busy -> scheduler_move(p); idle_enter(lent[to]); to = NONE
#if BUG == 5
            :: else
            fi
        };
        atomic {
            if
            :: to == NONE
#endif
            :: else -> pinned_on[p] = to
            fi;
            p = NONE
        };
#if BUG != 4
        atomic { if :: to != NONE && holds[to] != NONE -> is_roused[holds[to]] = true :: else fi };
#endif
        to = 0
#endif
    :: atomic { home[p] == NONE && residents[me] == 0 -> dedicated_end(me) }
    :: home[p] == NONE && residents[me] > 0 ->
#if BUG != 2
        atomic { dedicated_begin(me); was_refused = !is_dedicated[me]; i = 0 };
        atomic {
            if
            :: is_dedicated[me] && HAS_SUCCESSOR -> successor_find(); scheduler_move(p); idle_enter(lent[to]); p = NONE; to = 0
            :: is_dedicated[me] && (!HAS_SUCCESSOR || !has_refused) -> /* the OS refuses a successor */
                has_refused = true;
                dedicated_end(me);
                was_refused = true;
                is_promised[1 - p] = false;
                is_pin_broken = is_pin_broken || pin_thread == me
            :: else -> assert(!HAS_WAITING_HOLDER(me))
            fi
        }
#else
        skip
#endif
    fi
}

inline run_slice()
{
    atomic {
        assert(home[p] == NONE || home[p] == me);
        for (i : 0 .. PROCESSES - 1) {
            assert(i == p || home[i] != me || (!is_promised[i] && (was_refused || home[p] == me)))
        }
        i = 0;
        was_refused = false;
        if :: home[p] == me -> home[p] = NONE; residents[me]-- :: else fi;
#if BUG == 6
        if :: residents[me] == 0 -> dedicated_end(me) :: else fi;
#endif
    };
    atomic {
        if
        :: p == 0 -> has_pin_seen_other = has_pin_seen_other || pin_thread == me
        :: p == 1 && is_pin_broken && BUG != 12 -> slices[p] = SLICES - 1 /* it exits with system_limit */
        :: else -> assert(!has_pin_seen_other)
        fi;
        if
        :: lock_holder == p -> lock_holder = NONE; lock_thread = NONE
        :: lock_holder == NONE -> lock_holder = p; lock_thread = me
        :: BUG == 10 && lock_thread == me && lock_holder != p -> assert(false) /* libc would admit it */
        :: lock_holder != p /* it does not want the lock, or waits for its neighbour */
        fi;
        if
        :: p == 1 && pin_thread == NONE && (residents[me] == 0 || BUG == 11) &&
           (is_dedicated[me] || dedicated_count < LIMIT || BUG == 13) ->
            dedicated_count = dedicated_count + !is_dedicated[me];
            assert(is_dedicated[me] || dedicated_count <= LIMIT);
            is_dedicated[me] = true;
            pin_thread = me
        :: true /* it needs no pin, or waits for one */
        fi
    };
    /* ES_BLOCKING: the process continues without a scheduler. */
    atomic {
        if
        :: p == 0 && slices[p] == 0 && residents[me] == 0 && dedicated_count == 0 && HAS_SUCCESSOR ->
            dedicated_begin(me); successor_find(); scheduler_move(NONE); to = 0; i = 0
        :: true
        fi
    };
    atomic {
        slices[p]++;
        if
        :: slices[p] == SLICES ->
            finished_count++;
            is_promised[p] = false;
            if :: lock_holder == p -> lock_holder = NONE; lock_thread = NONE :: else fi;
            if :: p == 1 -> pin_thread = NONE :: else fi
        :: else ->
            if
            :: home[p] = me; residents[me]++
            :: lock_holder != p && (p == 0 || pin_thread == NONE) -> is_promised[p] = false
            fi;
            if :: queued_on[p] = 0 :: queued_on[p] = 1 fi; /* where it is woken, or the thief */
            is_roused[queued_on[p]] = true
        fi;
        p = NONE
    }
}

proctype Worker(byte me)
{
    byte p = NONE, to, i;
    bool was_refused;
    do
    :: ALL_FINISHED -> break
    :: holds[me] == NONE ->
        atomic {
            if :: lent[me] == NONE && idle[me] == busy -> idle_enter(0) :: else fi
        };
        atomic {
            if
            :: lent[me] != NONE -> holds[me] = lent[me]; p = given[me]; lent[me] = NONE; given[me] = NONE
            :: idle[me] == spare || (BUG == 7 && idle[me] == shared) -> assert(residents[me] == 0); idle[me] = retired
            :: ALL_FINISHED
            fi
        }
    :: atomic { holds[me] != NONE && p == NONE && pinned_on[0] == me -> pinned_on[0] = NONE; p = 0 }
    :: atomic { holds[me] != NONE && p == NONE && pinned_on[1] == me -> pinned_on[1] = NONE; p = 1 }
    :: atomic { holds[me] != NONE && p == NONE && queued_on[0] == holds[me] -> queued_on[0] = NONE; p = 0 }
    :: atomic { holds[me] != NONE && p == NONE && queued_on[1] == holds[me] -> queued_on[1] = NONE; p = 1 }
    :: atomic { holds[me] != NONE && p == NONE && !HAS_WORK(holds[me], me) -> is_roused[holds[me]] = false };
        is_roused[holds[me]] || ALL_FINISHED /* sleep.pml has the details */
    :: p != NONE ->
        route();
        if :: p != NONE -> run_slice() :: else fi
    od
}

init
{
    byte k;
    atomic {
        for (k : 0 .. PROCESSES - 1) { queued_on[k] = 0; pinned_on[k] = NONE; home[k] = NONE }
        for (k : 0 .. WORKERS - 1) {
            holds[k] = (k < SCHEDULERS -> k : NONE);
            idle[k] = (k < SCHEDULERS -> busy : retired);
            lent[k] = NONE;
            given[k] = NONE;
            run Worker(k)
        }
    }
}
