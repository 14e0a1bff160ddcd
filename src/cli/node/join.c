/* join.c - joins a cluster, with the files of `engset certs` or without encryption. */
#include "cli/node/join.h"

#include <engset.h>
#include <limits.h>
#include <stdio.h>
#ifdef ESI_HAS_TLS
#include <engset/tls.h>
#endif

es_err esi_command_join(const char *name, const es_join_options *options, const char *certs,
                        const char *certified)
{
    if (!certs)
        return es_node_join(name, options);
#ifdef ESI_HAS_TLS
    char authority[PATH_MAX], certificate[PATH_MAX], key[PATH_MAX];
    snprintf(authority, sizeof authority, "%s/ca.pem", certs);
    snprintf(certificate, sizeof certificate, "%s/%s.pem", certs, certified);
    snprintf(key, sizeof key, "%s/%s.key", certs, certified);
    return es_tls_node_join(
        name, options,
        &(es_tls_options){.ca_file = authority, .certificate_file = certificate, .key_file = key});
#else
    (void)certified;
    return es_fail(ES_EINVAL, "--certs needs an Engset that was built with OpenSSL");
#endif
}
