/* outbox.pml - the messages of one entity to another (es_entity_post): a sender, a receiver and several relays.
 *
 * The sender stores its unsent messages, and a link with the last number that it has used. The receiver stores a
 * deduplication record with the highest number that it has applied. A relay opens at the receiver for a token. Then it
 * fetches from the sender and delivers, until the sender tells it to close. It may pause between any two steps, so each
 * request may come late. It may also begin again at any time, as after a lost answer.
 *
 * A run is a series of consecutive fences of one node. A new run begins at any moment. The former holder keeps its
 * copy and still takes requests, as if its clock had stopped. A commit is one step here: entity.pml shows that a late
 * one is decided before the next load. The row's version protects nothing here, because the row may be absent.
 * Either entity may be deleted, and the operator may drop the oldest message.
 *
 * Proved: a message is applied at most once, and in order. It leaves the outbox only when it is applied or dropped. A
 * record exists only while its link does. From each state, one undisturbed relay leaves no message, link or record.
 * BUG=1  the token is not checked
 * BUG=2  a close does not void the tokens
 * BUG=3  a close voids them only if it drops a record
 * BUG=4  a token of another run is accepted
 * BUG=5  the relay opens after it has fetched
 * BUG=6  a fetch that changes nothing does not commit
 * BUG=7  a close that changes nothing does not commit
 * BUG=8  a close drops a record that is higher than its number
 * BUG=9  a close names the last acknowledged number, not the last used one
 * BUG=10 a late `closed` removes each link that has no messages
 * BUG=11 the numbers begin again after a deletion
 * BUG=12 a number lacks the run
 * BUG=13 the sender repeats a write in another run
 * BUG=14 the receiver repeats a write in another run
 * BUG=15 a deletion removes the outbox
 * BUG=16 a deletion removes the record
 * BUG=17 the record is not checked
 * BUG=18 the relay goes on after a delivery has failed */
#ifndef BUG
#define BUG 0
#endif
#ifndef MESSAGES
#define MESSAGES 2
#endif
#ifndef RELAYS
#define RELAYS 2
#endif
#ifndef RUNS
#define RUNS 2 /* of each side */
#endif

/* The copy of the present holder is the stored one. */
#define PRESENT 0
#define FORMER  1

mtype = { fetching, delivering, closing };
typedef sender { byte outbox, link }; /* a set of messages; a number, or 0 */
typedef receiver { byte run_id, record };
/* `token` is the run that has issued it; 0: it is void. `phase` is 0 before the open. */
typedef relay { mtype phase; byte token, batch, acknowledged, closed };

sender senders[2];
receiver receivers[2];
relay relays[RELAYS];
byte sender_run = 1, counter, posts, last_acknowledged;
byte numbers[MESSAGES];
byte applied, dropped; /* sets of messages */
bool is_over;
hidden byte i, oldest, new_outbox, new_link, new_record, steps;

#define ME                  relays[c]
#define SENDER_COMMITS(h)   (h == PRESENT || BUG == 13)
#define RECEIVER_COMMITS(h) (h == PRESENT || BUG == 14)
#define HAS_SENDER(h)       (h == PRESENT || sender_run > 1)
#define HAS_RECEIVER(h)     receivers[h].run_id
#define IS_TOKEN_VALID(h)   (BUG == 1 || ME.token == receivers[h].run_id || BUG == 4 && ME.token)

inline find_oldest(set) { oldest = 0; do :: set & 1 << oldest -> break :: else -> oldest++ od; skip }
inline begin_again(c) { ME.phase = 0; ME.token = 0; ME.batch = 0; ME.acknowledged = 0; ME.closed = 0 }
inline store_copy(h) { senders[h].outbox = new_outbox; senders[h].link = new_link }
inline store_sender(h) { store_copy(h); store_copy(PRESENT) }
inline store_record(h, number) { receivers[h].record = number; receivers[PRESENT].record = number }

inline check()
{
    assert((senders[PRESENT].outbox | applied | dropped) == (1 << posts) - 1);
    assert(senders[PRESENT].link || !receivers[PRESENT].record)
}

inline open(c, h) { ME.token = (BUG == 5 -> 0 : receivers[h].run_id); ME.phase = fetching }

inline fetch(c, h)
{
    new_outbox = senders[h].outbox; new_link = senders[h].link;
    for (i : 0 .. MESSAGES - 1) { new_outbox = (numbers[i] <= ME.acknowledged -> new_outbox & ~(1 << i) : new_outbox) };
    new_link = (ME.closed && !new_outbox && (new_link <= ME.closed || BUG == 10) -> 0 : new_link);
    if
    :: SENDER_COMMITS(h) || BUG == 6 && new_outbox == senders[h].outbox && new_link == senders[h].link ->
        if
        :: SENDER_COMMITS(h) -> store_sender(h)
        :: else
        fi;
        last_acknowledged = (BUG == 9 && ME.acknowledged > last_acknowledged -> ME.acknowledged : last_acknowledged);
        ME.acknowledged = 0; ME.closed = 0;
        if
        :: new_outbox -> ME.batch = new_outbox; ME.phase = delivering
        :: !new_outbox && new_link -> ME.closed = new_link; ME.phase = closing
        :: else -> begin_again(c)
        fi
    :: else -> begin_again(c)
    fi
}

