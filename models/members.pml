/* members.pml - three elastic members lease one shard from a database (cluster/elastic/rules/member.h).
 *
 * A member joins, renews, claims, stops and releases the shard at any time, so the model covers each
 * placement, drain and yield. It may be evicted, leave, and join with a new id. One request at a time may
 * commit after its sender has given up. Server 1 is a copy of server 0 from any earlier moment. After its
 * promotion server 0 still commits, but confirms nothing.
 *
 * The model has no clock. A lease ends at any time, and a wait of 1.5 leases ends only after each lease that
 * was granted before it began. A version is a flag that says that the row has not changed since the member
 * has loaded it.
 *
 * Proved: at most one member has the shard open or stopping under a lease.
 * BUG=1  the map is swapped on a new timeline without a wait
 * BUG=2  a release does not depend on the version of the map
 * BUG=3  a shard opens because a loaded map names the member
 * BUG=4  a renewal revives a shard whose lease has ended
 * BUG=5  a renewal on a new connection needs no load
 * BUG=6  the owner's seat is loaded before the map
 * BUG=7  a seat is emptied without a wait, as for an equal name
 * BUG=8  an eviction does not depend on the version of the seat
 * BUG=9  a renewal counts although it is not confirmed
 * BUG=10 a member that yields releases the shard before that has stopped
 * BUG=11 a stopping shard keeps its lease on a server that names another owner */
#ifndef BUG
#define BUG 0
#endif
#define NOBODY 3
#define BIT(n) (1 << (n))
#define me     _pid
mtype = { CLOSED, OPEN, STOPPING, NOTHING, CLAIM, RELEASE, EVICT };

/* The servers. */
bool is_promoted, bears_timeline; /* the second: of the map of server 1 */
byte owner[2] = NOBODY, seats[2];

/* The members. The bytes are sets of them. */
mtype shard[3] = CLOSED;
byte moved;              /* connected to server 1 */
byte unloaded;           /* they have not loaded on that connection */
byte joined;             /* they have an id that was confirmed */
byte leased, old_leases; /* the second: granted by server 0 */
byte current, may_claim; /* the map has not changed since they have loaded it; its owner is gone */
byte seen_absent[3];     /* only for BUG=6 */

/* The request whose sender has given up. `late_member` is the sender, or the member to evict. */
mtype late = NOTHING;
byte late_member;

#define HAS(set, member) ((set & BIT(member)) != 0)
#define ADD(set, member)    set = set | BIT(member)
#define REMOVE(set, member) set = set & ~BIT(member)
#define primary   (is_promoted -> 1 : 0)
#define IS_LOADED (HAS(moved, me) == is_promoted && !HAS(unloaded, me))
#define IS_SETTLED (!is_promoted || bears_timeline || old_leases == 0 || BUG == 1)
#define MAY_SWAP  (IS_LOADED && IS_SETTLED && HAS(current, me) && HAS(joined, me))
#define RUNS(member) (shard[member] != CLOSED && HAS(leased, member))

inline drop_late()
{
    late = NOTHING;
    late_member = 0
}

inline write_map(new_owner)
{
    owner[primary] = new_owner;
    bears_timeline = is_promoted;
    current = 0;
    may_claim = 0;
    if
    :: late == CLAIM || (late == RELEASE && BUG != 2) -> drop_late()
    :: else
    fi
}

inline touch_seat(member)
{
    if
    :: late == EVICT && late_member == member && BUG != 8 -> drop_late()
    :: else
    fi
}

inline end_lease()
{
    REMOVE(leased, me);
    REMOVE(old_leases, me)
}

inline grant_lease()
{
    ADD(leased, me);
    if
    :: is_promoted -> REMOVE(old_leases, me)
    :: else -> ADD(old_leases, me)
    fi
}

/* To take the shard of the former id as free only adds behaviours. */
inline give_up_id()
{
    shard[me] = CLOSED;
    end_lease();
    REMOVE(joined, me);
    REMOVE(current, me);
    REMOVE(may_claim, me);
    REMOVE(seats[0], me);
    REMOVE(seats[1], me);
    owner[0] = (owner[0] == me -> NOBODY : owner[0]);
    owner[1] = (owner[1] == me -> NOBODY : owner[1]);
    if
    :: late_member == me -> drop_late()
    :: else
    fi
}

