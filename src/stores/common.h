/* stores/common.h - what the libraries of both stores share. Their schemas are in
 * docs/clusters/stores.md. */
#ifndef STORES_COMMON_H
#define STORES_COMMON_H

#include <engset/logger.h>
#include <engset/mark.h> /* a process may be killed while it waits in a store */
#include <engset/memory.h>
#include <engset/node.h>
#include "cluster/store/extension.h"

enum {
    STORE_FORMAT = 1, /* of the database. A service has format 2 if its number of shards is negated */
    STORE_LOAD_BYTES = 4 << 20, /* a load that has read so much leaves the other rows to the next one */
};

/* A service's id is the fence of this shard. */
#define STORE_ID_SHARD "-1"

#define STORE_NOT_MIGRATED "the service no longer has format 2"

/* The restore of a dump of format 1 leaves that table as it is. Its messages must not be sent again. */
#define STORE_HAS_LEFTOVERS "the service has format 1, but rows in engset_extras: see docs/clusters/stores.md"

static inline long long store_new_id(void)
{
    return (long long)(es_random() % INT64_MAX) + 1;
}

static inline void store_log_creation(const char *service, const char *location)
{
    es_log(ES_LOG_NOTICE, "service %s: has created its tables in %s", service, location);
}

/* A program's store may copy ours and wrap its connection. The functions that it has not replaced then
 * get the wrapper. So the process notes its real connections. */
static inline es_err store_note_connection(void *connection, bool is_open)
{
    return es_set_specific(connection, is_open ? connection : NULL);
}

static inline es_err store_check_connection(const void *connection, const char *function)
{
    if (connection && es_get_specific(connection) == connection)
        return ES_OK;
    return es_fail(ES_EINVAL, ".store has its own kind of connection, so it needs its own function `%s`",
                   function);
}

/* Returns the result of a commit that has got no lock. The detail of the last error stays. */
static inline es_err store_fail_locked(es_store_row *rows, size_t count)
{
    for (size_t i = 0; i < count; i++)
        rows[i].result = ES_ETAKEN;
    return es_fail(ES_EBUSY, "%s", es_last_detail());
}

static inline es_err store_check_format(const char *database, int64_t format)
{
    if (format == STORE_FORMAT)
        return ES_OK;
    return es_fail(ES_EINVAL,
                   "%.120s has the format %lld, and this Engset reads %d: run the version that wrote it",
                   database, (long long)format, STORE_FORMAT);
}

static inline es_err store_check_shards(const char *database, int64_t stored, int32_t shards)
{
    return esi_store_check_shards(database, stored < 0 ? -(uint64_t)stored : (uint64_t)stored, shards);
}

#endif
