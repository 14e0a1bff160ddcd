/* entity/server/stored.h - loads the state of an entity, notices its changes, and writes them. Errors have a
 * detail. Call from: the entity, outside the runtime. */
#ifndef ENTITY_SERVER_STORED_H
#define ENTITY_SERVER_STORED_H

#include "entity/shard/record.h"

struct esi_stored {
    /* Set by the entity. */
    struct esi_entities *service;
    const struct es_struct_descriptor *type; /* NULL: the state is not stored */
    int64_t number;                          /* of the lease */
    int32_t shard, stored_version;

    es_term key, row; /* binaries; none: there is no row */
    int64_t row_version;
    /* The snapshot of the durable state: its bytes, and the number of blocks with its terms. */
    void *bytes;
    int32_t marked_count;
    bool is_suspect; /* only the encoded state can show whether it has changed */
};

/* Fills the zeroed `state`. For a row of an older version, `*fields` is the map for code_change, which the caller
 * owns, and `*version` is its number; otherwise it is none. */
ES_CHECKED es_err esi_stored_load(struct esi_stored *stored, es_term key, void *state, int32_t *version,
                                  es_term *fields);

/* Waits until `state` is durable.
 *   ES_OK        it has been written
 *   ES_EEXIST    it has not changed; no detail
 *   ES_ETIMEOUT  the outcome is unknown
 *   others       it is not written, and never will be */
ES_CHECKED es_err esi_stored_save(struct esi_stored *stored, void *state);

#endif
