/* http/transaction.h - keeps a handler from reporting success for a transaction that has not committed.
 * Call from: the handler. */
#ifndef HTTP_TRANSACTION_H
#define HTTP_TRANSACTION_H

#include "http/request.h"

/* Sets the functions of the request's observer. */
void esi_http_transaction_init(es_http *request);

/* Call it after the command `respond`, if a transaction is open. */
void esi_http_transaction_on_response(es_http *request);

/* Call it when the handler and .cleanup have returned, if the handler has begun a transaction. It may exit,
 * or change the request's `cause`. */
void esi_http_transaction_on_return(es_http *request);

#endif
