/* placement.pml - where processes run (proc/schedule/placement.c, and its callers in steal.c, runnable.c and watchdog.c).
 *
 * Two schedulers and N processes. Time goes in ticks of the watchdog. In each tick each scheduler that is awake takes one step, in any order.
 * A process may wake another one, use up its turn, wait, or compute until a spare thread takes its scheduler. At each pick a scheduler may
 * decide to share or not, and the last receiver may have run anywhere. Only the watchdog and rule 2 wake a scheduler: the other wake-ups
 * come sooner. The processes are alike, so a queue is a length, and the model follows one process. A step is a whole turn, so the process in
 * the next slot joins the queue at its end. The locks are in steal.pml, the wake-ups in sleep.pml.
 *
 * Proved, each as a bound on the ticks:
 *   no process starves: the followed one leaves the queues after WAIT_MAX ticks at most;
 *   no scheduler sleeps with a process in its own queue or slot;
 *   no scheduler idles while work that is worth moving waits. It takes a process before the next tick from the queue or the shared slot of a
 *   holder that does not come back, and from a queue of two or more. If that one's scheduler keeps, it waits PAUSE ticks longer at most.
 * The bounds for a queue of two or more begin anew when its scheduler begins or ceases to share.
 * BUG=1  each decision puts the offer off
 * BUG=2  a scheduler keeps its queue although its holder does not come back
 * BUG=3  a process that follows its receiver does not wake that scheduler
 * BUG=4  a process that follows its receiver goes to the front of the queue
 * BUG=5  the watchdog wakes no scheduler for an offer
 * BUG=6  the watchdog does not count the shared slot
 * BUG=7  a thief does not take the shared slot */
#ifndef BUG
#define BUG 0
#endif
#define N        4
#define PAUSE    3                              /* the longest one: PAUSE_MAX_NS */
#define HANDOVER 3                              /* a process keeps its scheduler for so many ticks more at most */
#define WAIT_MAX ((N - 1) * (HANDOVER + 1))     /* each other process has one turn */
#define NOWHERE  2
#define STARVES(k) (is_starving[k] && !has_picked[k])
#define WAITING(k) (length[k] + (slot[k] == SHARED))
mtype = { SHARES, KEEPS, OFFERS, EMPTY, PRIVATE, SHARED };

mtype state[2] = SHARES, slot[2] = EMPTY;
byte length[2], offer_in[2], computed[2], asleep = N - 1;
bool runs[2], is_idle[2], is_starving[2], has_picked[2];
byte place = NOWHERE, ahead, waited;            /* of the followed process: its queue, the processes before it, its ticks there */
/* Ticks in a row at which the other scheduler had no process, and this queue had two or more; one waited behind a process that computes. */
byte unused[2], stuck[2];
hidden byte count, i;

/* Any process that joins a queue may be the one that is followed from now on. */
inline push(k)
{
    if
    :: place == NOWHERE -> place = k; ahead = length[k]
    :: true
    fi;
    length[k]++
}

inline pop(k)
{
    length[k]--;
    if
    :: place == k && ahead == 0 -> place = NOWHERE; waited = 0
    :: place == k && ahead > 0 -> ahead--
    :: else
    fi
}

inline set_state(k, value)
{
    if :: (state[k] == SHARES) != (value == SHARES) -> unused[k] = 0 :: else fi;
    state[k] = value
}

/* placement_move(). The pause may have any length; a short one is like a long one that is nearly over. */
inline move(from, to)
{
    set_state(to, (state[from] == SHARES -> SHARES : KEEPS));
    if :: offer_in[to] = 1 :: offer_in[to] = PAUSE fi;
    offer_in[from] = offer_in[to]
}

/* esi_make_runnable_after_turn() and esi_placement_of_sender() */
inline after_turn(k)
{
    if
    :: push(k)
    :: state[k] != SHARES && !STARVES(1 - k) ->
        move(k, 1 - k);
#if BUG == 4
        length[1 - k]++;
        if :: place == 1 - k -> ahead++ :: else fi;
#else
        push(1 - k);
#endif
#if BUG != 3
        is_idle[1 - k] = false
#endif
    fi
}

