/* observe/certificates.h - the certificates that the node uses now, for the queries `overview` and `doctor`. */
#ifndef OBSERVE_CERTIFICATES_H
#define OBSERVE_CERTIFICATES_H

#include "base/certificate_times.h"

/* `listener` is NULL for the cluster's certificate. */
typedef void esi_certificate_visitor(void *context, const char *listener, struct esi_certificate_times times);

/* It reads the cluster's files, so call it on a query's thread. */
void esi_certificates_visit(esi_certificate_visitor *visitor, void *context);

#endif
