/* leases.c - ranks the nodes for each shard, decides all leases together, and packs their statuses. */
#include "entity/shard/leases.h"

#include <endian.h>
#include <string.h>
#include <sys/param.h>

enum { NO_STATUS = 0x8000 };

/* The fraction shard / shard_count selects one of all orders of the nodes, by its digits in the factorial number
 * system. So each node is the first for an equal part of the shards, and each other one the second for an equal
 * part of those. All nodes must compute the same: this is a part of the protocol. */
static void leases_rank(const struct esi_leases *l, int shard, struct esi_ranked_lease *out)
{
    uint8_t unranked[ESI_LEASE_NODES_MAX] = {0};
    for (int node = 0; node < l->node_count; node++)
        unranked[node] = (uint8_t)node;
    int numerator = shard;
    for (int rank = 0; rank < l->node_count; rank++) {
        const int left = l->node_count - rank;
        const int digit = numerator * left / l->shard_count;
        numerator = numerator * left % l->shard_count;
        out->node_of[rank] = unranked[digit];
        out->rank_of[unranked[digit]] = (uint8_t)rank;
        unranked[digit] = unranked[left - 1];
    }
}

void esi_leases_init(struct esi_leases *l, int64_t incarnation, int64_t now_ns)
{
    l->beat_ns = 0;
    for (int shard = 0; shard < l->shard_count; shard++) {
        struct esi_ranked_lease *r = &l->shards[shard];
        leases_rank(l, shard, r);
        r->lease = (struct esi_lease){.count = l->node_count,
                                      .self = r->rank_of[l->self],
                                      .lease_ns = l->lease_ns,
                                      .incarnation = incarnation};
        esi_lease_init(&r->lease, false, now_ns);
    }
}

/* ---- packets ---- */

#define FIELD(name) offsetof(struct esi_lease_status, name)
static int64_t *status_field(struct esi_lease_status *status, int index)
{
    static const size_t offsets[ESI_LEASES_FIELDS] = {
        FIELD(flags), FIELD(incarnation), FIELD(stamp_ns), FIELD(echo_incarnation), FIELD(echo_ns),
        FIELD(claim), FIELD(vote),        FIELD(vote_ns),  FIELD(highest),          FIELD(latest)};
    return (int64_t *)(void *)((char *)status + offsets[index]);
}

static bool packet_take(es_bin *rest, void *out, size_t size)
{
    if (rest->size < size)
        return false;
    memcpy(out, rest->data, size);
    *rest = es_bytes((const uint8_t *)rest->data + size, rest->size - size);
    return true;
}

enum entry { ENTRY_MALFORMED, ENTRY_EMPTY, ENTRY_STATUS };

/* `*status` is the one before it, and is updated. */
static enum entry entry_read(es_bin *rest, struct esi_lease_status *status)
{
    uint16_t mask;
    uint64_t value;
    if (!packet_take(rest, &mask, sizeof mask))
        return ENTRY_MALFORMED;
    mask = be16toh(mask);
    if (mask >> ESI_LEASES_FIELDS)
        return mask == NO_STATUS ? ENTRY_EMPTY : ENTRY_MALFORMED;
    for (int i = 0; mask >> i; i++) {
        if (!(mask >> i & 1))
            continue;
        if (!packet_take(rest, &value, sizeof value) || be64toh(value) > ESI_LEASE_VALUE_MAX)
            return ENTRY_MALFORMED;
        *status_field(status, i) = (int64_t)be64toh(value);
    }
    return ENTRY_STATUS;
}

/* `status` may be NULL. Returns the size. */
static size_t entry_write(uint8_t *entry, struct esi_lease_status *status, struct esi_lease_status *before)
{
    uint16_t mask = status ? 0 : NO_STATUS;
    size_t size = sizeof mask;
    if (status && memcmp(status, before, sizeof *status) != 0) {
        for (int i = 0; i < ESI_LEASES_FIELDS; i++) {
            if (*status_field(status, i) == *status_field(before, i))
                continue;
            const uint64_t value = htobe64((uint64_t)*status_field(status, i));
            memcpy(entry + size, &value, sizeof value);
            size += sizeof value;
            mask |= (uint16_t)(1U << i);
        }
    }
    mask = htobe16(mask);
    memcpy(entry, &mask, sizeof mask);
    return size;
}

int esi_leases_summarize(es_bin packet, struct esi_lease_status *out)
{
    struct esi_lease_status status = {0};
    int count = 0;
    for (*out = status; packet.size; count++) {
        if (entry_read(&packet, &status) == ENTRY_MALFORMED)
            return -1;
        out->flags |= status.flags;
        out->highest = MAX(out->highest, status.highest);
        out->latest = MAX(out->latest, status.latest);
    }
    return count;
}

void esi_leases_on_packet(struct esi_leases *l, int from, es_bin packet, int64_t now_ns)
{
    struct esi_lease_status status = {0}, summary;
    if (esi_leases_summarize(packet, &summary) != l->shard_count)
        return;
    for (struct esi_ranked_lease *r = l->shards; packet.size; r++)
        if (entry_read(&packet, &status) == ENTRY_STATUS)
            esi_lease_on_status(&r->lease, r->rank_of[from], &status, now_ns);
}

size_t esi_leases_packet_for(const struct esi_leases *l, int to, uint8_t *packet)
{
    struct esi_lease_status before = {0};
    size_t size = 0;
    bool has_status = false;
    for (const struct esi_ranked_lease *r = l->shards; r < l->shards + l->shard_count; r++) {
        if (r->plan.receivers >> r->rank_of[to] & 1) {
            struct esi_lease_status status = esi_lease_status_for(&r->lease, &r->plan, r->rank_of[to]);
            status.flags |= ESI_STATUS_KNOWS_FORMAT_2;
            size += entry_write(packet + size, &status, &before);
            before = status;
            has_status = true;
        } else {
            size += entry_write(packet + size, NULL, &before);
        }
    }
    return has_status ? size : 0;
}

/* ---- decisions ---- */

/* A lease counts its beats from its last change. The common beat comes earlier, and so replaces them. */
int64_t esi_leases_decide(struct esi_leases *l, bool is_resting, int64_t now_ns, int64_t floor)
{
    const bool is_beat = now_ns >= l->beat_ns;
    if (is_beat)
        l->beat_ns = now_ns + l->lease_ns / 4;
    int64_t next_ns = l->beat_ns;
    for (struct esi_ranked_lease *r = l->shards; r < l->shards + l->shard_count; r++) {
        if (is_beat)
            r->lease.beat_ns = 0;
        r->lease.is_impaired = l->is_impaired;
        /* Rest as well as drain. A node that only drains keeps a shard until another can take it; this one must give
         * up all. */
        esi_lease_drain(&r->lease, is_resting);
        r->lease.rest_until_ns = is_resting ? INT64_MAX : 0;
        r->plan = esi_lease_decide(&r->lease, now_ns, floor);
        next_ns = MIN(next_ns, r->plan.next_ns);
    }
    return next_ns;
}

int esi_leases_holder(const struct esi_leases *l, int shard, int64_t now_ns)
{
    const int rank = esi_lease_holder(&l->shards[shard].lease, now_ns);
    return rank == ESI_LEASE_NO_NODE ? rank : l->shards[shard].node_of[rank];
}

bool esi_leases_node_has(const struct esi_leases *l, int node, int64_t flags, int64_t now_ns)
{
    const struct esi_ranked_lease *any = l->shards;
    return esi_lease_node_has(&any->lease, any->rank_of[node], flags, now_ns);
}
