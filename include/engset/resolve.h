/* engset/resolve.h - looks up the addresses of a name. A call blocks only the process that makes it. */
#ifndef ENGSET_RESOLVE_H
#define ENGSET_RESOLVE_H

#include <engset/port.h>

ES_BEGIN_DECLS

/* Finds the addresses of `name` ("example.org", "127.0.0.1", "::1") with the port of `service` ("http", "80";
 * NULL: 0), in the order of getaddrinfo(3). Writes up to `max` of them and returns how many there are.
 * Numeric addresses are parsed at once. Names are looked up in another thread while this process waits, as
 * the system is configured (/etc/hosts, DNS ...). A simulated world knows only the name `localhost`. After a
 * time-out the lookup continues alone, and its answer is dropped. Callers that ask for the same name and
 * service at the same time share one lookup. Deadlines are as in engset/stream.h.
 *   ES_ENOTFOUND  no such name or service, or the name has no address
 *   ES_ETIMEOUT   there was no answer by `deadline_ns`
 *   ES_EINVAL     the name is empty or too long
 *   ES_ENOMEM
 *   ES_EOS        the name server does not answer, or refuses
 *
 * es_last_detail() gives the name and the cause. Process only. Source: OTP inet:getaddrs/2. */
ES_API int64_t es_resolve(const char *name, const char *service, es_address *out, int64_t max,
                          int64_t deadline_ns);

ES_END_DECLS
#endif
