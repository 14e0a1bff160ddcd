/* placement.pml - where processes run (proc/schedule/placement.c, and its callers in runnable.c, scheduler.c and watchdog.c).
 *
 * Two schedulers and N processes. Time goes in ticks of the watchdog. In each tick each scheduler that is awake takes one step, in any order.
 * A process may use up its turn, wait, wake another one, or compute until a spare thread takes its scheduler. At each pick a scheduler may be
 * talkative or not, and the last receiver may have run anywhere. Only the watchdog and rule 2 wake a scheduler: the other wake-ups come sooner.
 * The processes are alike, so a queue is a length, and the model follows one process. The locks are in steal.pml, the wake-ups in sleep.pml.
 *
 * Proved, each as a bound on the ticks:
 *   no process starves: the followed one leaves the queues after WAIT_MOST ticks at most;
 *   no scheduler sleeps with a process in its own queue;
 *   no scheduler idles while work that is worth moving waits. It takes a process before the next tick from a queue whose holder does not come
 *   back, and from a queue of two or more. If that one is talkative, it waits OFFER ticks longer at most.
 *   OFFER stands for the longer of the two times between offers, ONE_GROUP_NS.
 * The bounds for a queue of two or more begin anew when its scheduler becomes talkative or ceases to be so.
 * BUG=1  each judgement puts the offer off
 * BUG=2  a talkative scheduler keeps its queue although its holder does not come back
 * BUG=3  a process that follows its receiver does not wake that scheduler
 * BUG=4  a process that follows its receiver goes to the front of the queue
 * BUG=5  the watchdog wakes no scheduler for an offer */
#ifndef BUG
#define BUG 0
#endif
#define N         4
#define OFFER     3                             /* OFFER_NS */
#define HANDOVER  3                             /* a process keeps its scheduler for so many ticks more at most */
#define WAIT_MOST ((N - 1) * (HANDOVER + 1))    /* each other process has one turn */
#define NOWHERE   2
#define STARVES(k)     (is_starving[k] && !has_picked[k])
#define HAS_BACKLOG(k) ((length[k] > 1 && state[k] != KEEPS) || (length[k] > 0 && STARVES(k)))
mtype = { SHARES, KEEPS, OFFERS };

mtype state[2] = SHARES;
byte length[2], offer_in[2], computed[2], waiting = N - 1;
bool runs[2], is_idle[2], is_starving[2], has_picked[2];
byte place = NOWHERE, ahead, waited;            /* of the followed process: its queue, the processes before it, its ticks there */
/* Ticks in a row at which the other scheduler had no process, and this queue had two or more; had one behind a process that computes. */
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

/* Rule 3 */
inline presume_talkative(k)
{
    if :: state[k] == SHARES -> state[k] = KEEPS; offer_in[k] = OFFER; unused[k] = 0 :: else fi
}

/* esi_make_runnable_after_turn() and esi_placement_of_sender() */
inline after_turn(k)
{
    if
    :: push(k)
    :: state[k] != SHARES && !STARVES(1 - k) ->
        presume_talkative(1 - k);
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

inline share(k)
{
    if :: state[k] != SHARES -> unused[k] = 0 :: else fi;
    state[k] = SHARES;
    offer_in[k] = 0
}

/* esi_placement_judge() */
inline judge(k)
{
    if
    :: share(k)
    :: state[k] == SHARES -> presume_talkative(k)
    :: state[k] != SHARES && offer_in[k] == 0 -> state[k] = OFFERS; offer_in[k] = OFFER
    :: state[k] != SHARES && offer_in[k] > 0 ->
#if BUG == 1
        offer_in[k] = OFFER
#else
        skip
#endif
    fi
}

/* steal_from() and esi_placement_take_offer(): the thief runs the first process of its loot and queues the rest. */
inline steal(k, victim)
{
    if
    :: !HAS_BACKLOG(victim) -> count = 0
    :: else ->
        if
        :: state[victim] == SHARES || (BUG != 2 && STARVES(victim)) -> count = (length[victim] + 1) / 2
        :: else -> count = (state[victim] == OFFERS); state[victim] = KEEPS;
            if :: count > 0 -> presume_talkative(k) :: else fi
        fi
    fi;
    if
    :: count > 0 ->
        pop(victim);
        runs[k] = true;
        count--;
        length[victim] = length[victim] - count;
        length[k] = count;
        if
        :: place == victim && ahead < count -> place = k
        :: place == victim && ahead >= count -> ahead = ahead - count
        :: else
        fi
    :: else
    fi
}

inline step(k)
{
    if
    :: is_idle[k]
    :: runs[k] && computed[k] < HANDOVER -> computed[k]++
    :: !is_idle[k] ->
        if
        :: runs[k] ->
            if :: waiting > 0 -> waiting--; push(k) :: true fi;
            if :: after_turn(k) :: waiting++ fi
        :: else
        fi;
        runs[k] = false; computed[k] = 0; has_picked[k] = true;
        judge(k);
        if
        :: length[k] > 0 -> pop(k); runs[k] = true
        :: else -> steal(k, 1 - k)
        fi;
        if :: !runs[k] -> share(k); is_idle[k] = true :: else -> unused[1 - k] = 0 fi;
        if :: length[k] < 2 -> unused[k] = 0 :: else fi
    fi
}

/* spread_work(), and the bounds */
inline tick()
{
    for (i : 0 .. 1) {
        assert(!is_idle[i] || length[i] == 0);
        unused[i] = (!runs[1 - i] && length[i] > 1 -> unused[i] + 1 : 0);
        stuck[i] = (!runs[1 - i] && length[i] > 0 && computed[i] > 0 -> stuck[i] + 1 : 0);
        assert(unused[i] <= (state[i] == SHARES -> 1 : OFFER + 1));
        assert(stuck[i] <= 1);
        is_starving[i] = !has_picked[i];
        has_picked[i] = false;
        if :: offer_in[i] > 0 -> offer_in[i]-- :: else fi
    }
    for (i : 0 .. 1) {
        if
        :: HAS_BACKLOG(i) && (BUG != 5 || state[i] == SHARES || STARVES(i)) -> is_idle[1 - i] = false
        :: else
        fi
    }
    if :: place != NOWHERE -> waited++ :: else fi;
    assert(waited <= WAIT_MOST)
}

init
{
    bit me, is_second;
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
