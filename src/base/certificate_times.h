/* base/certificate_times.h - when the certificates of a node or a listener are valid. libengset-tls reads the times, and
 * the metrics and `engset doctor` show them. */
#ifndef BASE_CERTIFICATE_TIMES_H
#define BASE_CERTIFICATE_TIMES_H

#include <stdint.h>

/* In seconds of Unix time. All zero: there is no such certificate. */
struct esi_validity {
    int64_t start_s, end_s;
};

/* The two are kept apart, since a short-lived certificate would hide the end of its authority until the last hours. */
struct esi_certificate_times {
    struct esi_validity own;
    struct esi_validity issuer; /* of the intermediate or root certificate that expires first */
};

/* Returns the one that ends first. */
static inline struct esi_validity esi_validity_earlier(struct esi_validity a, struct esi_validity b)
{
    if (!a.end_s)
        return b;
    return b.end_s && b.end_s < a.end_s ? b : a;
}

#endif
