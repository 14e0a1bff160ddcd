/* supervise/proxied.h - what a proxy asks of the supervisor of the service that it stands for.
 *
 * While a child is proxied, it has no name, and the supervisor starts it without one. A *twin* is a process of
 * the same behaviour in the version that the proxy tries. The supervisor is its parent and does not restart it.
 *
 * Each function sets es_last_detail() after an error. Process only. */
#ifndef SUPERVISE_PROXIED_H
#define SUPERVISE_PROXIED_H

#include <engset/supervisor.h>
#include <engset/proc.h>

struct esi_proxied {
    es_pid supervisor;
    es_atom id; /* of the child */
};

/* Marks the child `service` as proxied. ES_EINVAL: it is no named child that a supervisor starts by its
 * behaviour. */
es_err esi_proxied_begin(es_pid service, struct esi_proxied *out);

/* Gives the pid that the child has now. ES_EBUSY: it does not run. */
es_err esi_proxied_pid(struct esi_proxied child, es_pid *out);

/* Starts a twin with the behaviour, arguments and limits of `spec`; NULL: of the child. */
es_err esi_proxied_canary(struct esi_proxied child, const es_child_spec *spec, es_pid *out);

/* Takes the mark away, and gives the child its name back. If `twin` lives, it is the child from now on. The
 * other one of the two is told to shut down. Returns the pid of the child; ES_NO_PID: it does not run. */
es_pid esi_proxied_end(struct esi_proxied child, es_pid twin, bool takes_twin);

#endif
