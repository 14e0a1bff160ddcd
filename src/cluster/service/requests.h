/* cluster/service/requests.h - answers the calls of a service's process, with {ok, Value} or {error, Code, Text}.
 *
 *   whereis, number, is_moving, {hand_over, State}, take_state, check   of client.c
 *   status, {drain, Bool}                                               of an operator
 *   vacate     an elastic member leaves, until {drain, false}
 *   stop_ms    the longest time that a hand-over at a stop takes; 0: there is none */
#ifndef CLUSTER_SERVICE_REQUESTS_H
#define CLUSTER_SERVICE_REQUESTS_H

#include <engset/server.h>
#include "cluster/service/process.h"

void esi_service_answer(struct esi_service *s, es_term request, es_from from);

#endif
