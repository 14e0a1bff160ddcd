/* base/transaction_observer.h - how libengset-sql reports the transactions of a handler to libengset-http.
 * Neither library links the other, so the handler registers the observer in proc/process/handler.h. Only the
 * handler's own process uses it. */
#ifndef BASE_TRANSACTION_OBSERVER_H
#define BASE_TRANSACTION_OBSERVER_H

#include <stdbool.h>

enum esi_transaction_event {
    ESI_TRANSACTION_BEGAN,
    ESI_TRANSACTION_ENDED, /* as its process has intended */
    ESI_TRANSACTION_FAILED, /* its COMMIT has failed, or a statement after the response has made it roll back */
};

struct esi_transaction_observer {
    void (*notify)(struct esi_transaction_observer *observer, enum esi_transaction_event event);
    /* Rolls back all open transactions of the caller, without waiting. It is set before the first event. */
    void (*roll_back)(void);
    bool has_responded; /* with success, inside a transaction */
};

#endif
