/* world.h - members that decide in one thread, with a store and a network that the test controls. After each
 * step it checks that no shard runs twice. */
#ifndef TESTS_CLUSTER_ELASTIC_WORLD_H
#define TESTS_CLUSTER_ELASTIC_WORLD_H

#include "case.h"
#include "cluster/elastic/rules/member.h"
#include "cluster/elastic/rules/placement.h"
#include "platform/clock.h"

enum { NODES_MAX = 130, SHARDS_MAX = 256, LEASE_MS = 2000, BEAT_MS = LEASE_MS / 4, STEP_MS = 5 };

struct server {
    int64_t timeline;
    bool is_down;
    bool lacks_standby; /* it commits, and confirms nothing */
    struct stored_row {
        int64_t version, fence;
        size_t size;
        uint8_t bytes[ESI_MEMBER_ROW_BYTES_MAX];
    } rows[ESI_MEMBER_ROWS];
};

/* What happens to a node's swaps of one kind of row. */
enum swap_fault { SWAP_WORKS, SWAP_IS_HELD_BACK, SWAP_LOSES_ITS_REPLY };

struct node {
    struct esi_membership rules;
    struct esi_member_shard shards[SHARDS_MAX];
    int64_t stopping_ms[SHARDS_MAX];
    bool runs, is_paused, lacks_store, is_due;
    int64_t stop_ms; /* how long a shard takes to stop */
    int64_t next_ns;
    int home;                  /* the server to which it connects */
    struct server *connection; /* NULL: none */
    int64_t timeline;
    enum swap_fault map_fault, eviction_fault; /* the first kind happens once */
    struct esi_member_request held_back;
    struct server *held_back_for; /* NULL: none is */
    bool has_status;              /* for the others, in the next step */
    struct esi_member_status status;
};

static struct world {
    int64_t now_ns;
    int shard_count, node_count;
    bool lacks_timelines, may_split;
    uint64_t random;
    int64_t load_count, commit_count, status_count;
    struct server servers[2];
    bool is_cut[NODES_MAX][NODES_MAX];
    struct node nodes[NODES_MAX];
} world;

static inline int64_t draw(int64_t bound)
{
    world.random = world.random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
    return (int64_t)((world.random >> 11) % (uint64_t)bound);
}

static inline void world_begin(int shard_count, uint64_t seed)
{
    memset(world.nodes, 0, (size_t)world.node_count * sizeof *world.nodes);
    memset(&world, 0, offsetof(struct world, nodes));
    world.now_ns = 1000 * ESI_NS_PER_MS;
    world.shard_count = shard_count;
    world.random = seed;
    world.servers[0].timeline = 1;
}

static inline struct esi_member *member_of(int index)
{
    return &world.nodes[index].rules.member;
}

static inline void node_start_with(int index, int64_t lease_ms)
{
    struct node *node = &world.nodes[index];
    struct esi_member *m = member_of(index);
    const int home = node->home;
    memset(node, 0, sizeof *node);
    node->home = home;
    node->runs = node->is_due = true;
    m->shard_count = world.shard_count;
    m->shards = node->shards;
    m->lease_ns = lease_ms * ESI_NS_PER_MS;
    m->id = 1 + draw(INT64_C(1) << 50);
    m->intent.is_prepared = true;
    snprintf(m->intent.name, sizeof m->intent.name, "n%d@host", index);
    esi_membership_init(&node->rules);
    if (world.node_count <= index)
        world.node_count = index + 1;
}

static inline void node_start(int index)
{
    node_start_with(index, LEASE_MS);
}

static inline void link_set_cut(int a, int b, bool is_cut)
{
    world.is_cut[a][b] = world.is_cut[b][a] = is_cut;
}

static inline void node_set_isolated(int index, bool is_isolated)
{
    for (int other = 0; other < NODES_MAX; other++)
        link_set_cut(index, other, is_isolated);
}

/* ---- the store ---- */

