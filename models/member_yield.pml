/* member_yield.pml - three elastic members that all reach the database, but not each other, agree on who
 * holds shards (cluster/elastic/rules/placement.h).
 *
 * The links between them are chosen at the start, and change once more at any time. Member 0 is the oldest. A
 * member decides from the seats of the others, which may be out of date. The model has one shard. All
 * members have been admitted: member_join.pml has the time before that.
 *
 * Proved: the members come to rest after a bounded number of changes. Then one is eligible, the eligible ones
 * all hear each other, and one of them has the shard.
 * BUG=1  a member yields to each member that it does not hear, eligible or not, better or worse
 * BUG=2  members that hear equally many are equal, whatever their age
 * BUG=3  a member that yields keeps its shard */
#ifndef BUG
#define BUG 0
#endif
#define NOBODY      3
#define CHANGES_MAX 18
#define me          _pid

byte links = 8; /* bit n: the two members other than n hear each other. 8: not chosen yet */
byte counts[3]; /* this and the next are in the seats */
bool is_eligible[3];
byte owner = NOBODY, changes;

#define HEAR(a, b)  ((links >> (3 - (a) - (b))) & 1)
#define NEXT(n)     (((n) + 1) % 3)
#define PREVIOUS(n) (((n) + 2) % 3)
#define COUNT(n)    (HEAR(n, NEXT(n)) + HEAR(n, PREVIOUS(n)))
#define IS_BETTER(other) \
    (counts[other] > COUNT(me) || (counts[other] == COUNT(me) && other < me && BUG != 2) || BUG == 1)
#define OUTRANKS(other) (!HEAR(me, other) && (is_eligible[other] || BUG == 1) && IS_BETTER(other))
#define MUST_YIELD      (OUTRANKS(NEXT(me)) || OUTRANKS(PREVIOUS(me)))
#define ARE_APART(a, b) (is_eligible[a] && is_eligible[b] && !HEAR(a, b))
#define HAS_CAUSE(n) \
    (is_eligible[n] || (is_eligible[NEXT(n)] && !HEAR(n, NEXT(n))) || (is_eligible[PREVIOUS(n)] && !HEAR(n, PREVIOUS(n))))

active [3] proctype member()
{
end:
    do
    :: d_step { /* a renewal that changes the seat */
            links < 8 && (counts[me] != COUNT(me) || is_eligible[me] == MUST_YIELD);
            is_eligible[me] = !MUST_YIELD;
            counts[me] = COUNT(me);
            changes++;
            assert(changes <= CHANGES_MAX)
        }
    :: d_step { is_eligible[me] && owner == NOBODY; owner = me }
    :: d_step { !is_eligible[me] && owner == me && BUG != 3; owner = NOBODY }
    od
}

active proctype network()
{
    byte chosen;
    atomic { select(chosen : 0 .. 7); links = chosen; chosen = 0 }
    atomic { select(chosen : 0 .. 7); links = chosen; chosen = 0; changes = 0 }
    timeout;
    assert(owner != NOBODY && is_eligible[owner]);
    assert(!ARE_APART(0, 1) && !ARE_APART(0, 2) && !ARE_APART(1, 2));
    assert(HAS_CAUSE(0) && HAS_CAUSE(1) && HAS_CAUSE(2))
}
