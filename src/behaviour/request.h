/* behaviour/request.h - shared by single requests and sets of requests. */
#ifndef BEHAVIOUR_REQUEST_H
#define BEHAVIOUR_REQUEST_H

#include <engset/request.h>

/* Reports the timeout of `request`, for which the caller has waited `waited_ms`. From now on no answer to it enters the
 * mailbox. One may be there already. `is_excused`: it counts against no version. Returns a remark for the end of the
 * error's text, as esi_timeout_report(). Call from: a process. */
const char *esi_request_abandon(es_request request, int64_t waited_ms, bool is_excused);

/* As es_receive_response(), but a timeout counts against no version. */
es_err esi_request_receive_excused(es_request request, int64_t timeout_ms, es_term *out);

#endif
