/* certificates.c - collects the certificates of the cluster and of the listeners.
 *
 * Each connection between nodes reads its files again, so those files are read at each query, too. A listener serves what it
 * has loaded until its next reload, whatever its files contain. */
#include "observe/certificates.h"

#include "cluster/node/identity.h"
#include "listener/certificates.h"

enum { LISTENERS_MAX = 128 }; /* with different names */

void esi_certificates_visit(esi_certificate_visitor *visitor, void *context)
{
    const esi_encrypt encryption = esi_is_member ? esi_self()->encrypt : NULL;
    if (encryption) {
        const struct esi_certificate_times times = encryption->read_times();
        if (times.own.end_s)
            visitor(context, NULL, times);
    }
    struct esi_served_certificate served[LISTENERS_MAX];
    const size_t count = esi_served_certificates(served, LISTENERS_MAX);
    for (size_t i = 0; i < count; i++) {
        if (served[i].times.own.end_s)
            visitor(context, served[i].listener, served[i].times);
    }
}
