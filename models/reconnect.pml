/* reconnect.pml - two nodes connect, disconnect and reconnect, also at the same time (cluster/conn/arbiter.h,
 * cluster/conn/setup.c, port/share.c).
 *
 * Each attempt has a socket, a dialer on one node, and an acceptor on the other. The process that gets the
 * socket writes one numbered message, and may then disconnect. When it exits, its reader stops; then the
 * descriptor is closed, and `nodedown` is sent. Node 1 has the greater name. No wait has a timeout, but a dialer
 * may give up after it has sent its proof. The first attempt may go to a former address, which never answers.
 *
 * Proved: no reader uses a closed descriptor; messages arrive in order, and only from the connection that is
 * up; no connection that the peer still uses is replaced; unless a dialer has given up, no attempt waits for
 * ever, except one to a silent address while the peer does not connect.
 * BUG=1  the descriptor is closed before the reader has stopped
 * BUG=2  a connection is acknowledged before it is recorded
 * BUG=3  the last claim wins, whatever its serial number
 * BUG=4  a reconnect counts as simultaneous until the previous connection is up
 * BUG=5  a connection is up before the process of the previous one has exited
 * BUG=6  a node dials although it has admitted a handshake of the peer
 * BUG=7  both nodes reject a simultaneous attempt
 * BUG=8  an attempt counts as simultaneous before it has a socket
 * BUG=9  an incoming connection does not interrupt an attempt that has no socket */
#define ATTEMPTS 3
#ifndef BUG
#define BUG 0
#endif
mtype = { WAITING, GREETING, PROVING, AUTHENTICATED, NAME, OK, NOK, ALIVE, PROOF, ACK };

/* Attempt k, from 1, has the ends 2k and 2k + 1, on the nodes 0 and 1. A process has the number of its end. */
#define ENDS   (2 * ATTEMPTS + 2)
#define node   (me & 1)
#define BIT(n) (1 << (n))
#define step   steps[me / 2]
#define IS_CLOSED(end) (closed & BIT(end))
#define IS_KILLED      (conn[node] != me)
#define IS_SUPERSEDED  (IS_KILLED || phase[node] == AUTHENTICATED)

mtype steps[ATTEMPTS + 1];          /* the last message of each handshake */
byte unread[ENDS], socket[ENDS];    /* the message at an end; the end that a process uses */
byte closed, reading;               /* sets of ends */
byte conn[2], serial[2], up[2];     /* the connection table; the end between `nodeup` and `nodedown` */
mtype phase[2] = WAITING;
byte pending[2], lost[2];           /* sets of processes */
byte last_serial[2], sent[2], received[2], attempts;
bool has_given_up;

inline lose(process)
{
    if
    :: conn[node] == process ->
        lost[node] = lost[node] | BIT(process);
        conn[node] = 0;
        serial[node] = 0;
        phase[node] = WAITING
    :: else
    fi
}

inline close(end)
{
    closed = closed | BIT(end)
}

/* The rest of a connection process, which has socket[me] or was killed. */
inline serve()
{
    atomic {
        if
        :: IS_KILLED
        :: !IS_KILLED && (lost[node] == 0 || BUG == 5) ->
            up[node] = socket[me];
            reading = reading | BIT(socket[me]);
            sent[node]++;
            unread[socket[me] ^ 1] = sent[node]
        fi
    }
    atomic {
        if
        :: BUG != 1 || !IS_KILLED -> reading = reading & ~BIT(socket[me])
        :: else
        fi;
        lose(me)
    }
    atomic {
        close(socket[me]);
        up[node] = (up[node] == socket[me] -> 0 : up[node]);
        lost[node] = lost[node] & ~BIT(me);
        socket[me] = 0
    }
}

proctype acceptor(byte me)
{
    byte mine;
    atomic { /* esi_arbiter_admit() */
        if
        :: phase[node] == GREETING || (BUG == 4 && conn[node] && !up[node]) ->
            step = (node == 1 || BUG == 7 -> NOK : OK)
        :: else -> step = (phase[node] == WAITING -> OK : ALIVE)
        fi;
        if
        :: step == NOK -> goto done
        :: else
        fi;
        pending[node] = pending[node] | BIT(me);
        last_serial[node]++;
        mine = last_serial[node]
    }
#if BUG == 2
    atomic { step == PROOF || IS_CLOSED(me ^ 1) -> step = (step == PROOF -> ACK : step) }
#endif
    atomic { /* esi_arbiter_claim() */
        step == PROOF || step == ACK || IS_CLOSED(me ^ 1);
        pending[node] = pending[node] & ~BIT(me);
        if
        :: (step != PROOF && step != ACK) || (serial[node] > mine && BUG != 3) -> close(me); goto done
        :: else
        fi;
        if
        :: phase[node] == AUTHENTICATED ->
            assert(IS_CLOSED(socket[conn[node]] ^ 1));
            lose(conn[node])
        :: else
        fi;
        conn[node] = (conn[node] -> conn[node] : me);
        phase[node] = AUTHENTICATED;
        serial[node] = mine;
        socket[conn[node]] = me;
        step = ACK;
        if
        :: conn[node] != me -> goto done
        :: else
        fi
    }
    serve();
done:
}

proctype dialer(byte me)
{
    atomic {
        if
        :: IS_SUPERSEDED -> goto use
        :: !IS_SUPERSEDED && !lost[node] && (!pending[node] || BUG == 6) ->
            phase[node] = GREETING;
            step = NAME;
            run acceptor(me ^ 1)
        :: !IS_SUPERSEDED && me / 2 == 1 -> /* the silent address */
            phase[node] = (BUG == 8 -> GREETING : WAITING);
end:        conn[1 - node] || IS_SUPERSEDED;
            (IS_SUPERSEDED && BUG != 9) || has_given_up;
            goto fail
        fi
    }
    atomic {
        step != NAME;
        if
        :: step == NOK || (step == ALIVE && (pending[node] || IS_SUPERSEDED)) ->
            close(me);
            IS_SUPERSEDED || has_given_up;
            goto fail
        :: else
        fi
    }
    atomic {
        if
        :: IS_SUPERSEDED -> close(me); goto use
        :: !IS_SUPERSEDED && !pending[node] ->
            phase[node] = PROVING;
            last_serial[node]++;
            serial[node] = last_serial[node];
            step = PROOF
        fi
    }
    atomic {
        if
        :: step == ACK && !IS_SUPERSEDED -> phase[node] = AUTHENTICATED; socket[me] = me; goto use
        :: IS_SUPERSEDED || (step != ACK && IS_CLOSED(me ^ 1)) -> close(me)
        :: !has_given_up -> has_given_up = true; close(me)
        fi
    }
fail:
    atomic {
        if
        :: IS_SUPERSEDED
        :: else -> lose(me)
        fi
    }
use:
    serve()
}

/* A signal for a node without a connection process starts one. */
active [2] proctype senders()
{
end:
    do
    :: atomic {
            !conn[_pid] && attempts < ATTEMPTS;
            attempts++;
            conn[_pid] = 2 * attempts + _pid;
            run dialer(conn[_pid])
        }
    od
}

/* One for each end: the senders have the pids 0 and 1. */
active [2 * ATTEMPTS] proctype reader()
{
end:
    do
    :: d_step {
            (reading & BIT(_pid)) && unread[_pid];
            assert(!IS_CLOSED(_pid));
            assert(up[_pid & 1] == _pid);
            assert(unread[_pid] > received[_pid & 1]);
            received[_pid & 1] = unread[_pid];
            unread[_pid] = 0
        }
    od
}
