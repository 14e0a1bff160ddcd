/* cluster/security/encryption.h - the hooks by which libengset-tls encrypts the connections of a node.
 * Process only, except for read_times(). */
#ifndef CLUSTER_SECURITY_ENCRYPTION_H
#define CLUSTER_SECURITY_ENCRYPTION_H

#include <engset/term.h>
#include "base/certificate_times.h"

struct esi_encryption {
    /* The node joins as one of `host`. An error, with its text, ends the join. */
    es_err (*begin)(const char *host);

    /* Logs what is wrong with the node's files, or soon will be. The node calls it once a day. */
    void (*check_files)(void);

    /* Replaces a connection to another node by an encrypted one, and returns its descriptor; < 0: an es_err.
     * `host` is that of the other node. If that node has connected to this one, `host` is NULL, and
     * `*certificate` becomes its certificate, which the caller drops. */
    int64_t (*encrypt)(int fd, const char *host, int64_t deadline_ns, es_term *certificate);

    /* ES_EAUTH, with its text: `certificate` is not for `host`. */
    es_err (*check_host)(es_term certificate, const char *host);

    /* Reads the node's files. All zero: it cannot. Blocks. Call from: a thread outside the runtime. */
    struct esi_certificate_times (*read_times)(void);
};

#endif
