/* rows.c - encodes and decodes the seats, the map and the applications. Numbers are big-endian. */
#include "cluster/elastic/rules/rows.h"

#include <stdio.h>
#include <string.h>
#include "base/utf8.h"

enum { FENCE_OFFSET = 1, NO_OWNER = 255 };

es_bin esi_member_row_key(int row, char text[ESI_MEMBER_KEY_BYTES])
{
    if (row == ESI_MAP_ROW)
        snprintf(text, ESI_MEMBER_KEY_BYTES, "map");
    else if (row >= ESI_APPLICATION_ROW)
        snprintf(text, ESI_MEMBER_KEY_BYTES, "application%03u", (uint8_t)esi_member_row_shard(row));
    else
        snprintf(text, ESI_MEMBER_KEY_BYTES, "seat%03u", (uint8_t)row);
    return es_bytes(text, strlen(text));
}

/* ---- writing ---- */

static uint8_t *number_put(uint8_t *at, int64_t number, int size)
{
    for (int i = 0; i < size; i++)
        at[i] = (uint8_t)((uint64_t)number >> 8 * (size - 1 - i));
    return at + size;
}

static uint8_t *header_put(uint8_t *at, int64_t fence)
{
    return number_put(number_put(at, ESI_ROWS_FORMAT, 1), fence, 8);
}

void esi_member_row_set_fence(uint8_t *bytes, int64_t fence)
{
    number_put(bytes + FENCE_OFFSET, fence, 8);
}

size_t esi_seat_encode(const struct esi_seat *seat, uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX])
{
    const size_t length = strlen(seat->name);
    uint8_t *at = header_put(bytes, seat->fence);
    at = number_put(at, seat->state, 1);
    at = number_put(at, seat->is_eligible, 1);
    at = number_put(at, seat->heard_count, 1);
    at = number_put(at, seat->id, 8);
    at = number_put(at, seat->order, 8);
    at = number_put(at, seat->lease_ms, 4);
    memcpy(at, seat->name, length);
    return (size_t)(at - bytes) + length;
}

size_t esi_shard_map_encode(const struct esi_shard_map *map, uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX])
{
    bool is_owner[ESI_SEATS] = {0};
    uint8_t *at = header_put(bytes, map->fence);
    at = number_put(at, map->timeline, 8);
    at = number_put(at, map->last, 8);
    at = number_put(at, map->shard_count, 2);
    for (int shard = 0; shard < map->shard_count; shard++) {
        const int8_t owner = map->owners[shard];
        at = number_put(at, owner == ESI_NO_SEAT ? NO_OWNER : owner, 1);
        if (owner != ESI_NO_SEAT)
            is_owner[owner] = true;
    }
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (is_owner[seat])
            at = number_put(at, map->ids[seat], 8);
    return (size_t)(at - bytes);
}

size_t esi_seat_application_encode(const struct esi_seat_application *application,
                                   uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX])
{
    const size_t length = strlen(application->name);
    uint8_t *at = number_put(header_put(bytes, application->fence), application->id, 8);
    memcpy(at, application->name, length);
    return (size_t)(at - bytes) + length;
}

/* ---- reading ---- */

struct reader {
    es_bin rest;
    bool has_failed;
};

/* Returns the next number; `min` if that is missing or out of its range. */
static int64_t reader_take(struct reader *r, size_t size, int64_t min, int64_t max)
{
    uint64_t bits = 0;
    if (r->rest.size < size) {
        r->has_failed = true;
        return min;
    }
    for (size_t i = 0; i < size; i++)
        bits = bits << 8 | r->rest.data[i];
    r->rest = es_bytes(r->rest.data + size, r->rest.size - size);
    const int64_t number = (int64_t)bits;
    if (number >= min && number <= max)
        return number;
    r->has_failed = true;
    return min;
}

/* Returns the fence. */
static int64_t reader_take_header(struct reader *r)
{
    reader_take(r, 1, ESI_ROWS_FORMAT, ESI_ROWS_FORMAT);
    return reader_take(r, 8, INT64_MIN, INT64_MAX);
}

/* Reads the rest as a string into `name`, which is zeroed. Returns whether the whole row is valid. */
static bool reader_take_name(const struct reader *r, char name[ESI_SEAT_NAME_BYTES])
{
    if (r->has_failed || r->rest.size >= ESI_SEAT_NAME_BYTES)
        return false;
    memcpy(name, r->rest.data, r->rest.size);
    return strlen(name) == r->rest.size && esi_utf8_is_valid(name, r->rest.size);
}

int64_t esi_member_row_fence(const uint8_t *bytes)
{
    struct reader r = {.rest = es_bytes(bytes, FENCE_OFFSET + 8)};
    return reader_take_header(&r);
}

bool esi_seat_decode(int64_t version, es_bin bytes, struct esi_seat *out)
{
    struct reader r = {.rest = bytes};
    *out = (struct esi_seat){.version = version};
    if (version == 0)
        return true;
    out->fence = reader_take_header(&r);
    out->state = (enum esi_seat_state)reader_take(&r, 1, ESI_SEAT_TAKEN, ESI_SEAT_EVICTED);
    out->is_eligible = reader_take(&r, 1, 0, 1);
    out->heard_count = (int)reader_take(&r, 1, 0, ESI_SEATS);
    out->id = reader_take(&r, 8, 1, ESI_MEMBER_VALUE_MAX);
    out->order = reader_take(&r, 8, 1, ESI_MEMBER_VALUE_MAX);
    out->lease_ms = reader_take(&r, 4, 1, ESI_SEAT_LEASE_MAX_MS);
    return r.rest.size > 0 && reader_take_name(&r, out->name);
}

bool esi_seat_application_decode(es_bin bytes, struct esi_seat_application *out)
{
    struct reader r = {.rest = bytes};
    *out = (struct esi_seat_application){.fence = reader_take_header(&r)};
    out->id = reader_take(&r, 8, 1, ESI_MEMBER_VALUE_MAX);
    return reader_take_name(&r, out->name);
}

bool esi_shard_map_decode(int64_t version, es_bin bytes, int shard_count, struct esi_shard_map *out)
{
    struct reader r = {.rest = bytes};
    bool is_owner[ESI_SEATS] = {0};
    *out = (struct esi_shard_map){.version = version, .shard_count = shard_count};
    memset(out->owners, ESI_NO_SEAT, sizeof out->owners);
    if (version == 0)
        return true;
    out->fence = reader_take_header(&r);
    out->timeline = reader_take(&r, 8, INT64_MIN, INT64_MAX);
    out->last = reader_take(&r, 8, 0, ESI_MEMBER_VALUE_MAX);
    out->shard_count = (int)reader_take(&r, 2, 1, ESI_MAP_SHARDS_MAX);
    for (int shard = 0; shard < out->shard_count; shard++) {
        const int64_t owner = reader_take(&r, 1, 0, NO_OWNER);
        if (owner == NO_OWNER)
            continue;
        if (owner >= ESI_SEATS)
            return false;
        out->owners[shard] = (int8_t)owner;
        is_owner[owner] = true;
    }
    for (int seat = 0; seat < ESI_SEATS; seat++)
        if (is_owner[seat])
            out->ids[seat] = reader_take(&r, 8, 1, ESI_MEMBER_VALUE_MAX);
    return !r.has_failed && r.rest.size == 0;
}
