/* remote_link.pml - a link between processes of two nodes, whose connection may be lost at any moment
 * (cluster/signal/link_table.c, link/link.c).
 *
 * Each process has its half of the link: none, LINKED, or UNLINKING until the ACK with that id comes. A
 * connection delivers signals in order. When it is lost, so are all signals in transit. Each node notices the
 * loss at its own time. Then a linked process gets an EXIT with `noconnection`, and a pending UNLINK counts
 * as acknowledged. The next signal makes a new connection; a node reads nothing from it before it has noticed
 * the end of the old one.
 *
 * Proved for both processes: no EXIT comes after es_unlink() has returned, unless the process has linked
 * again or received a LINK; when no signal is in transit, both are linked or neither is.
 * BUG=1  an ACK takes the half away whatever its id
 * BUG=2  the loss of the connection leaves a half that is UNLINKING
 * BUG=3  a node takes signals of the new connection before it has noticed the end of the old one
 * BUG=4  the loss of the connection also notifies a process that has unlinked */
#define NONE   0
#define LINKED 1
#define CALLS  3
#define LOSSES 2
#ifndef BUG
#define BUG 0
#endif
mtype = { LINK, UNLINK, ACK };

chan to[2] = [8] of { mtype, byte };
bool is_lost[2];                          /* the connection is, and this node has not noticed */
byte half[2], calls[2], unlink_id[2], losses;
bool may[2];                              /* may an EXIT come: it linked, or a LINK came, since it unlinked */

/* What a node sends before it notices the loss is lost, too. */
inline send(kind, number)
{
    if
    :: !is_lost[me] -> to[other]!kind, number
    :: else
    fi
}

inline link()
{
    may[me] = true;
    if
    :: half[me] == LINKED
    :: else -> half[me] = LINKED; send(LINK, 0)
    fi
}

inline unlink()
{
    if
    :: half[me] == LINKED ->
        may[me] = false;
        unlink_id[me]++;
        half[me] = LINKED + unlink_id[me];
        send(UNLINK, half[me])
    :: else
    fi
}

inline handle()
{
    to[me]?kind, number;
    if
    :: kind == LINK -> if :: half[me] == NONE -> half[me] = LINKED; may[me] = true :: else fi
    :: kind == UNLINK ->
        if :: half[me] == LINKED -> half[me] = NONE :: else fi;
        send(ACK, number)
    :: kind == ACK -> if :: half[me] == number || (BUG == 1 && half[me] != NONE) -> half[me] = NONE :: else fi
    fi;
    kind = 0; number = 0
}

/* entry_ended() of link_table.c */
inline notice()
{
    is_lost[me] = false;
    if
    :: half[me] == LINKED || (BUG == 4 && half[me] > LINKED) -> assert(may[me]); half[me] = NONE
    :: half[me] > LINKED && BUG != 2 -> half[me] = NONE
    :: else
    fi
}

proctype Process(byte me)
{
    byte other = 1 - me, number;
    mtype kind;
end:    do
    :: atomic { nempty(to[me]) && (!is_lost[me] || BUG == 3) -> handle() }
    :: atomic { is_lost[me] -> notice() }
    :: atomic { calls[me] < CALLS -> calls[me]++; if :: link() :: unlink() fi }
    od
}

proctype Network()
{
    mtype kind;
    byte number;
end:    do
    :: atomic { losses < LOSSES && !is_lost[0] && !is_lost[1] ->
            losses++;
            do
            :: nempty(to[0]) -> to[0]?kind, number
            :: nempty(to[1]) -> to[1]?kind, number
            :: empty(to[0]) && empty(to[1]) -> break
            od;
            kind = 0; number = 0;
            is_lost[0] = true; is_lost[1] = true }
    od
}

#define IS_QUIET (empty(to[0]) && empty(to[1]) && !is_lost[0] && !is_lost[1])

init
{
    atomic { run Process(0); run Process(1); run Network() };
    atomic { IS_QUIET && timeout -> assert(half[0] <= LINKED && half[0] == half[1]) }
}
