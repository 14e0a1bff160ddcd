/* http/failure.h - reports a handler that has failed, and limits one that outlives its request. Call from: a
 * connection. */
#ifndef HTTP_FAILURE_H
#define HTTP_FAILURE_H

#include "http/head.h"

void esi_http_log_exit(const struct esi_http_record *record, bool has_responded, es_term reason);

/* Logs where `handler` is. */
void esi_http_log_timeout(const struct esi_http_record *record, bool has_responded, es_pid handler);

/* `exited` is the handler, or ES_NO_PID after a timeout. */
void esi_http_notify_doctor(const es_http_spec *spec, const struct esi_http_record *record, es_pid exited);

/* Kills and logs `handler` unless it exits within `limit_ms`, even if the connection exits first. */
void esi_http_limit_cleanup(const struct esi_http_record *record, es_pid handler, int64_t limit_ms);

#endif
