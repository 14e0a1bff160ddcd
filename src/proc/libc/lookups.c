/* proc/libc/lookups.c - gives each process its own result of a lookup of a user, a group or a host.
 *
 * Each replacement calls the function with _r, and doubles the buffer until the entry fits, as libc does. */
#include "proc/libc/lookups.h"

#include <errno.h>
#include <grp.h>
#include <netdb.h>
#include <pwd.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "base/uninterrupted.h"
#include "proc/libc/results.h"

/* A static link must not take these from libc: it would warn of each, and it never calls this file. */
#pragma weak getpwnam_r
#pragma weak getpwuid_r
#pragma weak getpwent_r
#pragma weak getgrnam_r
#pragma weak getgrgid_r
#pragma weak getgrent_r
#pragma weak gethostbyname_r
#pragma weak gethostbyname2_r
#pragma weak gethostbyaddr_r

enum { FIRST_BUFFER_BYTES = 1024 };

struct esi_lookup_entry {
    union {
        struct passwd user;
        struct group group;
        struct hostent host;
    };
    char *buffer; /* from malloc(); holds what the entry points to */
    size_t size_bytes;
};

/* A call with its arguments. */
struct query {
    enum esi_lookup function;
    const char *name;
    id_t id;
    const void *address;
    socklen_t address_bytes;
    int family;
};

static esi_function *originals[ESI_LOOKUP_COUNT];

/* ---- the entry ---- */

/* Allocates what `*slot` lacks, or else doubles its buffer. The entry itself never moves. False: no memory. */
static bool entry_grow(struct esi_lookup_entry **slot)
{
    if (!*slot)
        *slot = calloc(1, sizeof **slot);
    struct esi_lookup_entry *entry = *slot;
    if (!entry)
        return false;
    const size_t size_bytes = entry->buffer ? 2 * entry->size_bytes : FIRST_BUFFER_BYTES;
    char *buffer = realloc(entry->buffer, size_bytes);
    if (!buffer)
        return false;
    entry->buffer = buffer;
    entry->size_bytes = size_bytes;
    return true;
}

static bool entry_grow_uninterrupted(struct esi_lookup_entry **slot)
{
    const int saved_errno = errno;
    const uint32_t before = esi_uninterrupted_begin();
    const bool has_grown = entry_grow(slot);
    esi_uninterrupted_end(before);
    errno = has_grown ? saved_errno : ENOMEM;
    return has_grown;
}

/* ---- one query ---- */

static bool query_is_for_host(const struct query *query)
{
    return query->function >= ESI_GETHOSTBYNAME;
}

union found {
    struct passwd *user;
    struct group *group;
    struct hostent *host;
    void *any;
};

/* Returns the error number of the function with _r. */
static int query_call(const struct query *query, struct esi_lookup_entry *entry, union found *found,
                      int *host_error)
{
    char *buffer = entry->buffer;
    const size_t size = entry->size_bytes;
    switch (query->function) {
    case ESI_GETPWNAM:
        return getpwnam_r(query->name, &entry->user, buffer, size, &found->user);
    case ESI_GETPWUID:
        return getpwuid_r(query->id, &entry->user, buffer, size, &found->user);
    case ESI_GETPWENT:
        return getpwent_r(&entry->user, buffer, size, &found->user);
    case ESI_GETGRNAM:
        return getgrnam_r(query->name, &entry->group, buffer, size, &found->group);
    case ESI_GETGRGID:
        return getgrgid_r(query->id, &entry->group, buffer, size, &found->group);
    case ESI_GETGRENT:
        return getgrent_r(&entry->group, buffer, size, &found->group);
    case ESI_GETHOSTBYNAME:
        return gethostbyname_r(query->name, &entry->host, buffer, size, &found->host, host_error);
    case ESI_GETHOSTBYNAME2:
        return gethostbyname2_r(query->name, query->family, &entry->host, buffer, size, &found->host,
                                host_error);
    default:
        esi_assert(query->function == ESI_GETHOSTBYADDR);
        return gethostbyaddr_r(query->address, query->address_bytes, query->family, &entry->host, buffer,
                               size, &found->host, host_error);
    }
}

/* Returns the entry, or NULL with errno and h_errno as libc sets them. */
static void *query_run(const struct query *query, struct esi_results *own)
{
    struct esi_lookup_entry **slot = &own->entries[query->function];
    union found found = {.any = NULL};
    int host_error = 0;
    bool must_grow = !*slot || !(*slot)->buffer;
    do {
        if (must_grow && !entry_grow_uninterrupted(slot)) {
            host_error = query_is_for_host(query) ? NETDB_INTERNAL : 0;
            break;
        }
        const int error = query_call(query, *slot, &found, &host_error);
        must_grow = error == ERANGE && (!query_is_for_host(query) || host_error == NETDB_INTERNAL);
    } while (must_grow);
    if (host_error)
        h_errno = host_error;
    return found.any;
}

