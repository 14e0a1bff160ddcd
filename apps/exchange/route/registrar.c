/* registrar.c - a chained hash table over one array. A binding that is over is taken out when its chain is
 * changed, or when there is no free place. */
#include "registrar.h"

#include <string.h>

void registrar_init(struct registrar *r, struct registrar_binding *bindings, size_t capacity)
{
    memset(r, 0, sizeof *r);
    r->bindings = bindings;
    r->capacity = capacity;
}

static uint32_t bucket_of(const char *user)
{
    uint64_t hash = 0xcbf29ce484222325u; /* FNV-1a */
    for (; *user; user++)
        hash = (hash ^ (unsigned char)*user) * 0x100000001b3u;
    return (uint32_t)(hash % REGISTRAR_BUCKETS);
}

/* ---- places ---- */

static void free_over(struct registrar *r, uint32_t *link, int64_t now_ms)
{
    while (*link) {
        const uint32_t number = *link;
        struct registrar_binding *b = &r->bindings[number - 1];
        if (b->until_ms > now_ms) {
            link = &b->next;
            continue;
        }
        *link = b->next;
        b->next = r->free;
        r->free = number;
    }
}

static bool has_free(const struct registrar *r)
{
    size_t count = r->capacity - r->used;
    for (uint32_t number = r->free; number && count < REGISTRAR_BINDINGS_A_USER; count++)
        number = r->bindings[number - 1].next;
    return count >= REGISTRAR_BINDINGS_A_USER;
}

bool registrar_has_room(struct registrar *r, int64_t now_ms)
{
    if (has_free(r))
        return true;
    for (size_t i = 0; i < REGISTRAR_BUCKETS; i++)
        free_over(r, &r->buckets[i], now_ms);
    return has_free(r);
}

struct registrar_binding *registrar_move(struct registrar *r, struct registrar_binding *bindings,
                                         size_t capacity)
{
    struct registrar_binding *before = r->bindings;
    memcpy(bindings, before, r->used * sizeof *bindings);
    r->bindings = bindings;
    r->capacity = capacity;
    return before;
}

/* A new binding of `user`, first in its chain, or NULL. */
static struct registrar_binding *add(struct registrar *r, const char *user, int64_t now_ms)
{
    uint32_t *head = &r->buckets[bucket_of(user)], number;
    free_over(r, head, now_ms);
    for (size_t i = 0; i < REGISTRAR_BUCKETS && !r->free && r->used == r->capacity; i++)
        free_over(r, &r->buckets[i], now_ms);
    if ((number = r->free))
        r->free = r->bindings[number - 1].next;
    else if (r->used < r->capacity)
        number = (uint32_t)++r->used;
    else
        return NULL;
    struct registrar_binding *b = &r->bindings[number - 1];
    memset(b, 0, sizeof *b);
    memcpy(b->user, user, strnlen(user, sizeof b->user - 1));
    b->next = *head;
    *head = number;
    return b;
}

/* ---- finding ---- */

size_t registrar_find_all(const struct registrar *r, const char *user, int64_t now_ms,
                          const struct registrar_binding *out[static REGISTRAR_BINDINGS_A_USER])
{
    size_t count = 0;
    for (uint32_t number = r->buckets[bucket_of(user)]; number; number = r->bindings[number - 1].next) {
        const struct registrar_binding *b = &r->bindings[number - 1];
        if (b->until_ms > now_ms && strcmp(b->user, user) == 0 && count < REGISTRAR_BINDINGS_A_USER)
            out[count++] = b;
    }
    return count;
}

const struct registrar_binding *registrar_find(const struct registrar *r, const char *user, int64_t now_ms)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    return registrar_find_all(r, user, now_ms, all) > 0 ? all[0] : NULL;
}

/* The binding of `user` at `address`; else, and if the number has no room, the one that ends first; else
 * NULL. */
