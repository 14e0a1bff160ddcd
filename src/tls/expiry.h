/* tls/expiry.h - finds out when a certificate and its issuers are valid. */
#ifndef TLS_EXPIRY_H
#define TLS_EXPIRY_H

#include <engset/tls.h>
#include "base/certificate_times.h"

/* Of the certificate that a server's context has loaded. The calling process owns the context. All zero: no memory. */
struct esi_certificate_times esi_tls_times_of_context(int64_t context);

/* Of the first certificate in the file. All zero: it cannot be read. Blocks. Call from: a thread outside the runtime. */
struct esi_certificate_times esi_tls_times_of_files(const char *certificate_file, const char *ca_file);

#endif