inline deliver(c, h)
{
    find_oldest(ME.batch);
    if
    :: receivers[h].record >= numbers[oldest] && BUG != 17
    :: else ->
        if
        :: (receivers[h].record || IS_TOKEN_VALID(h)) && RECEIVER_COMMITS(h) ->
            assert(applied < 1 << oldest);
            applied = applied | 1 << oldest; store_record(h, numbers[oldest])
        :: else ->
            if
            :: BUG == 18 && ME.batch != 1 << oldest
            :: else -> begin_again(c)
            fi
        fi
    fi;
    if
    :: ME.phase ->
        ME.acknowledged = numbers[oldest]; ME.batch = ME.batch & ~(1 << oldest);
        ME.phase = (ME.batch -> delivering : fetching)
    :: else
    fi
}

#define CLOSE_NUMBER     (BUG == 9 -> last_acknowledged : ME.closed)
#define DROPS_RECORD(h) (receivers[h].record && (receivers[h].record <= CLOSE_NUMBER || BUG == 8))

inline close(c, h)
{
    for (i : 0 .. RELAYS - 1) {
        if
        :: relays[i].token == receivers[h].run_id && BUG != 2 && (BUG != 3 || DROPS_RECORD(h)) -> relays[i].token = 0
        :: else
        fi
    };
    if
    :: RECEIVER_COMMITS(h) ->
        new_record = (DROPS_RECORD(h) -> 0 : receivers[h].record);
        store_record(h, new_record); ME.phase = fetching
    :: !RECEIVER_COMMITS(h) && BUG == 7 && !DROPS_RECORD(h) -> ME.phase = fetching
    :: else -> begin_again(c)
    fi
}

/* The next request of relay `c` reaches the holder `h` of its entity. */
inline step(c, h)
{
    if
    :: !ME.phase -> open(c, h)
    :: ME.phase == fetching -> fetch(c, h)
    :: ME.phase == delivering -> deliver(c, h)
    :: ME.phase == closing -> close(c, h)
    fi;
    check()
}

proctype run_relay(byte c)
{
end:
    do
    :: d_step { !is_over -> step(c, PRESENT) }
    :: d_step { !is_over && (ME.phase == fetching -> HAS_SENDER(FORMER) : HAS_RECEIVER(FORMER)) -> step(c, FORMER) }
    :: d_step { ME.phase -> begin_again(c) }
    :: d_step { BUG == 5 && ME.phase == delivering && !ME.token -> ME.token = receivers[PRESENT].run_id }
    od
}

init {
    byte c;
    atomic {
        receivers[PRESENT].run_id = 1;
        for (c : 0 .. RELAYS - 1) { run run_relay(c) };
        c = 0
    }
end:
    do
    /* One relay works alone, and all is gone. */
    :: d_step {
           BUG == 0 -> begin_again(c); steps = 0;
           do
           :: senders[PRESENT].link -> step(c, PRESENT); steps++; assert(steps <= MESSAGES + 5)
           :: else -> break
           od;
           assert(!senders[PRESENT].outbox);
           /* The search ends here, in few different states. */
           for (i : 0 .. RELAYS - 1) { begin_again(i) };
           senders[FORMER].outbox = 0; senders[FORMER].link = 0; receivers[FORMER].record = 0;
           is_over = true
       };
       break
    :: d_step {
           posts < MESSAGES -> counter++;
           numbers[posts] = (BUG == 12 -> 0 : sender_run * MESSAGES) + counter;
           senders[PRESENT].outbox = senders[PRESENT].outbox | 1 << posts; senders[PRESENT].link = numbers[posts];
           posts++
       }
    :: d_step {
           senders[PRESENT].outbox -> find_oldest(senders[PRESENT].outbox);
           senders[PRESENT].outbox = senders[PRESENT].outbox & ~(1 << oldest); dropped = dropped | 1 << oldest
       }
    /* The sender is deleted, or the receiver. */
    :: d_step {
           counter = (BUG == 11 && !senders[PRESENT].link -> 0 : counter);
           senders[PRESENT].outbox = (BUG == 15 -> 0 : senders[PRESENT].outbox);
           check()
       }
    :: d_step { receivers[PRESENT].record = (BUG == 16 -> 0 : receivers[PRESENT].record) }
    /* A new run. The counter is that of another node. */
    :: d_step {
           sender_run < RUNS -> sender_run++; counter = 0;
           senders[FORMER].outbox = senders[PRESENT].outbox; senders[FORMER].link = senders[PRESENT].link
       }
    :: d_step {
           receivers[PRESENT].run_id < RUNS ->
           receivers[FORMER].run_id = receivers[PRESENT].run_id; receivers[FORMER].record = receivers[PRESENT].record;
           receivers[PRESENT].run_id++
       }
    od
}