/* esi_placement_update() */
inline update(k)
{
    if
    :: set_state(k, SHARES)
    :: offer_in[k] == 0 -> set_state(k, OFFERS)
    :: offer_in[k] > 0 -> set_state(k, KEEPS); offer_in[k] = (BUG == 1 -> PAUSE : offer_in[k])
    fi
}

/* steal_from() and esi_placement_may_steal(): the thief runs the first process of its loot and queues the rest. */
inline steal(k, victim)
{
    if
    :: WAITING(victim) == 0
    :: WAITING(victim) == 1 && !STARVES(victim)                         /* it is about to run there */
    :: WAITING(victim) > 1 || (WAITING(victim) == 1 && (STARVES(victim) || state[victim] != KEEPS)) ->
        if
        :: state[victim] == SHARES || (BUG != 2 && STARVES(victim)) -> runs[k] = true
        :: else ->
            if :: runs[k] = (state[victim] == OFFERS) :: was_busy -> runs[k] = true /* rule 3 */ fi;
            state[victim] = KEEPS
        fi
    fi;
    if
    :: runs[k] && length[victim] > 0 ->
        d_step {
            count = (length[victim] + 1) / 2 - 1;
            pop(victim);
            length[victim] = length[victim] - count;
            length[k] = count;
            if
            :: place == victim && ahead < count -> place = k
            :: place == victim && ahead >= count -> ahead = ahead - count
            :: else
            fi
        };
        move(victim, k)
    :: runs[k] && length[victim] == 0 && BUG != 7 -> slot[victim] = EMPTY; move(victim, k)
    :: else -> runs[k] = false
    fi
}

inline step(k)
{
    if
    :: is_idle[k]
    :: runs[k] && computed[k] < HANDOVER -> computed[k]++
    :: !is_idle[k] ->
        if :: runs[k] -> after_turn(k) :: runs[k] -> asleep++ :: else fi;
        if :: slot[k] != EMPTY -> slot[k] = EMPTY; push(k) :: else fi;
        was_busy = runs[k]; runs[k] = false; computed[k] = 0; has_picked[k] = true;
        update(k);
        if
        :: length[k] > 0 -> pop(k); runs[k] = true
        :: else -> steal(k, 1 - k)
        fi;
        was_busy = false;
        if :: runs[k] && asleep > 0 -> asleep--; slot[k] = (state[k] == SHARES -> SHARED : PRIVATE) :: true fi;
        if :: !runs[k] -> is_idle[k] = true :: else -> unused[1 - k] = 0 fi;
        if :: length[k] < 2 -> unused[k] = 0 :: else fi
    fi
}

/* spread.c, and the bounds */
inline tick()
{
    for (i : 0 .. 1) {
        assert(!is_idle[i] || (length[i] == 0 && slot[i] == EMPTY));
        unused[i] = (!runs[1 - i] && length[i] > 1 -> unused[i] + 1 : 0);
        stuck[i] = (!runs[1 - i] && WAITING(i) > 0 && computed[i] > 0 -> stuck[i] + 1 : 0);
        assert(unused[i] <= (state[i] == SHARES -> 1 : PAUSE + 1));
        assert(stuck[i] <= 1);
        is_starving[i] = !has_picked[i];
        has_picked[i] = false;
        if :: offer_in[i] > 0 -> offer_in[i]-- :: else fi
    }
    for (i : 0 .. 1) {
        if
        :: (BUG == 6 -> length[i] : WAITING(i)) > 0 && (STARVES(i) || state[i] == SHARES || (BUG != 5 && state[i] == OFFERS)) ->
            is_idle[1 - i] = false
        :: else
        fi
    }
    if :: place != NOWHERE -> waited++ :: else fi;
    assert(waited <= WAIT_MAX)
}

init
{
    bit me, is_second, was_busy;
    runs[0] = true;
    do
    :: atomic {
        if :: !is_second -> me = 0 :: me = 1 - me fi;
        step(me);
        if :: is_second -> d_step { tick() }; me = 0 :: else fi;
        is_second = !is_second
    }
    od
}
