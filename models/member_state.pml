/* member_state.pml - three elastic members hand over the state of a service
 * (cluster/elastic/rules/singleton.h).
 *
 * members.pml proves that one copy runs at a time, so a claim is one step here. A copy that stops keeps its
 * state, and offers it to one other member. The offer may arrive at any later time, or never. A claim may
 * commit without a copy. One failover loses any suffix of the claims.
 *
 * Proved: a copy gets only the state of the copy that has run last.
 * BUG=1  a claim takes a state whatever the last number in the map is
 * BUG=2  a member keeps a state when its timeline changes
 * BUG=3  a member accepts an offer from another timeline
 * BUG=4  a claim takes the number of the map that it has loaded, without a swap at that version */
#ifndef BUG
#define BUG 0
#endif
#define CLAIMS 3
#define me     _pid

bit timeline;
byte last, copied_last; /* the number in the map, and in the standby's */
byte numbers;           /* the wall clock: no number is used twice */
byte served;            /* the number of the copy that has run last */
byte runs[3], state[3], loaded[3];
bit on[3];
byte offer, offer_to;
bit offer_timeline;

active [3] proctype member()
{
end:
    do
    :: d_step { /* load */
            !runs[me];
            state[me] = (on[me] != timeline && BUG != 2 -> 0 : state[me]);
            on[me] = timeline;
            loaded[me] = last
        }
    :: atomic { /* claim */
            numbers < CLAIMS && !runs[0] && !runs[1] && !runs[2] && on[me] == timeline && (loaded[me] == last || BUG == 4);
            numbers++;
            last = numbers;
            if
            :: runs[me] = numbers;
               assert(!state[me] || (state[me] != loaded[me] && BUG != 1) || state[me] == served);
               served = numbers;
               state[me] = 0
            :: skip /* its outcome is unknown */
            fi
        }
    :: atomic { /* stop */
            runs[me];
            state[me] = runs[me];
            runs[me] = 0;
            offer = state[me];
            offer_timeline = on[me];
            if
            :: offer_to = (me + 1) % 3
            :: offer_to = (me + 2) % 3
            fi
        }
    :: d_step { /* crash */
            runs[me] || state[me];
            runs[me] = 0;
            state[me] = 0
        }
    :: d_step { /* receive */
            offer && offer_to == me && !runs[me];
            state[me] = (offer_timeline == on[me] || BUG == 3 -> offer : state[me]);
            offer = 0;
            offer_to = 0;
            offer_timeline = 0
        }
    od
}

active proctype database()
{
end:
    do
    :: d_step { !timeline; copied_last = last }
    :: d_step { !timeline; timeline = 1; last = copied_last; copied_last = 0 }
    od
}