/* Returns the row's result, as the commit of a store does. */
static inline es_err server_swap(struct server *server, struct esi_member_request *request)
{
    struct stored_row *row = &server->rows[request->row];
    world.commit_count++;
    if (esi_member_row_fence(request->bytes) != row->fence)
        return ES_ECLOSED;
    if (request->version != row->version)
        return ES_EEXIST;
    row->version++;
    row->size = request->size;
    memcpy(row->bytes, request->bytes, request->size);
    return ES_OK;
}

static inline es_err node_commit_held_back(int index)
{
    struct node *node = &world.nodes[index];
    struct server *server = node->held_back_for;
    assert_non_null(server);
    node->held_back_for = NULL;
    return server_swap(server, &node->held_back);
}

static inline void node_fail(struct node *node)
{
    node->connection = NULL;
    esi_membership_on_failed(&node->rules, world.now_ns);
}

static inline void node_load(struct node *node)
{
    static struct esi_seat seats[ESI_SEATS];
    const struct stored_row *rows = node->connection->rows, *row = &rows[ESI_MAP_ROW];
    struct esi_shard_map map;
    bool has_seats = false;
    assert_true(esi_shard_map_decode(row->version, es_bytes(row->bytes, row->size), world.shard_count, &map));
    for (int seat = 0; seat < ESI_SEATS; seat++) {
        if (!esi_set_has(node->rules.request.seats, seat))
            continue;
        assert_true(
            esi_seat_decode(rows[seat].version, es_bytes(rows[seat].bytes, rows[seat].size), &seats[seat]));
        has_seats = true;
    }
    world.load_count += has_seats ? 2 : 1;
    esi_membership_on_loaded(&node->rules, node->timeline, &map, seats, world.now_ns);
}

static inline void node_swap(struct node *node)
{
    struct esi_member_request request = node->rules.request;
    enum swap_fault none = SWAP_WORKS, *fault = &none;
    if (request.row == ESI_MAP_ROW)
        fault = &node->map_fault;
    else if (request.row != node->rules.member.self)
        fault = &node->eviction_fault;
    if (request.must_raise)
        esi_member_row_set_fence(request.bytes, ++node->connection->rows[request.row].fence);
    if (*fault == SWAP_IS_HELD_BACK) {
        *fault = SWAP_WORKS;
        node->held_back = request;
        node->held_back_for = node->connection;
        node_fail(node);
        return;
    }
    const es_err result = server_swap(node->connection, &request);
    if (*fault == SWAP_LOSES_ITS_REPLY || node->connection->lacks_standby)
        node_fail(node);
    else if (result == ES_OK)
        esi_membership_on_swapped(&node->rules, esi_member_row_fence(request.bytes), world.now_ns);
    else
        esi_membership_on_refused(&node->rules, result == ES_ECLOSED, world.now_ns);
}

static inline void node_serve_request(struct node *node)
{
    const bool is_load = node->rules.request.kind == ESI_ASK_LOAD;
    node->is_due = true;
    if (!node->connection) {
        assert_true(is_load); /* a new connection begins with a load */
        node->connection = &world.servers[node->home];
        node->timeline = world.lacks_timelines ? -1 - draw(INT64_C(1) << 50) : node->connection->timeline;
    }
    const bool has_restarted = node->timeline > 0 && node->timeline != node->connection->timeline;
    if (node->lacks_store || node->connection->is_down || has_restarted)
        node_fail(node);
    else if (is_load)
        node_load(node);
    else
        node_swap(node);
}

/* The second server gets what the first has now. */
static inline void standby_catch_up(void)
{
    world.servers[1] = world.servers[0];
    world.servers[1].timeline = 2;
}

/* The test decides what becomes of the first server. */
static inline void standby_promote(void)
{
    for (int index = 0; index < world.node_count; index++)
        world.nodes[index].home = 1;
}

/* ---- time ---- */

static inline bool node_runs_shard(int index, int shard)
{
    const struct node *node = &world.nodes[index];
    return node->runs && node->shards[shard].phase != ESI_SHARD_CLOSED &&
           world.now_ns < node->shards[shard].expires_ns;
}

