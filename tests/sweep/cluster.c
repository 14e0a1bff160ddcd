/* cluster.c - the sweep over engset/cluster.h. Each row's node is its own port mapper. */
#include "sweep.h"

ES_ATOMS(sweep, nothing, nobody);
ES_ATOM(scope_keeper, "sweep.keeper");

static es_err join(void)
{
    return es_node_join("sweep@127.0.0.1", &(es_join_options){.cookie = "secret"});
}

/* The allocation may have failed in another process, so the error is what the caller makes of that. */
static void went_well_or_not(es_err error)
{
    EXPECT(error == ES_OK || !had_memory());
}

static es_term does_nothing(es_term arguments)
{
    (void)arguments;
    return es_none();
}
ES_EXPORT(sweep, nothing, 0, does_nothing);

SWEEP(es_node_join, 0)
{
    es_err error = TRY(join());
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
    EXPECT(join() == ES_OK);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_node_leave, 0)
{
    EXPECT(join() == ES_OK);
    es_err error = TRY(es_node_leave(1000));
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_discover, MAY_END | KEEPS_BLOCKS)
{
    static const char *const nodes[] = {"nobody@127.0.0.1", NULL};
    EXPECT(join() == ES_OK);
    es_err error = TRY(es_discover(&(es_discovery){.nodes = nodes}));
    went_well_or_not(error);
    EXPECT(es_discover(NULL) == ES_OK);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_node_name, TAKES_NOTHING)
{
    EXPECT(es_atom_equal(TRY(es_node_name()), es_am_nonode_nohost));
}

SWEEP(es_nodes, TAKES_NOTHING)
{
    EXPECT(TRY(es_nodes(NULL, 0)) == 0);
}

SWEEP(es_hidden_nodes, TAKES_NOTHING)
{
    EXPECT(TRY(es_hidden_nodes(NULL, 0)) == 0);
}

SWEEP(esi_join_encrypted, 0)
{
    es_err error = TRY(esi_join_encrypted("sweep@127.0.0.1", &(es_join_options){.cookie = "secret"}, NULL));
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_disconnect_node, TAKES_NOTHING)
{
    EXPECT(TRY(es_disconnect_node(nobody)) == ES_OK);
}

SWEEP(es_admit_node, TAKES_NOTHING)
{
    TRY_VOID(es_admit_node(nobody));
}

SWEEP(es_ready, TAKES_NOTHING)
{
    EXPECT(TRY(es_ready(true)) == ES_OK);
}

SWEEP(es_io_write, TAKES_NOTHING)
{
    EXPECT(TRY(es_io_write("")) == ES_OK);
}

SWEEP(es_monitor_nodes, MAY_END)
{
    es_err error = TRY(es_monitor_nodes(true));
    went_well(error);
    EXPECT(es_monitor_nodes(false) == ES_OK);
}

SWEEP(es_monitor_node, 0)
{
    es_err error = TRY(es_monitor_node(nobody, true));
    went_well(error);
    if (error == ES_OK)
        EXPECT(got(ES_TUPLE(es_am_nodedown, nobody)));
}

SWEEP(esi_spawn_link_at, MAY_END)
{
    es_pid pid = ES_NO_PID;
    es_err error = TRY(es_spawn_link_at(es_node_name(), sweep, nothing, ES_NIL, &pid));
    if (went_well(error))
        es_unlink(pid);
}

/* ---- names and groups of the cluster ---- */

SWEEP(esi_global_register, 0)
{
    EXPECT(join() == ES_OK);
    es_err error = TRY(es_global_register(sweep, es_self(), NULL));
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(esi_global_unregister, 0)
{
    EXPECT(join() == ES_OK);
    EXPECT(es_global_register(sweep, es_self(), NULL) == ES_OK);
    es_err error = TRY(es_global_unregister(sweep));
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_global_sync, 0)
{
    EXPECT(join() == ES_OK);
    went_well_or_not(TRY(es_global_sync(1000)));
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(es_global_allow_overlap, TAKES_NOTHING)
{
    TRY_VOID(es_global_allow_overlap(false));
}

SWEEP(esi_global_whereis, TAKES_NOTHING)
{
    EXPECT(join() == ES_OK);
    EXPECT(es_pid_is_none(TRY(es_global_whereis(sweep))));
    EXPECT(es_node_leave(1000) == ES_OK);
}

/* Ends both processes of the scope, if it was started. The keeper starts the other one again if that had no
 * memory. */
static void end_scope(void)
{
    es_ref ref = es_monitor(scope_keeper);
    for (bool has_ended = false; !has_ended;) {
        es_pid scope = es_whereis(sweep);
        if (!es_pid_is_none(scope))
            es_send_exit(scope, es_am_shutdown);
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, ref, ES_ANY, ES_ANY, ES_ANY))
                has_ended = true;
            es_after(100) {
            }
        }
    }
}

SWEEP(es_pg_start, 0)
{
    es_err error = TRY(es_pg_start(sweep));
    went_well_or_not(error);
    end_scope();
}

SWEEP(esi_pg_join, 0)
{
    es_err error = TRY(es_pg_join(sweep, nothing, es_self()));
    went_well_or_not(error);
    end_scope();
}

SWEEP(esi_pg_leave, 0)
{
    EXPECT(es_pg_join(sweep, nothing, es_self()) == ES_OK);
    es_err error = TRY(es_pg_leave(sweep, nothing, es_self()));
    went_well_or_not(error);
    end_scope();
}

SWEEP(esi_pg_members, 0)
{
    EXPECT(es_pg_join(sweep, nothing, es_self()) == ES_OK);
    es_term members = TRY(es_pg_members(sweep, nothing));
    EXPECT(es_list_length(members) == 1 || !had_memory());
    es_drop(members);
    end_scope();
}

SWEEP(esi_pg_send, 0)
{
    static const char bytes[1000];
    for (int i = 0; i < 2; i++) /* two members get clones */
        EXPECT(es_pg_join(sweep, nothing, es_self()) == ES_OK);
    const int64_t sent = TRY(es_pg_send(sweep, nothing, es_bytes(bytes, sizeof bytes), 0));
    if (went_well(sent == 2 ? ES_OK : (es_err)sent))
        EXPECT(got(ES_T(es_bytes(bytes, sizeof bytes))));
    end_scope();
}

SWEEP(esi_export_add, TAKES_NOTHING)
{
    static struct esi_exported exported[16];
    static int count;
    struct esi_exported *next = &exported[count++ % 16];
    if (next->module)
        return;
    *next = (struct esi_exported){"sweep", "more", 0, does_nothing, NULL, {0}};
    TRY_VOID(esi_export_add(next));
}

SWEEP(esi_rpc, 0)
{
    es_term out = es_none();
    EXPECT(join() == ES_OK);
    es_err error = TRY(es_rpc(es_node_name(), sweep, nothing, ES_NIL, ES_INFINITY, &out));
    went_well_or_not(error);
    es_drop(out);
    EXPECT(es_node_leave(1000) == ES_OK);
}

SWEEP(esi_spawn_at, 0)
{
    es_pid pid = ES_NO_PID;
    EXPECT(join() == ES_OK);
    es_err error = TRY(es_spawn_at(es_node_name(), sweep, nothing, ES_NIL, &pid));
    went_well_or_not(error);
    EXPECT(es_node_leave(1000) == ES_OK);
}

int main(int argc, char **argv)
{
    return sweep_all(argc, argv);
}
