/* failover.pml - a sender and a receiver in one database that goes back in time, and a receiver that changes its version.
 * outbox.pml has the concurrent relays and their tokens; here is one relay.
 *
 * At any moment the database is copied, as by a standby or a backup. From then on there are two timelines, and each
 * entity's connection may change between them at any moment. In a restore both change once. Only version 2 knows the
 * second message.
 *
 * Proved for each timeline: a message is applied at most once, and only if it was posted there. It leaves the outbox only
 * when it is applied there.
 * BUG=1  the relay does not compare the two timelines
 * BUG=2  the receiver commits on another timeline than that of the open
 * BUG=3  the sender commits on another timeline than that of the first fetch
 * BUG=4  an entity keeps its state on another timeline without comparing it
 * BUG=5  a message that the receiver does not know counts as applied */
#ifndef BUG
#define BUG 0
#endif
#define MESSAGES 2
#define NONE     2

mtype = { fetching, delivering, closing };
typedef timeline { byte posted, removed, applied, recorded; bool has_link }; /* numbers of messages */

timeline stored[2];
bit sender_at, receiver_at;
bool is_copied;
byte version = 1;
/* The relay. */
mtype phase;
byte sender_bound = NONE, receiver_bound, next, last, acknowledged, closed;

#define S stored[sender_at]
#define R stored[receiver_at]
#define SENDER_COMMITS   (sender_bound == NONE || sender_bound == sender_at || BUG == 3)
#define RECEIVER_COMMITS ((receiver_bound == receiver_at || BUG == 2) && (receiver_bound == sender_bound || BUG == 1))
#define IS_SOUND(t)      (stored[t].removed <= stored[t].applied && stored[t].applied <= stored[t].posted)

inline begin_again() { phase = 0; sender_bound = NONE; next = 0; last = 0; acknowledged = 0; closed = 0 }

inline fetch()
{
    sender_bound = (sender_bound == NONE -> sender_at : sender_bound);
    S.removed = (acknowledged > S.removed -> acknowledged : S.removed);
    next = S.removed + 1; last = S.posted;
    S.has_link = S.has_link && (next <= last || closed != last);
    if
    :: next <= last -> phase = delivering
    :: next > last && S.has_link -> phase = closing
    :: else -> begin_again()
    fi
}

inline deliver()
{
    if
    :: R.recorded >= next -> acknowledged = next
    :: R.recorded < next && next <= version -> assert(R.applied == next - 1); R.applied++; R.recorded = next; acknowledged = next
    :: R.recorded < next && next > version && BUG == 5 -> R.recorded = next; acknowledged = next
    :: else -> last = 0
    fi;
    next++;
    phase = (next <= last -> delivering : fetching)
}

init {
end:
    do
    :: d_step { S.posted < MESSAGES -> S.posted++; S.has_link = true }
    :: d_step { !phase -> receiver_bound = receiver_at; phase = fetching }
    :: d_step { phase == fetching && SENDER_COMMITS -> fetch() }
    :: d_step { phase == delivering && RECEIVER_COMMITS -> deliver() }
    :: d_step { phase == closing && RECEIVER_COMMITS -> R.recorded = (R.recorded <= last -> 0 : R.recorded); closed = last; phase = fetching }
    :: d_step { phase -> begin_again() }
    :: version = 3 - version
    :: d_step {
           !is_copied -> is_copied = true;
           stored[1].posted = S.posted; stored[1].removed = S.removed; stored[1].has_link = S.has_link;
           stored[1].applied = R.applied; stored[1].recorded = R.recorded
       }
    :: d_step { is_copied -> sender_at = !sender_at }
    :: d_step { is_copied -> receiver_at = !receiver_at; R.applied = (BUG == 4 -> stored[!receiver_at].applied : R.applied) }
    :: d_step { !IS_SOUND(0) || !IS_SOUND(1) -> assert(false) }
    od
}
