/* search.pml - schedulers that spin, and the wake-ups that are left out meanwhile (proc/schedule/steal.h).
 *
 * A holder queues JOBS processes that are each worth a wake-up, and never comes back. As many other schedulers sleep, or search.
 * One that gets a process never comes back either. There is no watchdog. The poller and the parks are in sleep.pml.
 *
 * Proved: every process runs.
 * BUG=1  a scheduler that stops spinning does not read the queues
 * BUG=2  it reads them before it stops counting as one that spins
 * BUG=3  a thief wakes no scheduler for what it leaves */
#ifndef BUG
#define BUG 0
#endif
#define JOBS 3

byte waiting, spinning;
bool is_idle[JOBS];

/* rouse_is_needed() and esi_rouse_one() */
inline rouse()
{
    if
    :: spinning == 0 ->
        i = 0;
        do
        :: atomic { i < JOBS && is_idle[i] -> is_idle[i] = false; i = 0; break }
        :: atomic { i < JOBS && !is_idle[i] -> i++ }
        :: atomic { i == JOBS -> i = 0; break }
        od
    :: else
    fi
}

inline rouse_for_waiting()
{
    if :: waiting > 0 -> rouse() :: else fi
}

inline steal()
{
    atomic { if :: waiting > 0 -> waiting--; has_work = true :: else fi };
    if :: has_work && BUG != 3 -> rouse_for_waiting() :: else fi
}

active [JOBS] proctype scheduler()
{
    byte i;
    bool has_work;
    do
    :: has_work -> break
    :: else ->
        steal();
        if
        :: atomic { !has_work && spinning < 2 -> spinning++ };
            steal();
            if :: BUG == 2 -> rouse_for_waiting() :: else fi;
            spinning--;
            if :: BUG != 1 && BUG != 2 -> rouse_for_waiting() :: else fi
        :: true
        fi;
        if
        :: !has_work ->
            is_idle[_pid] = true;
            if :: waiting > 0 -> is_idle[_pid] = false :: else -> !is_idle[_pid] fi
        :: else
        fi
    od
}

/* Several processes may reach the queue at once, with one wake-up. */
active proctype holder()
{
    byte i;
    waiting++; rouse();
    waiting = waiting + JOBS - 1; rouse()
}