inline check()
{
    assert(RUNS(0) + RUNS(1) + RUNS(2) <= 1)
}

active [3] proctype member()
{
end:
    do
    :: d_step { /* join */
            !HAS(joined, me) && IS_LOADED;
            ADD(joined, me);
            ADD(seats[primary], me);
            grant_lease()
        }
    :: d_step { /* renew */
            HAS(joined, me) && HAS(seats[primary], me) && (IS_LOADED || (BUG == 5 && HAS(moved, me)));
            touch_seat(me);
            grant_lease();
            check()
        }
    :: d_step { /* renew on the former primary */
            BUG == 9 && is_promoted && HAS(joined, me) && !HAS(moved, me);
            ADD(leased, me);
            REMOVE(old_leases, me)
        }
    :: d_step { /* the lease ends */
            HAS(leased, me);
            end_lease();
            shard[me] = (BUG == 4 -> shard[me] : CLOSED)
        }
    :: d_step { /* load the map, and then the seats. A change of the map in between would only void the next swap */
            HAS(moved, me) == is_promoted && HAS(joined, me) == HAS(seats[primary], me);
            REMOVE(unloaded, me);
            ADD(current, me);
            if
            :: owner[primary] == NOBODY || owner[primary] == me -> ADD(may_claim, me)
            :: else ->
                if
                :: !HAS(seats[primary], owner[primary]) || HAS(seen_absent[me], owner[primary]) -> ADD(may_claim, me)
                :: else
                fi
            fi;
            seen_absent[me] = (BUG == 6 -> ~seats[primary] & 7 : 0);
            if
            :: owner[primary] == me -> shard[me] = (BUG == 3 && HAS(leased, me) && IS_SETTLED -> OPEN : shard[me])
            :: owner[primary] != me && (BUG == 11 && shard[me] == STOPPING)
            :: owner[primary] != me && (BUG == 4 && !HAS(leased, me))
            :: else -> shard[me] = CLOSED
            fi;
            check()
        }
    :: d_step { /* find the seat lost, or leave it */
            HAS(joined, me) && HAS(moved, me) == is_promoted;
            give_up_id()
        }
    :: d_step { /* claim */
            MAY_SWAP && HAS(may_claim, me) && shard[me] == CLOSED && HAS(leased, me);
            write_map(me);
            shard[me] = OPEN;
            check()
        }
    :: d_step { /* begin to stop: for a surplus, a drain, a yield, or a late renewal */
            shard[me] == OPEN;
            shard[me] = STOPPING
        }
    :: d_step {
            shard[me] == STOPPING;
            shard[me] = CLOSED
        }
    :: d_step { /* send a claim, and give up */
            late == NOTHING && MAY_SWAP && HAS(may_claim, me) && shard[me] == CLOSED;
            late = CLAIM;
            late_member = me
        }
    :: d_step { /* send a release */
            late == NOTHING && MAY_SWAP && owner[primary] == me;
            if
            :: shard[me] == CLOSED || (shard[me] == STOPPING && BUG == 10) -> late = RELEASE; late_member = me
            :: else
            fi
        }
    :: d_step { /* another member has watched this seat, and sends its eviction */
            late == NOTHING && HAS(seats[primary], me) && (!HAS(leased, me) || BUG == 7);
            late = EVICT;
            late_member = me
        }
    :: d_step { /* connect to the promoted server */
            is_promoted && !HAS(moved, me);
            ADD(moved, me);
            ADD(unloaded, me)
        }
    od
}

active proctype database()
{
end:
    do
    :: d_step {
            late != NOTHING;
            if
            :: late == CLAIM -> write_map(late_member)
            :: late == RELEASE && owner[primary] == late_member -> write_map(NOBODY)
            :: late == EVICT -> REMOVE(seats[primary], late_member)
            :: else
            fi;
            drop_late()
        }
    :: d_step {
            !is_promoted;
            owner[1] = owner[0];
            seats[1] = seats[0]
        }
    :: d_step { /* what server 0 has no longer matters, since it confirms nothing */
            !is_promoted;
            is_promoted = true;
            owner[0] = NOBODY;
            seats[0] = 0;
            current = 0;
            may_claim = 0;
            drop_late()
        }
    od
}
