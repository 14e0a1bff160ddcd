/* stores/common.h - what the libraries of both stores share. Their schemas are in
 * docs/reference/stored-state.md. */
#ifndef STORES_COMMON_H
#define STORES_COMMON_H

#include <engset/mark.h> /* a process may be killed while it waits in a store */
#include <engset/store.h>

enum {
    STORE_FORMAT = 1,
    STORE_LOAD_BYTES = 4 << 20, /* a load that has read so much leaves the other rows to the next one */
};

static inline es_err store_check_format(const char *database, int64_t format)
{
    if (format == STORE_FORMAT)
        return ES_OK;
    return es_fail(
        ES_EINVAL,
        "%.120s has the format %lld, and this Engset reads %d: run the version that has written it", database,
        (long long)format, STORE_FORMAT);
}

static inline es_err store_check_shards(const char *database, int64_t stored, int32_t shards)
{
    if (stored == shards)
        return ES_OK;
    return es_fail(ES_EINVAL, "%.120s has %lld shards for this service, not %d: set .shards = %lld", database,
                   (long long)stored, shards, (long long)stored);
}

#endif
