/* file_hold.pml - two calls wait for a file while a thread closes its descriptor (src/port/file_hold.h). A call that
 * had its hold before the close began never uses a closed number. No thread touches a freed hold, and in the end each
 * hold is freed and the duplicate is closed. The model leaves out the time limit of move().
 *
 * BUG=1  begin() reads the number before it counts the call
 * BUG=2  move() does not wait for the counted calls
 * BUG=3  the last call frees the hold without waiting for move()
 * BUG=4  move() takes the hold by a load and a store
 * BUG=5  the last call takes the hold by a load and a store */
#ifndef BUG
#define BUG 0
#endif
#define N         2
#define NONE      N /* call i allocates hold i, if it finds none */
#define ORIGINAL  0
#define DUPLICATE 1

bool lock, is_closing, is_closed, has_duplicate;
byte listed = NONE, done_count;
bool is_allocated[N], is_moved[N];
byte user_count[N], busy_count[N], fd[N];

inline take() { atomic { !lock -> lock = true } }

active [N] proctype call()
{
    byte hold, number;
    bool is_early, is_last, is_ours;

    take(); /* hold_ref() */
    hold = listed;
    if
    :: hold == NONE -> hold = _pid; is_allocated[hold] = true; user_count[hold] = 1; listed = hold
    :: else -> assert(is_allocated[hold]); user_count[hold]++
    fi;
    is_early = !is_closing;
    lock = false;

    do
    :: true -> /* begin(), the system call, end() */
#if BUG == 1
        number = fd[hold]; busy_count[hold]++;
#else
        busy_count[hold]++; number = fd[hold];
#endif
        assert(number != ORIGINAL || !is_closed || !is_early);
        assert(number != DUPLICATE || has_duplicate);
        assert(is_allocated[hold]);
        busy_count[hold]--
    :: break
    od;

    take(); /* hold_unref() */
    user_count[hold]--;
    is_last = (user_count[hold] == 0);
#if BUG == 5
    is_ours = (is_last && listed == hold); listed = (is_ours -> NONE : listed);
#else
    atomic { is_ours = (is_last && listed == hold); listed = (is_ours -> NONE : listed) };
#endif
    lock = false;
    if
    :: is_last ->
        assert(busy_count[hold] == 0);
        is_ours || is_moved[hold] || BUG == 3;
        if
        :: !is_ours -> assert(fd[hold] == DUPLICATE); has_duplicate = false
        :: else
        fi;
        is_allocated[hold] = false
    :: else
    fi;
    done_count++
}

active proctype closer()
{
    byte hold;
    is_closing = true;
#if BUG == 4
    hold = listed; listed = NONE;
#else
    atomic { hold = listed; listed = NONE };
#endif
    if
    :: hold != NONE ->
        has_duplicate = true;
        fd[hold] = DUPLICATE;
        busy_count[hold] == 0 || BUG == 2;
        atomic { assert(is_allocated[hold]); is_moved[hold] = true }
    :: else
    fi;
    is_closed = true;

    done_count == N;
    assert(!has_duplicate);
    for (hold : 0 .. N - 1) { assert(!is_allocated[hold]) }
}
