/* cluster/store/origin.h - marks the id of a store in which no shard had a holder when the id was created.
 *
 * Engset 0.3.0 creates no id, so a cluster of that version has never used such a store. Releases before 0.6.0 draw
 * all 63 bits of an id at random, and only compare them. */
#ifndef CLUSTER_STORE_ORIGIN_H
#define CLUSTER_STORE_ORIGIN_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_STORE_ID_RANDOM_BITS = 43, ESI_STORE_ID_MARK = 0xe5600 };

static inline int64_t esi_store_id_mark_new(int64_t id)
{
    const int64_t unit = INT64_C(1) << ESI_STORE_ID_RANDOM_BITS;
    return ESI_STORE_ID_MARK * unit + id % unit;
}

static inline bool esi_store_id_is_new(int64_t id)
{
    return id >> ESI_STORE_ID_RANDOM_BITS == ESI_STORE_ID_MARK;
}

#endif