/* Reads the whole name first, with no lock held. */
static void *query_run_by_name(const struct query *query, struct esi_results *own)
{
    const volatile char *at = query->name;
    while (*at)
        at++;
    return query_run(query, own);
}

/* ---- the replacements ---- */

#define ORIGINAL(name, function) ((__typeof__(name) *)originals[function])

static struct passwd *lookup_getpwnam(const char *name)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETPWNAM]);
    const struct query query = {.function = ESI_GETPWNAM, .name = name};
    return own ? query_run_by_name(&query, own) : ORIGINAL(getpwnam, ESI_GETPWNAM)(name);
}

static struct passwd *lookup_getpwuid(uid_t id)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETPWUID]);
    const struct query query = {.function = ESI_GETPWUID, .id = id};
    return own ? query_run(&query, own) : ORIGINAL(getpwuid, ESI_GETPWUID)(id);
}

static struct passwd *lookup_getpwent(void)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETPWENT]);
    const struct query query = {.function = ESI_GETPWENT};
    return own ? query_run(&query, own) : ORIGINAL(getpwent, ESI_GETPWENT)();
}

static struct group *lookup_getgrnam(const char *name)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETGRNAM]);
    const struct query query = {.function = ESI_GETGRNAM, .name = name};
    return own ? query_run_by_name(&query, own) : ORIGINAL(getgrnam, ESI_GETGRNAM)(name);
}

static struct group *lookup_getgrgid(gid_t id)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETGRGID]);
    const struct query query = {.function = ESI_GETGRGID, .id = id};
    return own ? query_run(&query, own) : ORIGINAL(getgrgid, ESI_GETGRGID)(id);
}

static struct group *lookup_getgrent(void)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETGRENT]);
    const struct query query = {.function = ESI_GETGRENT};
    return own ? query_run(&query, own) : ORIGINAL(getgrent, ESI_GETGRENT)();
}

static struct hostent *lookup_gethostbyname(const char *name)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETHOSTBYNAME]);
    const struct query query = {.function = ESI_GETHOSTBYNAME, .name = name};
    return own ? query_run_by_name(&query, own) : ORIGINAL(gethostbyname, ESI_GETHOSTBYNAME)(name);
}

static struct hostent *lookup_gethostbyname2(const char *name, int family)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETHOSTBYNAME2]);
    const struct query query = {.function = ESI_GETHOSTBYNAME2, .name = name, .family = family};
    return own ? query_run_by_name(&query, own) : ORIGINAL(gethostbyname2, ESI_GETHOSTBYNAME2)(name, family);
}

static struct hostent *lookup_gethostbyaddr(const void *address, socklen_t size_bytes, int family)
{
    struct esi_results *own = esi_results_in_place_of(originals[ESI_GETHOSTBYADDR]);
    if (!own)
        return ORIGINAL(gethostbyaddr, ESI_GETHOSTBYADDR)(address, size_bytes, family);
    /* The copy faults here if the pointer is bad. It also outlives a buffer that `address` points into. */
    struct in6_addr copy;
    if (size_bytes > 0 && size_bytes <= sizeof copy)
        address = memcpy(&copy, address, size_bytes);
    const struct query query = {
        .function = ESI_GETHOSTBYADDR, .address = address, .address_bytes = size_bytes, .family = family};
    return query_run(&query, own);
}

#define ROW(f, function)                                                                        \
    {                                                                                           \
        .name = #f, .replacement = (esi_function *)lookup_##f, .original = &originals[function] \
    }
static const struct esi_import lookup_rows[] = {
    ROW(getpwnam, ESI_GETPWNAM),           ROW(getpwuid, ESI_GETPWUID),
    ROW(getpwent, ESI_GETPWENT),           ROW(getgrnam, ESI_GETGRNAM),
    ROW(getgrgid, ESI_GETGRGID),           ROW(getgrent, ESI_GETGRENT),
    ROW(gethostbyname, ESI_GETHOSTBYNAME), ROW(gethostbyname2, ESI_GETHOSTBYNAME2),
    ROW(gethostbyaddr, ESI_GETHOSTBYADDR), {.name = NULL},
};

const struct esi_layer esi_lookup_layer = {
    .purpose = "gives each process its own result",
    .scope = ESI_SCOPE_MARKED,
    .rows = lookup_rows,
};
