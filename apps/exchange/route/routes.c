/* exchange/routes.c - two chained hash tables over the same routes. */
#include "routes.h"
#include <string.h>

enum { FIRST_BUCKETS = 64 };

static size_t hash_of_id(const char *call_id)
{
    uint64_t hash = 0xcbf29ce484222325u;
    for (const char *c = call_id; *c; c++)
        hash = (hash ^ (unsigned char)*c) * 0x100000001b3u;
    return (size_t)(hash ^ hash >> 32);
}

static size_t hash_of_pid(es_pid pid)
{
    return (size_t)(pid.id * 0x9e3779b97f4a7c15u >> 32);
}

/* The number of buckets is a power of two. */
static struct route **bucket_of_id(const struct routes *r, const char *call_id)
{
    return &r->by_id[hash_of_id(call_id) & (r->buckets - 1)];
}

static struct route **bucket_of_pid(const struct routes *r, es_pid pid)
{
    return &r->by_pid[hash_of_pid(pid) & (r->buckets - 1)];
}

/* ---- growing ---- */

/* Puts the routes of one bucket into the new buckets, in the same order: the one that came last stands
 * first. */
static void move_ids(const struct routes *r, struct route *route)
{
    while (route) {
        struct route *next = route->next_of_id, **end = bucket_of_id(r, route->call_id);
        while (*end)
            end = &(*end)->next_of_id;
        route->next_of_id = NULL;
        *end = route;
        route = next;
    }
}

static void move_pids(const struct routes *r, struct route *route)
{
    while (route) {
        struct route *next = route->next_of_pid, **bucket = bucket_of_pid(r, route_pid(route));
        route->next_of_pid = *bucket;
        *bucket = route;
        route = next;
    }
}

/* Doubles the buckets: with 100,000 routes this takes some milliseconds. */
static void grow(struct routes *r)
{
    const struct routes old = *r;
    r->buckets = old.buckets ? 2 * old.buckets : FIRST_BUCKETS;
    r->by_id = es_alloc(r->buckets * sizeof *r->by_id);
    r->by_pid = es_alloc(r->buckets * sizeof *r->by_pid);
    for (size_t i = 0; i < old.buckets; i++) {
        move_ids(r, old.by_id[i]);
        move_pids(r, old.by_pid[i]);
    }
    es_free(old.by_id);
    es_free(old.by_pid);
}

/* ---- the table ---- */

bool routes_add(struct routes *r, es_bin call_id, es_pid pid, bool is_call)
{
    if (call_id.size >= SIP_CALL_ID_MAX)
        return false;
    if (r->count >= 2 * r->buckets)
        grow(r);
    struct route *route = slab_new(&r->slab, offsetof(struct route, call_id) + call_id.size + 1);
    memcpy(route->call_id, call_id.data, call_id.size);
    route->pid = pid.id;
    route->is_call = is_call;
    struct route **of_id = bucket_of_id(r, route->call_id), **of_pid = bucket_of_pid(r, pid);
    route->next_of_id = *of_id;
    *of_id = route;
    route->next_of_pid = *of_pid;
    *of_pid = route;
    r->count++;
    return true;
}

const struct route *routes_find(const struct routes *r, const char *call_id)
{
    const struct route *call = NULL;
    for (const struct route *route = r->buckets ? *bucket_of_id(r, call_id) : NULL; route;
         route = route->next_of_id) {
        if (strcmp(route->call_id, call_id) != 0)
            continue;
        if (!route->is_call)
            return route;
        call = call ? call : route;
    }
    return call;
}

struct route *routes_of(const struct routes *r, es_pid pid)
{
    struct route *route = r->buckets ? *bucket_of_pid(r, pid) : NULL;
    while (route && route->pid != pid.id)
        route = route->next_of_pid;
    return route;
}

const struct route *routes_leg(const struct routes *r, es_pid call, const char *call_id)
{
    const struct route *route = r->buckets ? *bucket_of_id(r, call_id) : NULL;
    while (route && (route->call != call.id || strcmp(route->call_id, call_id) != 0))
        route = route->next_of_id;
    return route;
}

/* Has others stand where `route` stands. */
static void replace(const struct routes *r, const struct route *route, struct route *next_of_id,
                    struct route *next_of_pid)
{
    struct route **link = bucket_of_id(r, route->call_id);
    while (*link != route)
        link = &(*link)->next_of_id;
    *link = next_of_id;
    link = bucket_of_pid(r, route_pid(route));
    while (*link != route)
        link = &(*link)->next_of_pid;
    *link = next_of_pid;
}

/* Has the route room for `size` bytes, its Call-ID included. What was behind that is lost. */
static struct route *resize(struct routes *r, struct route *route, size_t size)
{
    struct route *other = slab_new(&r->slab, offsetof(struct route, call_id) + size);
    memcpy(other, route, offsetof(struct route, call_id));
    strcpy(other->call_id, route->call_id);
    replace(r, route, other, other);
    slab_free(&r->slab, route);
    return other;
}

struct route *routes_keep_card(struct routes *r, struct route *route, const struct leg_card *card)
{
    const size_t size = leg_card_fold(card, NULL);
    if (size != route->card_size)
        route = resize(r, route, size);
    leg_card_fold(card, route->call_id);
    route->card_size = (uint16_t)size;
    route->state = (uint8_t)card->state;
    return route;
}

struct route *routes_keep_record(struct routes *r, struct route *route, es_bin record)
{
    const size_t id_size = strlen(route->call_id) + 1;
    if (record.size != route->card_size)
        route = resize(r, route, id_size + record.size);
    memcpy(route->call_id + id_size, record.data, record.size);
    route->card_size = (uint16_t)record.size;
    return route;
}

es_bin route_record(const struct route *route)
{
    return es_bytes(route->call_id + strlen(route->call_id) + 1, route->is_call ? route->card_size : 0);
}

bool route_card(const struct route *route, struct leg_card *out)
{
    return route->card_size > 0 && leg_card_unfold(out, route->call_id, route->card_size);
}

void routes_remove(struct routes *r, es_pid pid)
{
    struct route *route = routes_of(r, pid);
    if (!route)
        return;
    replace(r, route, route->next_of_id, route->next_of_pid);
    slab_free(&r->slab, route);
    r->count--;
}
