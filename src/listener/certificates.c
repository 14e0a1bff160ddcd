/* certificates.c - lists the certificates that listeners serve now. An entry belongs to its listener, so none outlives it. */
#include "listener/certificates.h"

#include <stdio.h>
#include <string.h>
#include "base/uninterrupted.h"

/* Guards the list and its entries. No other lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_list entries = {&entries, &entries};

void esi_certificate_entry_publish(struct esi_certificate_entry *entry, const char *listener,
                                   struct esi_certificate_times times)
{
    struct esi_served_certificate served = {.times = times};
    snprintf(served.listener, sizeof served.listener, "%s", listener);
    const uint32_t before = esi_uninterrupted_lock(&lock);
    entry->served = served;
    if (!entry->in_list.next)
        esi_list_push_back(&entries, &entry->in_list);
    esi_uninterrupted_unlock(&lock, before);
}

void esi_certificate_entry_withdraw(struct esi_certificate_entry *entry)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (entry->in_list.next)
        esi_list_remove(&entry->in_list);
    entry->in_list = (struct esi_list){0};
    esi_uninterrupted_unlock(&lock, before);
}

size_t esi_served_certificates(struct esi_served_certificate *out, size_t capacity)
{
    size_t count = 0;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    ESI_LIST_EACH(node, &entries)
    {
        const struct esi_certificate_entry *entry =
            ESI_CONTAINER_OF(node, struct esi_certificate_entry, in_list);
        const struct esi_served_certificate *served = &entry->served;
        size_t i = 0;
        while (i < count && strcmp(out[i].listener, served->listener) != 0)
            i++;
        if (i < count) {
            out[i].times.own = esi_validity_earlier(out[i].times.own, served->times.own);
            out[i].times.issuer = esi_validity_earlier(out[i].times.issuer, served->times.issuer);
        } else if (count < capacity) {
            out[count++] = *served;
        }
    }
    esi_uninterrupted_unlock(&lock, before);
    return count;
}
