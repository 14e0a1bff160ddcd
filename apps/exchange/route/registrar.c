/* registrar.c - answers REGISTER, and keeps where the telephones of a number are reached. */
#include "registrar.h"

#include <string.h>

size_t registrar_find(const struct registrar_number *n, struct sip_address address)
{
    size_t i = 0;
    while (i < n->count && (n->all[i].address.ip != address.ip || n->all[i].address.port != address.port))
        i++;
    return i;
}

static size_t first_to_end(const struct registrar_number *n)
{
    size_t first = 0;
    for (size_t i = 1; i < n->count; i++)
        if (n->all[i].until_ms < n->all[first].until_ms)
            first = i;
    return first;
}

/* Replaces the telephone's binding, and returns the new one. NULL: it is over, and the telephone has none. */
static const struct registrar_binding *put(struct registrar_number *n, const struct registrar_binding *b,
                                           int64_t now_ms)
{
    size_t i = registrar_find(n, b->address);
    if (b->until_ms <= now_ms) {
        if (i < n->count)
            memmove(&n->all[i], &n->all[i + 1], (--n->count - i) * sizeof *b);
        return NULL;
    }
    if (i == REGISTRAR_BINDINGS_A_USER)
        i = first_to_end(n);
    else if (i == n->count)
        n->count++;
    n->all[i] = *b;
    return &n->all[i];
}

void registrar_restore(struct registrar_number *n, const struct registrar_binding *b, int64_t now_ms)
{
    const size_t i = registrar_find(n, b->address);
    if (b->until_ms <= now_ms || i == n->count || n->all[i].until_ms <= b->until_ms)
        put(n, b, now_ms);
}

static struct registrar_binding binding_of(const struct sip_message *m, const struct sip_contact *contact,
                                           int64_t now_ms)
{
    struct registrar_binding b = {.until_ms = now_ms,
                                  .address.port = contact->at.port ? contact->at.port : 5060};
    int32_t expires_s = contact->expires_s < 0 ? REGISTRAR_EXPIRES_DEFAULT_S : contact->expires_s;
    if (expires_s > REGISTRAR_EXPIRES_MAX_S)
        expires_s = REGISTRAR_EXPIRES_MAX_S;
    if (expires_s > 0) /* the store has whole seconds */
        b.until_ms = ((now_ms + 999) / 1000 + expires_s) * 1000;
    if (!sip_ip_parse(contact->at.host, &b.address.ip) || b.address.ip != m->source.ip)
        b.address = m->source;
    memcpy(b.contact, contact->uri, sizeof b.contact);
    return b;
}

struct registrar_answer registrar_register(struct registrar_number *n, const struct sip_message *m,
                                           int64_t now_ms)
{
    struct sip_contact contact;
    if (strcmp(m->contact, "*") == 0) {
        if (m->expires_s != 0)
            return (struct registrar_answer){400, -1, NULL};
        n->count = 0;
    }
    const struct registrar_binding *last = n->count > 0 ? &n->all[n->count - 1] : NULL;
    for (int i = 0; sip_contact(m, i, &contact); i++) {
        const struct registrar_binding b = binding_of(m, &contact, now_ms);
        last = put(n, &b, now_ms);
    }
    return last ? (struct registrar_answer){200, (int32_t)((last->until_ms - now_ms) / 1000), last->contact}
                : (struct registrar_answer){200, -1, NULL};
}
