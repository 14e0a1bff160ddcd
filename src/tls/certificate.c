/* certificate.c - checks the certificates of nodes: the host that they name, and when they expire. */
#include "tls/certificate.h"

#include <arpa/inet.h>
#include <openssl/err.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>
#include <time.h>
#include "tls/connection.h"
#include "tls/why.h"

enum { WARNING_DAYS = 30, DAY_S = 24 * 60 * 60 };

/* ---- the host ---- */

/* By the rules with which a client checks a server. Otherwise writes the reason. Call it in a step. */
static bool certificate_is_for(X509 *certificate, const char *host, char reason[ESI_TLS_WHY])
{
    struct in6_addr address;
    size_t length = strlen(host);
    bool is_for = false;
    length -= length > 0 && host[length - 1] == '.';
    if (inet_pton(AF_INET, host, &address) == 1 || inet_pton(AF_INET6, host, &address) == 1)
        is_for = X509_check_ip_asc(certificate, host, 0) == 1;
    else if (length > 0 && host[0] != '.') /* for OpenSSL ".example.org" is each host of that domain */
        is_for = X509_check_host(certificate, host, length, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS, NULL) == 1;
    if (!is_for)
        esi_tls_print_fault(X509_V_ERR_HOSTNAME_MISMATCH, certificate, host, reason, ESI_TLS_WHY);
    return is_for;
}

/* Without a buffer it only counts the bytes. */
static void certificate_step_encode(struct esi_tls_step *step)
{
    unsigned char *to = step->buffer;
    step->result = i2d_X509(SSL_get0_peer_certificate(step->tls->ssl), to ? &to : NULL);
    ERR_clear_error();
}

es_err esi_tls_certificate_of_peer(es_tls *tls, es_term *out)
{
    const int64_t size = esi_tls_do(tls, certificate_step_encode, NULL, 0);
    void *bytes = size > 0 ? es_alloc((size_t)size) : NULL;
    const bool is_encoded = bytes && esi_tls_do(tls, certificate_step_encode, bytes, (size_t)size) == size;
    if (is_encoded)
        *out = es_keep(es_bytes(bytes, (size_t)size));
    es_free(bytes);
    return is_encoded ? ES_OK : es_fail(ES_ENOMEM, "tls: no memory for the caller's certificate");
}

struct host_check {
    es_bin der;
    const char *host;
    es_err error;
    char reason[ESI_TLS_WHY];
};

static void certificate_step_check_host(void *argument)
{
    struct host_check *check = argument;
    const unsigned char *from = check->der.data;
    X509 *certificate = d2i_X509(NULL, &from, (long)check->der.size);
    if (certificate)
        check->error = certificate_is_for(certificate, check->host, check->reason) ? ES_OK : ES_EAUTH;
    X509_free(certificate);
    ERR_clear_error();
}

es_err esi_tls_certificate_check_host(es_term certificate, const char *host)
{
    struct host_check check = {.host = host, .error = ES_ENOMEM, .reason = "no memory for its certificate"};
    if (!es_get_bin(certificate, &check.der))
        return es_fail(ES_EAUTH, "it presented no certificate");
    const es_err error = es_uninterrupted(ESI_TLS_STACK, certificate_step_check_host, &check);
    return error == ES_OK && check.error != ES_OK ? es_fail(check.error, "%s", check.reason) : error;
}

/* ---- the files of this node ---- */

/* Each text is a warning, or "". */
struct files_check {
    int64_t context;
    const char *host;
    char of_host[ESI_TLS_WHY], of_chain[ESI_TLS_WHY], of_authority[ESI_TLS_WHY];
};

/* Writes a warning unless the certificate is valid now and in WARNING_DAYS. */
static void certificate_check_time(X509 *certificate, char warning[ESI_TLS_WHY])
{
    struct tm start, end;
    char date[32];
    const time_t now = time(NULL);
    if (!ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &start) ||
        !ASN1_TIME_to_tm(X509_get0_notAfter(certificate), &end))
        return;
    if (timegm(&start) > now)
        esi_tls_print_fault(X509_V_ERR_CERT_NOT_YET_VALID, certificate, "", warning, ESI_TLS_WHY);
    else if (timegm(&end) < now)
        esi_tls_print_fault(X509_V_ERR_CERT_HAS_EXPIRED, certificate, "", warning, ESI_TLS_WHY);
    else if (timegm(&end) - now <= (time_t)WARNING_DAYS * DAY_S &&
             strftime(date, sizeof date, "%Y-%m-%d %H:%M UTC", &end) > 0)
        (void)snprintf(
            warning, ESI_TLS_WHY,
            "the certificate expires at %s: replace the file before then; the node needs no restart", date);
}

/* Other authorities in the file do not count: an old one may stay there. */
static void certificate_check_authority(SSL_CTX *ssl, X509 *last, char warning[ESI_TLS_WHY])
{
    X509 *authority = NULL;
    X509_STORE_CTX *search = X509_STORE_CTX_new();
    if (search && X509_STORE_CTX_init(search, SSL_CTX_get_cert_store(ssl), last, NULL) == 1 &&
        X509_STORE_CTX_get1_issuer(&authority, search, last) == 1)
        certificate_check_time(authority, warning);
    X509_free(authority);
    X509_STORE_CTX_free(search);
}

static void certificate_step_check_files(void *argument)
{
    struct files_check *check = argument;
    struct esi_tls_context *context = esi_tls_context_ref(check->context);
    STACK_OF(X509) *chain = NULL;
    X509 *last = SSL_CTX_get0_certificate(context->ssl);
    (void)certificate_is_for(last, check->host, check->of_host); /* the text is the result */
    certificate_check_time(last, check->of_chain);
    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain); /* NULL counts as empty */
    for (int i = 0; i < sk_X509_num(chain); i++) {
        last = sk_X509_value(chain, i);
        if (!check->of_chain[0])
            certificate_check_time(last, check->of_chain);
    }
    certificate_check_authority(context->ssl, last, check->of_authority);
    esi_tls_context_unref(context);
    ERR_clear_error();
}

static void certificate_warn(const char *file, const char *warning)
{
    if (*warning)
        es_log(ES_LOG_WARNING, "tls: %s: %s", file, warning);
}

es_err esi_tls_certificate_check_files(const es_tls_options *options, const char *host)
{
    const char *key = esi_tls_unsafe_key(options);
    if (key)
        return es_fail(
            ES_EAUTH,
            "others can read the key %s: chmod 400 it (in Kubernetes: defaultMode 0400, and fsGroup)", key);
    struct files_check check = {.context = es_tls_server_context(options), .host = host};
    if (check.context < 0)
        return (es_err)check.context;
    const es_err error = es_uninterrupted(ESI_TLS_STACK, certificate_step_check_files, &check);
    (void)es_tls_context_close(check.context); /* otherwise it is closed when the process ends */
    certificate_warn(options->certificate_file, check.of_host);
    certificate_warn(options->certificate_file, check.of_chain);
    certificate_warn(options->ca_file, check.of_authority);
    return error;
}
