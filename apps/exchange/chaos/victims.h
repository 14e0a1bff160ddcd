/* exchange/victims.h - chooses processes that work for a call, and makes them crash by a bug. */
#ifndef EXCHANGE_VICTIMS_H
#define EXCHANGE_VICTIMS_H

#include <engset.h>
#include "bugs.h"

/* All five bugs in random order, then again: after 5 N crashes there were N of each. It begins as zeros. */
struct bug_bag {
    int bugs[BUG_LOOP + 1], left;
};

/* Writes at most `most` calls that still work for their telephones to `out`, and returns how many.
 * It lists all processes of calls, which takes milliseconds with thousands of them. Process only. */
int victims_draw(es_pid *out, int most);

/* Notes `victim` in the journal, and sends it {crash, Bug}: it executes the bug itself, in the middle of its
 * work. An endless loop is killed after 20 ms, as an operator would do. Process only. */
void victim_crash(es_pid victim, struct bug_bag *bag);

/* Notes `repeats CALL-ID`, and makes `victim` and each of its successors crash, until the exchange ends the
 * call. Notes `survives CALL-ID` if it does not. The Call-ID must fit into the process's label, as those of
 * SIPp do. Waits meanwhile. Process only. */
void victim_crash_repeatedly(es_pid victim, struct bug_bag *bag);

#endif
