/* expiry.c - follows a certificate's issuers, through its chain and the authorities, and collects their times.
 *
 * Only issuers count, since an old authority may stay in the file during a rotation. OpenSSL's own search would not do: it
 * prefers an issuer that is valid now to the renewed one that will replace it. */
#include "tls/expiry.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <time.h>
#include "tls/connection.h"
#include "tls/context.h"

enum { ISSUERS_MAX = 10 }; /* authorities may sign each other */

static struct esi_validity certificate_validity(const X509 *certificate)
{
    struct tm start, end;
    if (!ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &start) ||
        !ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end))
        return (struct esi_validity){0};
    return (struct esi_validity){timegm(&start), timegm(&end)};
}

/* Returns the signer that expires last, or NULL. The name does not suffice: all authorities of `engset certs` have the
 * same. */
static X509 *certificate_find_issuer(X509 *certificate, const STACK_OF(X509) * candidates)
{
    X509 *issuer = NULL;
    for (int i = 0; i < sk_X509_num(candidates); i++) {
        X509 *candidate = sk_X509_value(candidates, i);
        if (X509_NAME_cmp(X509_get_issuer_name(certificate), X509_get_subject_name(candidate)) != 0)
            continue;
        if (X509_verify(certificate, X509_get0_pubkey(candidate)) != 1)
            continue;
        if (!issuer || certificate_validity(candidate).end_s > certificate_validity(issuer).end_s)
            issuer = candidate;
    }
    return issuer;
}

static struct esi_certificate_times certificate_times(X509 *certificate, const STACK_OF(X509) * candidates)
{
    struct esi_certificate_times times = {.own = certificate_validity(certificate)};
    for (int i = 0; i < ISSUERS_MAX; i++) {
        X509 *issuer = certificate_find_issuer(certificate, candidates);
        if (!issuer || X509_cmp(issuer, certificate) == 0)
            break;
        times.issuer = esi_validity_earlier(times.issuer, certificate_validity(issuer));
        certificate = issuer;
    }
    return times;
}

/* ---- a context ---- */

struct context_times {
    int64_t number;
    struct esi_certificate_times times;
};

static void context_step_read_times(void *argument)
{
    struct context_times *read = argument;
    struct esi_tls_context *context = esi_tls_context_ref(read->number);
    STACK_OF(X509) *candidates = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(context->ssl));
    STACK_OF(X509) *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain); /* NULL counts as empty */
    if (candidates && X509_add_certs(candidates, chain, X509_ADD_FLAG_UP_REF) == 1)
        read->times = certificate_times(SSL_CTX_get0_certificate(context->ssl), candidates);
    sk_X509_pop_free(candidates, X509_free);
    esi_tls_context_unref(context);
    ERR_clear_error();
}

struct esi_certificate_times esi_tls_times_of_context(int64_t context)
{
    struct context_times read = {.number = context};
    const es_err error = es_uninterrupted(ESI_TLS_STACK, context_step_read_times, &read);
    return error == ES_OK ? read.times : (struct esi_certificate_times){0};
}

/* ---- files ---- */

/* Appends the certificates that it can read. The empty password keeps OpenSSL from asking at the terminal. */
static void file_read_certificates(const char *path, STACK_OF(X509) * all)
{
    char no_password[] = "";
    FILE *file = fopen(path, "re");
    if (!file)
        return;
    for (X509 *next; (next = PEM_read_X509_AUX(file, NULL, NULL, no_password));) {
        if (sk_X509_push(all, next) <= 0)
            X509_free(next);
    }
    (void)fclose(file); /* it was only read */
}

struct esi_certificate_times esi_tls_times_of_files(const char *certificate_file, const char *ca_file)
{
    struct esi_certificate_times times = {0};
    STACK_OF(X509) *all = sk_X509_new_null();
    file_read_certificates(certificate_file, all);
    X509 *own = sk_X509_shift(all);
    if (own) {
        file_read_certificates(ca_file, all);
        times = certificate_times(own, all);
    }
    X509_free(own);
    sk_X509_pop_free(all, X509_free);
    ERR_clear_error();
    return times;
}
