/* cluster/elastic/rules/rows.h - the rows in which an elastic service keeps its members: 128 seats, one
 * map of the shards, and for each seat a row with its member's application. docs/clusters/stores.md has
 * their bytes. A row is emptied, and never deleted. */
#ifndef CLUSTER_ELASTIC_RULES_ROWS_H
#define CLUSTER_ELASTIC_RULES_ROWS_H

#include <engset/term.h>

enum {
    ESI_ROWS_FORMAT = 1,
    ESI_SEATS = 128,
    ESI_NO_SEAT = -1,
    ESI_MAP_ROW = ESI_SEATS, /* the number of a row is also the shard of its fence */
    ESI_MEMBER_ROWS = ESI_SEATS + 1,
    ESI_APPLICATION_ROW = ESI_MEMBER_ROWS, /* plus the seat, whose fence it shares */
    ESI_MAP_SHARDS_MAX = 1024,
    ESI_SEAT_NAME_BYTES = 256,
    ESI_SEAT_LEASE_MAX_MS = 3600000,
    ESI_MEMBER_ROW_BYTES_MAX = 32 + ESI_MAP_SHARDS_MAX + 8 * ESI_SEATS,
    ESI_MEMBER_KEY_BYTES = 16,
};

/* Ids, orders and lease numbers are from 0 to this, so that sums do not overflow. */
#define ESI_MEMBER_VALUE_MAX (INT64_MAX / 2)

enum esi_seat_state { ESI_SEAT_UNUSED, ESI_SEAT_TAKEN, ESI_SEAT_LEFT, ESI_SEAT_EVICTED };

/* An emptied seat keeps the other fields of its last member. */
struct esi_seat {
    int64_t version, fence; /* 0: there is no such row */
    enum esi_seat_state state;
    bool is_eligible;
    int heard_count;
    int64_t id;    /* random, and never used again */
    int64_t order; /* of joining: the lower one is older */
    int64_t lease_ms;
    char name[ESI_SEAT_NAME_BYTES];
};

struct esi_shard_map {
    int64_t version, fence; /* 0: there is no such row */
    int64_t timeline;       /* of the last swap */
    int64_t last;           /* the number of the last claim */
    int shard_count;
    int8_t owners[ESI_MAP_SHARDS_MAX]; /* seats, or ESI_NO_SEAT */
    int64_t ids[ESI_SEATS];            /* of the members in these seats; 0: the seat owns no shard */
};

/* Engset 0.6.0 reads the rest of a seat as the node's name, and writes no such row. So the row describes the
 * member in its seat only if the ids are equal. */
struct esi_seat_application {
    int64_t fence, id;
    char name[ESI_SEAT_NAME_BYTES]; /* "": the service runs outside an application */
};

/* Returns the shard whose fence a row has. */
static inline int esi_member_row_shard(int row)
{
    return row >= ESI_APPLICATION_ROW ? row - ESI_APPLICATION_ROW : row;
}

/* Writes the key of a row, and returns it. */
es_bin esi_member_row_key(int row, char text[ESI_MEMBER_KEY_BYTES]);

/* These write a row, and return its size. */
size_t esi_seat_encode(const struct esi_seat *seat, uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX]);
size_t esi_shard_map_encode(const struct esi_shard_map *map, uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX]);
size_t esi_seat_application_encode(const struct esi_seat_application *application,
                                   uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX]);

/* Each row records the fence under which it is written. These read and replace that of an encoded row. */
int64_t esi_member_row_fence(const uint8_t *bytes);
void esi_member_row_set_fence(uint8_t *bytes, int64_t fence);

/* These read a row; `version` 0: there is none. False: it is damaged or has another format, and `*out` is
 * undefined. A map without a row has `shard_count` free shards. */
bool esi_seat_decode(int64_t version, es_bin bytes, struct esi_seat *out);
bool esi_shard_map_decode(int64_t version, es_bin bytes, int shard_count, struct esi_shard_map *out);

/* False: the row is missing, damaged or of another format, and `*out` is undefined. */
bool esi_seat_application_decode(es_bin bytes, struct esi_seat_application *out);

/* ---- sets of seats or of shards ---- */

static inline bool esi_set_has(const uint8_t *set, int index)
{
    return set[index / 8] >> index % 8 & 1;
}

static inline void esi_set_add(uint8_t *set, int index)
{
    set[index / 8] |= (uint8_t)(1U << index % 8);
}

#endif
