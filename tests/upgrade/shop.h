/* tests/upgrade/shop.h - what the tests share with the versions of the module `shop`. */
#ifndef TESTS_UPGRADE_SHOP_H
#define TESTS_UPGRADE_SHOP_H

#include <engset.h>
#include <stdatomic.h>

ES_ATOMS(till, clerk, porter, gate, news, staff, crowd, root, add, total, edition, via, start, change, open_,
         told, note, crash, fine, looper, reactor, owner, logger, blocker, pointer, listen_, ask, sender,
         tills, slow, read_);
ES_ATOMS(converse, guest, piped, leftover);

enum conversion { CONVERTS, FAILS, CRASHES, HANGS };

struct shop_switches {
    _Atomic int conversion;    /* of a till whose total is 13 */
    _Atomic int crashes_in;    /* this version's till crashes at `add`, */
    _Atomic int errs_in;       /* answers it with an error, */
    _Atomic int is_slow_in;    /* or late */
    _Atomic int breaks_in;     /* its receipts break their contract */
    _Atomic bool prints_aside; /* a process of its own writes each receipt */
    _Atomic int isolates_in;   /* its root has one child, which is isolated */
    _Atomic int fails_to_start_in;
    _Atomic int destructors; /* that have run */
    _Atomic bool blocker_runs, blocker_may_end;
};

static inline struct shop_switches *shop_switches(void)
{
    return es_persistent("shop", sizeof(struct shop_switches));
}

#endif
