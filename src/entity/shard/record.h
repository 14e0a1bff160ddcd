/* entity/shard/record.h - what the processes of one service of entities share on a node, and with its callers.
 *
 * A record stays until the node stops, and a service that starts again takes its record again. */
#ifndef ENTITY_SHARD_RECORD_H
#define ENTITY_SHARD_RECORD_H

#include <engset/entity.h>
#include "cluster/service/lease.h"
#include "cluster/store/choose.h"

enum {
    ESI_SHARDS_MAX = 1024,
    ESI_WRITERS_MAX = ESI_STORE_CONNECTIONS_MAX,
    ESI_HOLDERS_MAX = 128,
    ESI_ENTITIES_SHUTDOWN_MS = 3000, /* the default of es_entities_spec.shutdown_ms */
    ESI_CLOSE_SLOTS = 1 << 15
};

/* The service's process alone writes it. */
struct esi_shard_lease {
    _Atomic(int64_t) number;     /* of the lease that this node has; it rises. 0: none */
    _Atomic(int64_t) expires_ns; /* of that lease, a time of es_now_ns(); INT64_MAX on one node */
    _Atomic(uint64_t) holder;    /* the word of the holder's name, as far as this node knows; 0: none */
};

/* Do callers ask for the holders? A caller stores the first value, and the process of a client the others. */
enum esi_use {
    ESI_USED,
    ESI_UNUSED, /* since the last decision */
    ESI_IDLE,   /* no holder is published until the process gets `refresh` */
};

struct esi_entities {
    es_atom name;
    es_atom process; /* the registered name of the service's process, the same on each node */
    es_atom host;    /* likewise, of the process that starts the entities */
    int32_t shard_count;
    const es_entities_spec *_Atomic spec; /* of the current version */
    void *_Atomic directory;              /* the host's */
    void *_Atomic writers;                /* of writer.h */
    int64_t latest;                       /* the highest number of a lease; for the service's process alone */
    _Atomic(enum esi_use) use;
    _Atomic(uint64_t)
        alarms; /* the pid of the process that wakes entities; 0: the store cannot have alarms */
    _Atomic(bool) is_migrated;    /* the store is known to have format 2 */
    _Atomic(uint64_t) stalled_ns; /* when the host kills the entities that stop, unless one makes progress */
    /* The names of the listed nodes or members that answer; others: 0. */
    _Atomic(uint64_t) contacts[ESI_HOLDERS_MAX];
    int32_t connections; /* of the writers; 0: as the store says. For the service's process alone */
    /* An entity has called es_sensitive(true) here. A row does not record that, so it counts for all rows. */
    _Atomic(bool) is_sensitive;
    struct esi_entities *next;
    _Atomic(int64_t)
        *last_closes; /* ESI_CLOSE_SLOTS of them, for server/internal.c; they follow the shards */
    _Atomic(int64_t) number_count; /* of messages and tokens */
    char start_of_line[56];
    /* The entities that run here. Each start writes it, so it has no cache line in common with what calls read. */
    _Atomic(int64_t) active;
    char rest_of_line[56];
    struct esi_shard_lease shards[];
};

/* Returns .stored_version; 0: the states are not stored. */
static inline int32_t esi_entities_stored_version(const es_entities_spec *spec)
{
    return spec->stored_version == ES_NOT_STORED ? 0 : spec->stored_version;
}

/* Returns the record of the service `name`; NULL: it was never started on this node. Takes no lock. Any thread. */
struct esi_entities *esi_entities_find(es_bin name);

/* Returns the first record of the list through .next, or NULL. Any thread. */
struct esi_entities *esi_entities_first(void);

/* Finds or makes the record. ES_EINVAL: it has another number of shards. ES_ENOMEM, ES_ELIMIT. Process only. */
ES_CHECKED es_err esi_entities_open(const char *name, int32_t shard_count, struct esi_entities **out);

/* Does the lease `number` of `shard` last at this moment? Reads the clock. Any thread. */
bool esi_shard_is_held(const struct esi_entities *service, int32_t shard, int64_t number);

#endif
