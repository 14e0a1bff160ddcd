/* leases.c - the order of the nodes for each shard, and the packets, without a runtime. */
#include "entity/shard/leases.h"
#include <stdlib.h>
#include "case.h"

enum { SHARDS = 1024, NODES = 3, LEASE_NS = 2000000000, STEP_NS = LEASE_NS / 16 };

static struct esi_ranked_lease shards[NODES][SHARDS];
static struct esi_leases nodes[NODES];
static uint8_t packet[SHARDS * ESI_LEASES_ENTRY_BYTES_MAX];
static int64_t now_ns, packets, bytes;

static void node_start(int self, int node_count, int shard_count)
{
    nodes[self] = (struct esi_leases){.shard_count = shard_count,
                                      .node_count = node_count,
                                      .self = self,
                                      .lease_ns = LEASE_NS,
                                      .shards = shards[self]};
    esi_leases_init(&nodes[self], self + 1, now_ns);
}

CASE(shards_spread_evenly_with_all_nodes_and_without_any_one, 1, "")
{
    for (int count = 2; count <= ESI_LEASE_NODES_MAX; count++)
        for (int total = 16; total <= SHARDS; total *= 4) {
            node_start(0, count, total);
            for (int dead = -1; dead < count; dead++) {
                int held[ESI_LEASE_NODES_MAX] = {0};
                for (int i = 0; i < total; i++)
                    held[shards[0][i].node_of[shards[0][i].node_of[0] == dead]]++;
                for (int node = 0; node < count; node++)
                    assert_in_range(held[node], 0, dead < 0 ? total / count + 1 : total / (count - 1) + 2);
            }
        }
}

static void run_for_leases(int count)
{
    for (int step = 0; step < count * (LEASE_NS / STEP_NS); step++) {
        now_ns += STEP_NS;
        for (int from = 0; from < NODES; from++) {
            esi_leases_decide(&nodes[from], false, now_ns, now_ns / 1000);
            for (int to = 0; to < NODES; to++) {
                const size_t size = esi_leases_packet_for(&nodes[from], to, packet);
                esi_leases_on_packet(&nodes[to], from, es_bytes(packet, size), now_ns);
                packets += size > 0;
                bytes += (int64_t)size;
            }
        }
    }
}

CASE(at_rest_a_peer_gets_a_status_and_a_reply_each_beat_with_few_bytes_a_shard, 1, "")
{
    for (int node = 0; node < NODES; node++)
        node_start(node, NODES, SHARDS);
    run_for_leases(6);
    packets = bytes = 0;
    run_for_leases(1);
    for (int i = 0; i < SHARDS; i++)
        assert_int_equal(esi_leases_holder(&nodes[0], i, now_ns), i * NODES / SHARDS);
    assert_in_range(packets, 1, NODES * (NODES - 1) * 4 * 2);
    assert_in_range(bytes, 1, packets * SHARDS * 5 / 2);
}

CASE(a_packet_of_the_first_format_is_read_and_a_malformed_one_is_not, 1, "")
{
    uint8_t sample[] = {0x02, 0x01, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 1, 2, 0x80, 0, 0, 0};
    struct esi_lease_status summary;
    assert_int_equal(esi_leases_summarize(es_bytes(sample, sizeof sample), &summary), 3);
    assert_int_equal(summary.flags, ESI_STATUS_ELIGIBLE);
    assert_int_equal(summary.latest, 258);
    for (size_t size = 1; size < 18; size++)
        assert_int_equal(esi_leases_summarize(es_bytes(sample, size), &summary), -1);
    sample[10] = 0x40;
    assert_int_equal(esi_leases_summarize(es_bytes(sample, sizeof sample), &summary), -1);
}
