/* tls/certificate.h - checks the certificates of nodes. Each function sets the text of its error, and is
 * process only. */
#ifndef TLS_CERTIFICATE_H
#define TLS_CERTIFICATE_H

#include <engset/tls.h>

/* Writes the certificate of the other side to `*out`, as a binary (DER) that the caller drops. */
es_err esi_tls_certificate_of_peer(es_tls *tls, es_term *out);

/* ES_EAUTH: that certificate is not for `host`. */
es_err esi_tls_certificate_check_host(es_term certificate, const char *host);

/* Reads the files of a node of `host`. Logs a warning if its certificate is for another host, or is not valid
 * now or in 30 days; so for the authority. The errors are those of es_tls_node_join(). */
es_err esi_tls_certificate_check_files(const es_tls_options *options, const char *host);

#endif