static struct registrar_binding *place_of(struct registrar *r, const char *user, struct sip_address address,
                                          int64_t now_ms, bool *is_known)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER], *first = NULL;
    const size_t count = registrar_find_all(r, user, now_ms, all);
    *is_known = false;
    for (size_t i = 0; i < count && !*is_known; i++) {
        *is_known = all[i]->address.ip == address.ip && all[i]->address.port == address.port;
        if (*is_known || !first || all[i]->until_ms < first->until_ms)
            first = all[i];
    }
    return *is_known || count == REGISTRAR_BINDINGS_A_USER ? &r->bindings[first - r->bindings] : NULL;
}

/* ---- REGISTER ---- */

static struct registrar_answer answer(uint16_t status, const struct registrar_binding *b, int64_t now_ms)
{
    if (!b)
        return (struct registrar_answer){.status = status, .expires_s = -1};
    return (struct registrar_answer){status, (int32_t)((b->until_ms - now_ms) / 1000), b->contact};
}

static struct sip_address reached_at(const struct sip_message *m, const struct sip_uri *contact)
{
    struct sip_address address = {.port = contact->port ? contact->port : 5060};
    return sip_ip_parse(contact->host, &address.ip) && address.ip == m->source.ip ? address : m->source;
}

static struct registrar_answer remove_all(struct registrar *r, const char *user, int64_t now_ms)
{
    const struct registrar_binding *all[REGISTRAR_BINDINGS_A_USER];
    for (size_t i = registrar_find_all(r, user, now_ms, all); i > 0; i--)
        r->bindings[all[i - 1] - r->bindings].until_ms = now_ms;
    return answer(200, NULL, now_ms);
}

static struct registrar_answer register_one(struct registrar *r, const struct sip_message *m,
                                            const struct sip_contact *contact, int64_t now_ms)
{
    int32_t expires_s = contact->expires_s < 0 ? REGISTRAR_EXPIRES_DEFAULT_S : contact->expires_s;
    const struct sip_address address = reached_at(m, &contact->at);
    bool is_known;
    struct registrar_binding *b = place_of(r, m->to.user, address, now_ms, &is_known);
    if (expires_s == 0) {
        if (is_known)
            b->until_ms = now_ms;
        return answer(200, NULL, now_ms);
    }
    if (!b && !(b = add(r, m->to.user, now_ms)))
        return answer(503, NULL, now_ms);
    if (expires_s > REGISTRAR_EXPIRES_MAX_S)
        expires_s = REGISTRAR_EXPIRES_MAX_S;
    memcpy(b->contact, contact->uri, sizeof b->contact);
    b->address = address;
    b->until_ms = now_ms + (int64_t)expires_s * 1000;
    return answer(200, b, now_ms);
}

struct registrar_answer registrar_register(struct registrar *r, const struct sip_message *m, int64_t now_ms)
{
    struct sip_contact contact;
    struct registrar_answer a = answer(200, NULL, now_ms);
    if (m->contact[0] == '\0')
        return answer(200, registrar_find(r, m->to.user, now_ms), now_ms);
    if (strcmp(m->contact, "*") == 0)
        return m->expires_s == 0 ? remove_all(r, m->to.user, now_ms) : answer(400, NULL, now_ms);
    for (int i = 0; a.status == 200 && sip_contact(m, i, &contact); i++)
        a = register_one(r, m, &contact, now_ms);
    return a;
}

bool registrar_restore(struct registrar *r, const struct registrar_binding *binding, int64_t now_ms)
{
    bool is_known;
    struct registrar_binding *b = place_of(r, binding->user, binding->address, now_ms, &is_known);
    if (binding->until_ms <= now_ms) {
        if (is_known)
            b->until_ms = now_ms;
        return false;
    }
    if (is_known && b->until_ms > binding->until_ms)
        return true;
    if (!b && !(b = add(r, binding->user, now_ms)))
        return false;
    const uint32_t next = b->next;
    *b = *binding;
    b->next = next;
    return true;
}