static inline void node_stop_shards(struct node *node)
{
    for (int shard = 0; shard < world.shard_count && node->rules.member.held_count; shard++) {
        if (node->shards[shard].phase != ESI_SHARD_STOPPING)
            continue;
        node->stopping_ms[shard] += STEP_MS;
        if (node->stopping_ms[shard] <= node->stop_ms && world.now_ns < node->shards[shard].expires_ns)
            continue;
        node->stopping_ms[shard] = 0;
        esi_membership_on_stopped(&node->rules, shard);
        node->is_due = true;
    }
}

static inline void node_deliver_status(int from)
{
    world.nodes[from].has_status = false;
    for (int to = 0; to < world.node_count; to++) {
        struct node *node = &world.nodes[to];
        if (to == from || !node->runs || node->is_paused || world.is_cut[from][to])
            continue;
        assert_true(esi_member_status_is_valid(&world.nodes[from].status));
        esi_membership_on_status(&node->rules, (uint64_t)from + 1, &world.nodes[from].status, world.now_ns);
        node->is_due = true;
        world.status_count++;
    }
}

static inline void node_step(struct node *node)
{
    if (node->rules.request.kind != ESI_ASK_NOTHING)
        node_serve_request(node);
    node_stop_shards(node);
    if (!node->is_due && world.now_ns < node->next_ns)
        return;
    const struct esi_member_plan plan =
        esi_membership_decide(&node->rules, world.now_ns, world.now_ns / 1000);
    node->is_due = false;
    node->next_ns = plan.next_ns;
    node->has_status = plan.must_send;
    node->status = node->rules.status;
}

/* Returns the first shard that runs twice, or -1. */
static inline int world_find_overlap(void)
{
    bool runs[SHARDS_MAX] = {0};
    for (int index = 0; index < world.node_count; index++) {
        for (int shard = 0; shard < world.shard_count && member_of(index)->held_count; shard++) {
            if (!node_runs_shard(index, shard))
                continue;
            if (runs[shard])
                return shard;
            runs[shard] = true;
        }
    }
    return -1;
}

static inline void world_step(void)
{
    world.now_ns += STEP_MS * ESI_NS_PER_MS;
    for (int index = 0; index < world.node_count; index++)
        if (world.nodes[index].has_status)
            node_deliver_status(index);
    for (struct node *node = world.nodes; node < world.nodes + world.node_count; node++)
        if (node->runs && !node->is_paused)
            node_step(node);
    if (!world.may_split && world_find_overlap() >= 0)
        fail_msg("shard %d runs twice at %lld ms", world_find_overlap(),
                 (long long)(world.now_ns / ESI_NS_PER_MS));
}

/* The test may have changed what a node wants. */
static inline void pass_ms(int64_t time_ms)
{
    for (int index = 0; index < world.node_count; index++)
        world.nodes[index].is_due = true;
    for (int64_t passed_ms = 0; passed_ms < time_ms; passed_ms += STEP_MS)
        world_step();
}

static inline int open_count(int index)
{
    int count = 0;
    for (int shard = 0; shard < world.shard_count; shard++)
        if (node_runs_shard(index, shard) && world.nodes[index].shards[shard].phase == ESI_SHARD_OPEN)
            count++;
    return count;
}

/* Returns whether all shards are open, and the eligible members' shares differ by at most one. */
static inline bool is_balanced(void)
{
    int sum = 0, least = SHARDS_MAX, greatest = 0;
    for (int index = 0; index < world.node_count; index++) {
        if (!world.nodes[index].runs || !member_of(index)->is_eligible)
            continue;
        const int count = open_count(index);
        sum += count;
        least = count < least ? count : least;
        greatest = count > greatest ? count : greatest;
    }
    return sum == world.shard_count && greatest - least <= 1;
}

/* Starts the nodes one after the other, so that the first is the oldest, and lets them settle. */
static inline void world_form(int node_count, int shard_count)
{
    world_begin(shard_count, 1);
    for (int index = 0; index < node_count; index++) {
        node_start(index);
        pass_ms(BEAT_MS / 5);
    }
    pass_ms(3 * (int64_t)LEASE_MS);
    assert_true(is_balanced());
}

#endif
