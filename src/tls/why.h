/* tls/why.h - turns OpenSSL's errors into texts that say what to do.
 *
 * OpenSSL notes errors in a queue of the calling thread. The queue is emptied before a call and read directly
 * after it, in one step. The reason why a certificate is invalid is not in this queue: esi_tls_verify() gets
 * it during the check. */
#ifndef TLS_WHY_H
#define TLS_WHY_H

#include "tls/connection.h"

/* Finds out why the last call for `tls` failed. Writes the text to tls->why, returns the matching es_err, and
 * empties the queue. Call it in a step. */
es_err esi_tls_why(es_tls *tls);

/* A callback for SSL_CTX_set_verify(). Accepts OpenSSL's decision, and writes to tls->why what is wrong. */
int esi_tls_verify(int is_good, X509_STORE_CTX *chain);

/* Writes what is wrong with a certificate. `reason` is one of X509_V_ERR_*. Call it in a step. */
void esi_tls_print_fault(long reason, X509 *certificate, const char *host, char *text, size_t size);

/* Writes a name as "CN=example.org,O=...", cut to `size`. A NULL name gives "". Call it in a step. */
void esi_tls_print_name(X509_NAME *name, char *text, size_t size);

/* Writes the text of the first error that OpenSSL noted, and returns its errno, or 0. Empties the queue. The
 * caller must not wait between the failed call and this one. */
int esi_tls_first_words(char *text, size_t size);

#endif
