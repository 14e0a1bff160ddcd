/* listener/certificates.h - the list of the certificates that listeners serve, for threads that watch the node. */
#ifndef LISTENER_CERTIFICATES_H
#define LISTENER_CERTIFICATES_H

#include <stddef.h>
#include "base/certificate_times.h"
#include "base/list.h"

struct esi_served_certificate {
    char listener[128]; /* the name of its behaviour. A copy, since a purge unmaps the module */
    struct esi_certificate_times times;
};

/* All zero at first. */
struct esi_certificate_entry {
    struct esi_list in_list;
    struct esi_served_certificate served;
};

/* Adds the entry to the list, or updates it. Only its listener calls these two. */
void esi_certificate_entry_publish(struct esi_certificate_entry *entry, const char *listener,
                                   struct esi_certificate_times times);
void esi_certificate_entry_withdraw(struct esi_certificate_entry *entry);

/* Writes one element for each name, with the earliest times of the listeners of that name, and returns their number. Any
 * thread. */
size_t esi_served_certificates(struct esi_served_certificate *out, size_t capacity);

#endif
