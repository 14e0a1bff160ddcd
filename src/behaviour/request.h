/* behaviour/request.h - shared by single requests and sets of requests. */
#ifndef BEHAVIOUR_REQUEST_H
#define BEHAVIOUR_REQUEST_H

#include <engset/request.h>

/* Reports the timeout of `request`, for which the caller has waited `waited_ms`. From now on no answer to it enters the
 * mailbox. One may be there already. Call from: a process. */
void esi_request_abandon(es_request request, int64_t waited_ms);

#endif
