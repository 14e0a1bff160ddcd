/* members_fuzz.c - an elastic member reads any rows of its store and any messages of its peers, and decides
 * after each. The node has no name, so it sends nothing.
 *
 * Input, repeated: a byte with the time that passes and, in its two lowest bits, the event; a length; data. */
#include <engset/external.h>
#include <engset/memory.h>
#include <stdlib.h>
#include <string.h>
#include "base/assert.h"
#include "cluster/elastic/gossip.h"
#include "platform/clock.h"

/* An input makes no atoms, so these are the names of the peers. */
ES_ATOM(first_peer, "a@h");
ES_ATOM(second_peer, "b@h");

enum { SHARDS = 3, LEASE_MS = 64, ANSWERS_MAX = 4 };

enum event {
    MESSAGE, /* data: a term in the external format */
    ROW,     /* another member writes a row. Data: its number, and its bytes */
    ANSWER,  /* the store serves the member's requests */
    RESTART, /* the store fails a request, and gets a new timeline */
    EVENTS
};

static struct world {
    struct esi_elastic elastic;
    struct esi_member_shard shards[SHARDS];
    struct esi_seat seats[ESI_SEATS];
    struct esi_shard_map map;
    int64_t timeline, now_ns;
} world;

/* Stores the row if it is valid. Such bytes are its only encoding. */
static void store_write(int row, es_bin bytes)
{
    uint8_t again[ESI_MEMBER_ROW_BYTES_MAX];
    struct esi_shard_map map;
    struct esi_seat seat;
    size_t size;
    if (row == ESI_MAP_ROW) {
        if (!esi_shard_map_decode(world.map.version + 1, bytes, SHARDS, &map))
            return;
        size = esi_shard_map_encode(&map, again);
        if (map.shard_count == SHARDS)
            world.map = map;
    } else {
        if (!esi_seat_decode(world.seats[row].version + 1, bytes, &seat))
            return;
        size = esi_seat_encode(&seat, again);
        world.seats[row] = seat;
    }
    esi_assert(size == bytes.size);
    esi_assert(memcmp(again, bytes.data, size) == 0);
}

static void store_answer(struct esi_membership *rules)
{
    const struct esi_member_request *request = &rules->request;
    if (request->kind == ESI_ASK_LOAD) {
        esi_membership_on_loaded(rules, world.timeline, &world.map, world.seats, world.now_ns);
        return;
    }
    const int64_t version =
        request->row == ESI_MAP_ROW ? world.map.version : world.seats[request->row].version;
    if (request->version != version) {
        esi_membership_on_refused(rules, false, world.now_ns);
        return;
    }
    store_write(request->row, es_bytes(request->bytes, request->size));
    esi_membership_on_swapped(rules, esi_member_row_fence(request->bytes), world.now_ns);
}

static void member_decide(struct esi_membership *rules)
{
    const struct esi_member_plan plan = esi_membership_decide(rules, world.now_ns, 1);
    esi_assert(plan.next_ns > world.now_ns);
    if (plan.must_send)
        esi_assert(esi_member_status_is_valid(&rules->status));
    for (int shard = 0; shard < SHARDS; shard++) {
        esi_assert(world.shards[shard].holder < ESI_SEATS);
        if (world.shards[shard].phase == ESI_SHARD_STOPPING)
            esi_membership_on_stopped(rules, shard);
    }
}

static void member_receive(es_bin bytes)
{
    struct esi_gossip_state offer;
    es_term message;
    if (es_binary_to_term(bytes.data, bytes.size, 0, &message) < 0)
        return;
    if (!esi_gossip_read_state(message, &offer))
        esi_gossip_handle(&world.elastic, message, world.now_ns);
    es_drop(message);
}

static void world_step(enum event event, es_bin data)
{
    struct esi_membership *rules = &world.elastic.rules;
    if (event == MESSAGE) {
        member_receive(data);
    } else if (event == ROW && data.size > 0) {
        store_write(data.data[0] % ESI_MEMBER_ROWS, es_bytes(data.data + 1, data.size - 1));
    } else if (event == RESTART && rules->request.kind != ESI_ASK_NOTHING) {
        world.timeline++;
        esi_membership_on_failed(rules, world.now_ns);
    }
    member_decide(rules);
    for (int i = 0; event == ANSWER && i < ANSWERS_MAX && rules->request.kind != ESI_ASK_NOTHING; i++) {
        store_answer(rules);
        member_decide(rules);
    }
}

static void world_begin(void)
{
    struct esi_member *m = &world.elastic.rules.member;
    memset(&world, 0, sizeof world);
    world.timeline = world.now_ns = 1;
    esi_shard_map_decode(0, (es_bin){0}, SHARDS, &world.map);
    world.elastic.gossip.names = es_nil();
    m->shard_count = SHARDS;
    m->shards = world.shards;
    m->lease_ns = LEASE_MS * ESI_NS_PER_MS;
    m->id = 1;
    m->intent = (struct esi_member_intent){.name = "self@h", .is_prepared = true};
    esi_membership_init(&world.elastic.rules);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    world_begin();
    while (size >= 2 && data[1] <= size - 2) {
        const size_t length = data[1];
        uint8_t *copy =
            malloc(length ? length : 1); /* it ends with its allocation, so an overread is detected */
        memcpy(copy, data + 2, length);
        world.now_ns += data[0] / EVENTS * ESI_NS_PER_MS;
        world_step((enum event)(data[0] % EVENTS), es_bytes(copy, length));
        free(copy);
        data += 2 + length;
        size -= 2 + length;
    }
    es_drop(world.elastic.gossip.names);
    return 0;
}
