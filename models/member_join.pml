/* member_join.pml - four elastic members start, beside members that serve and the seats of dead ones
 * (cluster/elastic/rules/placement.h, P6).
 *
 * Each member is on one of two sides, and hears the living ones of its own side. At first it is a joiner, or
 * serves, or has died while it was eligible. Those that serve are on side 0. So the starts include a first
 * one, a restart of all nodes, a replacement of dead ones, and strangers that outnumber the old members. A
 * member decides from the seats, and writes its own in a later step. Member 0 is the oldest. The model has one
 * shard.
 *
 * Proved: no member that serves yields to a joiner. The members come to rest; then the eligible ones are on
 * one side, all of that side are eligible, and one of them has the shard.
 * BUG=1  a joiner is outranked only by a better member
 * BUG=2  a joiner is also outranked by a member that is not eligible
 * BUG=3  only an admitted member evicts */
#ifndef BUG
#define BUG 0
#endif
#define N      4
#define NOBODY N
#define me     _pid

bool has_begun, has_servers;
bool is_alive[N], side[N], is_admitted[N];
bool is_taken[N], is_eligible[N]; /* these and the next are in the seats */
byte counts[N];
byte owner = NOBODY;

#define ANY(P)      (P(0) || P(1) || P(2) || P(3))
#define HEARS(a, b) (a != b && is_alive[b] && is_taken[b] && side[a] == side[b])
#define COUNT(n)    (HEARS(n, 0) + HEARS(n, 1) + HEARS(n, 2) + HEARS(n, 3))
#define IS_BETTER(n) (counts[n] > COUNT(me) || (counts[n] == COUNT(me) && n < me))
#define IS_NEW       (!is_admitted[me] && BUG != 1)
#define OUTRANKS(n) \
    (n != me && is_taken[n] && !HEARS(me, n) && (is_eligible[n] || (IS_NEW && BUG == 2)) && \
     (IS_NEW || (is_alive[n] && IS_BETTER(n)) || (!is_admitted[me] && IS_BETTER(n))))
#define MAY_EVICT(n) (is_taken[me] && is_taken[n] && !is_alive[n] && (is_admitted[me] || BUG != 3))
#define SERVES(n)    (is_alive[n] && is_eligible[n])

active [N] proctype member()
{
    bool is_writing, will_be_eligible;
    has_begun;
end:
    do
    :: d_step { is_alive[me] && !is_taken[me]; is_taken[me] = true }
    :: d_step { /* a decision that changes the seat */
            is_alive[me] && is_taken[me] && !is_writing &&
                (counts[me] != COUNT(me) || is_eligible[me] == ANY(OUTRANKS));
            will_be_eligible = !ANY(OUTRANKS);
            assert(!has_servers || will_be_eligible || !is_admitted[me]);
            is_admitted[me] = is_admitted[me] || will_be_eligible;
            is_writing = true
        }
    :: d_step {
            is_writing;
            is_eligible[me] = will_be_eligible;
            counts[me] = COUNT(me);
            is_writing = false;
            will_be_eligible = false
        }
    :: d_step { is_alive[me] && MAY_EVICT(0); is_taken[0] = false }
    :: d_step { is_alive[me] && MAY_EVICT(1); is_taken[1] = false }
    :: d_step { is_alive[me] && MAY_EVICT(2); is_taken[2] = false }
    :: d_step { SERVES(me) && (owner == NOBODY || !is_taken[owner]); owner = me }
    :: d_step { is_alive[me] && !is_eligible[me] && owner == me; owner = NOBODY }
    od
}

/* The old members have the first seats, and the last one is a joiner. */
active proctype start()
{
    byte n, old_count;
    atomic {
        select(old_count : 0 .. 3);
        for (n : 0 .. N - 1) {
            if
            :: n < old_count ->
                is_taken[n] = true;
                is_eligible[n] = true;
                is_admitted[n] = true;
                counts[n] = old_count - 1;
                owner = 0;
                if
                :: is_alive[n] = true; has_servers = true
                :: skip
                fi
            :: else ->
                is_alive[n] = true;
                if
                :: side[n] = 1
                :: skip
                fi
            fi
        }
        has_begun = true
    }
    timeout;
    assert(owner != NOBODY && SERVES(owner));
    for (n : 0 .. N - 1) {
        assert(!is_alive[n] || is_eligible[n] == (side[n] == side[owner]))
    }
}
