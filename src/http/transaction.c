/* transaction.c - follows the SQL transactions of a handler.
 *
 * A handler may respond first and commit afterwards, since the connection holds the response until the
 * handler exits. But the COMMIT may be missing, fail or hang. The handler cannot take its response back, and
 * may be killed at any point. So it tells the connection whenever its success begins or ceases to lack a
 * commit. */
#include "http/transaction.h"

#include "base/list.h"

enum { MARGIN_MS = 100 }; /* for the extension to reach the connection */

ES_ATOMS(missing_commit);

static bool request_has_sent_success(const es_http *r)
{
    return es_atom_equal(r->cause, responded) && r->status < 400;
}

static bool request_lacks_commit(const es_http *r)
{
    return r->transactions.open_count > 0 || r->transactions.outcome == ESI_HTTP_COMMIT_LOST;
}

static void request_notify_connection(const es_http *r)
{
    const es_literal command = ES_TUPLE(uncommitted, es_self(), request_lacks_commit(r));
    if (es_send(r->start.connection, ES_TUPLE(http_tag, r->start.serial, command)) == ES_ENOMEM)
        es_exit(es_am_system_limit);
}

/* The handler has chosen its status with the knowledge of each earlier failure, so only later ones count. */
static void observer_notify(struct esi_transaction_observer *observer, enum esi_transaction_event event)
{
    es_http *r = ESI_CONTAINER_OF(observer, es_http, transactions.observer);
    r->transactions.open_count += event == ESI_TRANSACTION_BEGAN ? 1 : -1;
    assert(r->transactions.open_count >= 0);
    if (event == ESI_TRANSACTION_FAILED && r->transactions.outcome == ESI_HTTP_COMMIT_AWAITED)
        r->transactions.outcome = ESI_HTTP_COMMIT_LOST;
    if (r->transactions.open_count == 0 && r->transactions.outcome == ESI_HTTP_COMMIT_AWAITED)
        r->transactions.outcome = ESI_HTTP_COMMIT_NOT_AWAITED;
    if (request_has_sent_success(r))
        request_notify_connection(r);
}

static int64_t observer_deadline_ns(struct esi_transaction_observer *observer)
{
    const es_http *r = ESI_CONTAINER_OF(observer, es_http, transactions.observer);
    if (r->state == ESI_HTTP_ENDED) /* the connection takes no more commands */
        return 0;
    if (r->start.deadline_ns == INT64_MAX)
        return INT64_MAX;
    return r->start.deadline_ns - (int64_t)MARGIN_MS * ESI_HTTP_NS_PER_MS;
}

/* A failure ends the request, which the handler learns when it responds. */
static void observer_extend(struct esi_transaction_observer *observer, int64_t time_ns)
{
    es_http *r = ESI_CONTAINER_OF(observer, es_http, transactions.observer);
    (void)esi_http_command(r, es_lend(ES_TUPLE(extend, time_ns)));
}

void esi_http_transaction_init(es_http *r)
{
    r->transactions.observer.notify = observer_notify;
    r->transactions.observer.deadline_ns = observer_deadline_ns;
    r->transactions.observer.extend = observer_extend;
}

void esi_http_transaction_on_response(es_http *r)
{
    if (!request_has_sent_success(r))
        return;
    r->transactions.outcome = ESI_HTTP_COMMIT_AWAITED;
    r->transactions.observer.has_responded = true;
    request_notify_connection(r);
}

/* A missing COMMIT is a bug, which counts against a version on trial. A failed one may be an outage. */
void esi_http_transaction_on_return(es_http *r)
{
    if (r->status >= 400) {
        r->transactions.observer.roll_back(); /* the exit would do so too, but with an error in the log */
        return;
    }
    if (!request_has_sent_success(r) || !request_lacks_commit(r))
        return;
    if (r->transactions.open_count > 0)
        es_exit(ES_TUPLE(missing_commit, r->route ? r->route->pattern : ""));
    r->cause = uncommitted;
}
