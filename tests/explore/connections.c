/* connections.c - senders read the connection table without its lock, while a connection ends and another one
 * takes its records (cluster/conn/connection_table.c). */
#include "explorer.h"
#include "stage.h"

#include "cluster/conn/connection_table.h"
#include "link/partition.h"

ES_ATOMS(node_a, node_b, node_c);

static es_atom old_node, new_node;
static es_pid old_conn, new_conn;

/* Two of any three are in one of the two chains. */
static void choose_neighbours(const uint64_t three[3], uint64_t *first, uint64_t *second)
{
    _Static_assert(ESI_PARTITIONS == 2, "three numbers suffice");
    const bool are_neighbours = esi_partition_of(three[0]) == esi_partition_of(three[1]);
    const bool first_has_third = esi_partition_of(three[0]) == esi_partition_of(three[2]);
    *first = are_neighbours || first_has_third ? three[0] : three[1];
    *second = are_neighbours ? three[1] : three[2];
}

static void set_up(void)
{
    stage_open(1, 1);
    const uint64_t nodes[3] = {node_a.w, node_b.w, node_c.w};
    uint64_t conns[3];
    for (int i = 0; i < 3; i++)
        conns[i] = stage_process()->id;
    choose_neighbours(nodes, &old_node.w, &new_node.w);
    choose_neighbours(conns, &old_conn.id, &new_conn.id);
    explore_expect(es_pid_equal(esi_conn_table_claim(old_node, old_conn), old_conn));
}

static void replaces(void)
{
    esi_conn_table_drop(old_node, old_conn);
    explore_expect(es_pid_equal(esi_conn_table_claim(new_node, new_conn), new_conn));
}

static void sends_to_old(void)
{
    const es_pid conn = esi_conn_table_find(old_node);
    explore_expect(!conn.id || conn.id == old_conn.id);
    esi_conn_table_add_bytes(old_conn.id, 100);
    esi_conn_table_fail(old_conn.id);
}

static int64_t new_bytes;

static void sends_to_new(void)
{
    const es_pid conn = esi_conn_table_find(new_node);
    explore_expect(!conn.id || conn.id == new_conn.id);
    if (conn.id) {
        new_bytes = 7;
        esi_conn_table_add_bytes(conn.id, new_bytes);
    }
}

static void new_has_its_own_bytes(void)
{
    explore_expect(esi_conn_table_add_bytes(new_conn.id, 0) == new_bytes);
    explore_expect(!esi_conn_table_has_failed(new_conn.id));
}

static const struct explore_script scripts[] = {
    {"a late sender leaves the next connection alone",
     set_up,
     {replaces, sends_to_old},
     new_has_its_own_bytes,
     0},
    {"an early sender finds its own connection, and its bytes count",
     set_up,
     {replaces, sends_to_new},
     new_has_its_own_bytes,
     0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
