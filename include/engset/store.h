/* engset/store.h - the functions by which entities (engset/entity.h) reach their database.
 *
 * A program needs this header only to write a store of its own. libengset-sqlite and libengset-postgres are
 * loaded when a service names such a database.
 *
 * For each service a store keeps the number of shards, a fence for each shard, and a row for each key. One
 * process uses a connection, for one call at a time. A call returns by `deadline_ns`, a time of es_now_ns().
 * It gives the cause of an error to es_fail(), without a password. After an error the connection is closed.
 * After an upgrade the old version's store closes its connections, and the new one's opens as many. */
#ifndef ENGSET_STORE_H
#define ENGSET_STORE_H

#include <engset/term.h>

ES_BEGIN_DECLS

/* A row to load or to write. No key occurs twice in one call. */
typedef struct es_store_row {
    int32_t shard;
    es_err result; /* ES_OK before the call */
    int64_t fence; /* of a write: what raise_fences has returned for the shard */
    es_bin key;
    es_bin state;
    int64_t version; /* of the row that is loaded or replaced; 0: there is no such row */
    ESI_RESERVED(16);
} es_store_row;

/* The functions of one kind of database, for es_entities_spec.store. */
typedef struct es_store {
    bool is_shared;      /* several nodes may use one address */
    int32_t connections; /* how many a node opens, 1 to 8 */

    /* Connects, and creates what is missing. ES_EINVAL: the address is invalid, or the database has another
     * format or another number of shards; the service then does not run. After other errors it tries again.
     * ES_ETAKEN: another OS process is about to give the database up; at the start, requests wait for that. */
    es_err (*open)(const char *address, const char *service, int32_t shards, int64_t deadline_ns,
                   void **connection);

    /* Does not wait for a peer. It also runs as a destructor, when the process was killed in another call. */
    void (*close)(void *connection);

    /* Durably raises the fence of each of `shards`, which ascend, and writes its new value to `fences`.
     * Afterwards each write with a lower fence has been committed, or never will be. */
    es_err (*raise_fences)(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                           int64_t *fences);

    /* Sets the state and the version of each row. A state is valid until the next call of the connection. It
     * may set the result instead:
     *   ES_EINVAL   the row is damaged
     *   ES_EFULL    the rows before it are large, so the next call loads it */
    es_err (*load)(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns);

    /* Writes the rows, and locks their fences until it has committed. After ES_OK each row has its result:
     *   ES_OK       it is durable, and its version is one more
     *   ES_ECLOSED  not written: its shard has another fence
     *   ES_EEXIST   not written: the stored row has another version
     *   ES_EINVAL   not written: the database refuses it. es_fail(ES_EINVAL, ...) may say why
     *
     * ES_EBUSY: no row was written, or will be. After any other error the outcome is unknown. */
    es_err (*commit)(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns);
    ESI_RESERVED(64);
} es_store;

/* The store of libengset-sqlite, for .store in a program with libengset.a, which cannot load it. Link with
 * pkg-config's engset-sqlite. */
ES_API extern const es_store es_sqlite_store;

/* The same for libengset-postgres. */
ES_API extern const es_store es_postgres_store;

ES_END_DECLS
#endif
