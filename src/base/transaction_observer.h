/* base/transaction_observer.h - how libengset-sql reports the transactions of a handler to libengset-http,
 * and the time for which a pool has held it back.
 * Neither library links the other, so the handler registers the observer in proc/process/handler.h. Only the
 * handler's own process uses it. */
#ifndef BASE_TRANSACTION_OBSERVER_H
#define BASE_TRANSACTION_OBSERVER_H

#include <stdbool.h>
#include <stdint.h>

enum esi_transaction_event {
    ESI_TRANSACTION_BEGAN,
    ESI_TRANSACTION_ENDED, /* as its process has intended */
    ESI_TRANSACTION_FAILED, /* its COMMIT has failed, or a statement after the response has made it roll back */
};

struct esi_transaction_observer {
    void (*notify)(struct esi_transaction_observer *observer, enum esi_transaction_event event);
    /* Rolls back all open transactions of the caller, without waiting. It is set before the first event. */
    void (*roll_back)(void);
    /* Returns until when `extend` can be called. INT64_MAX: the handler has no time limit. */
    int64_t (*deadline_ns)(struct esi_transaction_observer *observer);
    /* Postpones the end of the handler's time limit. */
    void (*extend)(struct esi_transaction_observer *observer, int64_t time_ns);
    bool has_responded; /* with success, inside a transaction */
};

#endif
