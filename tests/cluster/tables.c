/* tables.c - proves the tables of a node: groups, locks, names, monitors, connections, atoms and
 * fragments. */
#include "signal_capture.h"
#include "cluster/conn/pending.h"
#include "cluster/global/locks.h"
#include "cluster/replica.h"
#include "cluster/global/names.h"
#include "cluster/conn/reassemble.h"
#include "cluster/pg/groups.h"
#include "cluster/security/atom_quota.h"
#include "cluster/conn/connection_table.h"
#include "cluster/signal/monitor_table.h"
#include "process_memory.h"
#include "real_node.h"
#include "term/copy.h"

ES_ATOMS(red, green);

#define TERM(x) es_lend(ES_T(x))

/* ---- groups ---- */

SHORT_STORY(a_group_exists_as_long_as_it_has_members)
{
    struct esi_groups groups = {0};
    const es_pid remote = pid_at(peer_name, 1);
    esi_groups_add(&groups, TERM(red), remote);
    esi_groups_add(&groups, TERM(red), remote);
    EXPECT(is_like(esi_groups_list(&groups), ES_LIST(ES_TUPLE(red, ES_LIST(remote, remote)))));
    EXPECT(!esi_groups_remove(&groups, TERM(green), remote));
    EXPECT(esi_groups_remove(&groups, TERM(red), remote));
    EXPECT(is_like(esi_groups_list(&groups), ES_LIST(ES_TUPLE(red, ES_LIST(remote)))));
    EXPECT(esi_groups_remove(&groups, TERM(red), remote));
    EXPECT(!groups.by_name.root);
    esi_groups_add(&groups, TERM(green), remote);
    esi_groups_clear(&groups);
    EXPECT(!groups.by_name.root);
}

/* ---- replicas ---- */

static es_term listed(es_literal key, bool is_local)
{
    es_term list = es_none();
    EXPECT(esi_replica_list(TERM(hello), es_lend(key), is_local, "test", &list) == ES_OK);
    return list;
}

SHORT_STORY(a_replica_lists_the_living_local_members_first)
{
    const es_pid self = es_self(), remote = pid_at(peer_name, self.id);
    struct esi_replica *replica = esi_replica_claim(TERM(hello));
    esi_replica_open(replica);
    esi_replica_add(replica, TERM(1), remote);
    esi_replica_add(replica, TERM(1), self);
    esi_replica_add(replica, TERM(1), dead_pid());
    esi_replica_add(replica, TERM(1), self);
    esi_replica_add(replica, TERM(1.0), remote);
    EXPECT(is_like(listed(ES_T(1), false), ES_LIST(self, self, remote)));
    EXPECT(is_like(listed(ES_T(1), true), ES_LIST(self, self)));
    EXPECT(es_is_nil(listed(ES_T(1.0), true)));
    EXPECT(es_pid_equal(esi_replica_first(TERM(hello), TERM(1.0), "test"), remote));
    esi_replica_remove(replica, TERM(1), self);
    esi_replica_remove(replica, TERM(1.0), remote);
    EXPECT(is_like(listed(ES_T(1), false), ES_LIST(self, remote)));
    EXPECT(es_is_nil(listed(ES_T(1.0), false)));
}

static void owns_replica(void)
{
    struct esi_replica *replica = esi_replica_claim(TERM(hello));
    esi_replica_add(replica, TERM(red), pid_there());
    esi_replica_open(replica);
    es_sleep(ES_INFINITY);
}

SHORT_STORY(a_replica_is_closed_and_emptied_when_its_owner_is_killed)
{
    es_term list;
    for (int i = 0; i < 2; i++) {
        EXPECT(esi_replica_list(TERM(hello), TERM(red), false, "test", &list) == ES_ECLOSED);
        const es_pid owner = es_spawn(owns_replica);
        settle();
        EXPECT(is_like(listed(ES_T(red), false), ES_LIST(pid_there())));
        es_send_exit(owner, es_am_kill);
        settle();
    }
}

/* ---- maps of terms ---- */

SHORT_STORY(long_keys_that_differ_at_their_end_are_two_keys)
{
    char text[600] = "";
    struct esi_map map = {0};
    struct esi_term_entry entries[2];
    for (int i = 0; i < 2; i++) {
        text[sizeof text - 1] = (char)i;
        EXPECT(!esi_term_map_find(&map, TERM(es_bytes(text, sizeof text))));
        esi_term_map_add(&map, &entries[i], es_keep(es_bytes(text, sizeof text)));
    }
    esi_term_map_remove(&map, &entries[0]);
    EXPECT(esi_term_map_find(&map, TERM(es_bytes(text, sizeof text))) == &entries[1]);
}

SHORT_STORY(keys_with_one_digest_stay_apart_and_equal_keys_are_found_by_rank)
{
    enum { DIGEST = 7, COUNT = 4 };
    const es_term keys[COUNT] = {es_keep(1.0), es_keep(1.0), es_keep(1), es_keep(red)};
    struct esi_map map = {0};
    struct esi_term_entry entries[COUNT], *found;
    for (int i = 0; i < COUNT; i++)
        esi_term_map_insert(&map, &entries[i], keys[i], DIGEST, esi_term_map_front_rank(&map, DIGEST));
    for (int i = COUNT - 1; i >= 0; i--) {
        EXPECT(esi_term_map_search(&map, keys[i], DIGEST, &found) == ES_OK);
        EXPECT(found == &entries[i]);
        EXPECT(esi_term_map_search(&map, TERM(green), DIGEST, &found) == ES_OK);
        EXPECT(!found);
        esi_term_map_remove(&map, &entries[i]);
    }
}

/* ---- locks and names ---- */

static es_ref next_down(void)
{
    es_ref ref = {0};
    EXPECT(got(ES_TUPLE(es_am_DOWN, &ref, ES_ANY, ES_ANY, ES_ANY)));
    return ref;
}

SHORT_STORY(a_lock_is_free_when_its_last_holder_has_released_it)
{
    struct esi_locks locks = {0};
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    const es_term id = es_keep(ES_TUPLE(red, 1)), rival = es_keep(ES_TUPLE(red, 2));
    EXPECT(!esi_locks_is_set(&locks, id) && !esi_locks_set(&locks, TERM(red), a));
    EXPECT(esi_locks_set(&locks, id, a) && esi_locks_set(&locks, id, a));
    EXPECT(!esi_locks_has(&locks, TERM(red), b) && !esi_locks_has(&locks, TERM(green), a));
    EXPECT(esi_locks_set(&locks, id, b) && !esi_locks_set(&locks, rival, b));
    EXPECT(esi_locks_is_set(&locks, id) && !esi_locks_is_set(&locks, rival));
    esi_locks_release(&locks, rival, a);
    esi_locks_release(&locks, id, es_self());
    esi_locks_release(&locks, id, b);
    EXPECT(esi_locks_has(&locks, TERM(red), a) && !esi_locks_admit(&locks, rival));
    esi_locks_release(&locks, id, a);
    EXPECT(esi_locks_admit(&locks, rival));
    es_send_exit(a, es_am_kill);
    EXPECT(is_quiet());
}

SHORT_STORY(a_holder_that_ends_releases_only_its_own_share)
{
    struct esi_locks locks = {0};
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    const es_term id = es_keep(ES_TUPLE(red, 1));
    EXPECT(esi_locks_set(&locks, id, a) && esi_locks_set(&locks, id, b));
    es_send_exit(a, es_am_kill);
    esi_locks_down(&locks, next_down());
    EXPECT(!esi_locks_has(&locks, TERM(red), a) && esi_locks_has(&locks, TERM(red), b));
    es_send_exit(b, es_am_kill);
    esi_locks_down(&locks, next_down());
    EXPECT(!esi_locks_is_set(&locks, id));
}

SHORT_STORY(a_name_that_gets_another_process_forgets_the_one_before)
{
    struct esi_names names = {0};
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    es_term method = es_none();
    es_builder *all = es_builder_new();
    esi_names_insert(&names, TERM(red), a, TERM(1));
    esi_names_insert(&names, TERM(red), b, TERM(2));
    EXPECT(es_pid_equal(esi_names_find(&names, TERM(red), &method), b) && is_like(method, ES_T(2)));
    EXPECT(!esi_names_has(&names, a) && esi_names_has(&names, b));
    EXPECT(!esi_names_has(&names, pid_at(peer_name, b.id)));
    esi_names_build(&names, all);
    EXPECT(is_like(es_builder_finish(all), ES_LIST(ES_TUPLE(red, b, 2))));
    es_send_exit(a, es_am_kill);
    EXPECT(is_quiet());
}

SHORT_STORY(a_process_with_two_names_loses_both_when_it_ends)
{
    struct esi_names names = {0};
    const es_pid pid = es_spawn(waits);
    esi_names_insert(&names, TERM(red), pid, TERM(1));
    esi_names_insert(&names, TERM(green), pid, TERM(1));
    es_send_exit(pid, es_am_kill);
    esi_names_down(&names, next_down());
    esi_names_down(&names, next_down());
    EXPECT(!names.by_name.root && !esi_names_has(&names, pid));
}

/* ---- monitors of another node ---- */

SHORT_STORY(references_that_differ_in_one_word_are_different_monitors)
{
    struct esi_monitor_table watches = {0};
    es_ref there[4] = {ref_there(1), ref_there(2), ref_there(1), ref_there(1)}, here[4], found;
    es_pid watcher;
    es_term object;
    there[2].first = 1;
    there[3].pid = 1;
    for (int i = 0; i < 4; i++) {
        here[i] = es_make_ref();
        esi_monitor_table_add(&watches, here[i], pid_at(peer_name, 1 + (uint64_t)i), there[i], TERM(i));
    }
    esi_monitor_table_add(&watches, es_make_ref(), pid_there(), there[0],
                          TERM(red)); /* the first one stays */
    for (int i = 0; i < 4; i++)
        EXPECT(es_ref_equal(esi_monitor_table_find(&watches, there[i]), here[i]));
    EXPECT(es_ref_equal(esi_monitor_table_remove(&watches, there[1]), here[1]));
    EXPECT(!esi_monitor_table_take(&watches, here[1], &watcher, &found, &object));
    EXPECT(esi_monitor_table_take(&watches, here[2], &watcher, &found, &object) && watcher.id == 3 &&
           es_ref_equal(found, there[2]) && is_like(object, ES_T(2)));
    EXPECT(!esi_monitor_table_find(&watches, there[2]).id &&
           !esi_monitor_table_remove(&watches, there[2]).id);
}

static void fill_and_empty_tables(void)
{
    struct esi_groups groups = {0};
    struct esi_locks locks = {0};
    struct esi_names names = {0};
    struct esi_monitor_table watches = {0};
    const es_term key = es_keep(ES_TUPLE(ES_TUPLE(red, 1), ES_TUPLE(green, 2)));
    const es_pid pid = es_whereis(echo);
    esi_groups_add(&groups, key, pid);
    esi_groups_remove(&groups, key, pid);
    esi_locks_set(&locks, key, pid);
    esi_locks_release(&locks, key, pid);
    esi_names_insert(&names, key, pid, key);
    esi_names_delete(&names, key);
    esi_monitor_table_add(&watches, es_make_ref(), pid, ref_there(1), key);
    esi_monitor_table_add(&watches, es_make_ref(), pid, ref_there(1), key);
    esi_monitor_table_remove(&watches, ref_there(1));
    es_drop(key);
    settle();
}

SHORT_STORY(a_table_that_is_empty_again_has_no_memory)
{
    enum { TIMES = 200 };
    es_spawn_opt(ES_WITH(.name = "echo"), waits);
    fill_and_empty_tables();
    const int64_t before = memory_of_processes();
    for (int i = 0; i < TIMES; i++)
        fill_and_empty_tables();
    EXPECT(memory_of_processes() - before < TIMES);
}

/* ---- connections ---- */

static _Atomic(bool) is_clearing;

static void *finds_connection(void *unused)
{
    while (is_clearing)
        esi_conn_table_add_traffic(esi_conn_table_find(red).id, 1, 1);
    return unused;
}

/* As a thread that sends to another node while its own stops. */
REAL_STORY(a_thread_may_read_the_connections_while_they_are_cleared, 1, "")
{
    enum { ROUND_COUNT = 50000 };
    pthread_t thread;
    is_clearing = true;
    if (!EXPECT(pthread_create(&thread, NULL, finds_connection, NULL) == 0))
        return;
    for (int i = 0; i < ROUND_COUNT; i++) {
        EXPECT(es_pid_equal(esi_conn_table_claim(red, es_self()), es_self()));
        esi_conn_table_clear();
    }
    is_clearing = false;
    pthread_join(thread, NULL);
    EXPECT(es_pid_is_none(esi_conn_table_find(red)));
}

SHORT_STORY(a_node_belongs_to_the_connection_process_that_claimed_it_first)
{
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    EXPECT(es_pid_equal(esi_conn_table_claim(peer_name, a), a) &&
           es_pid_equal(esi_conn_table_claim(peer_name, b), a));
    esi_conn_table_up(peer_name, b, true);
    esi_conn_table_drop(peer_name, b);
    EXPECT(!esi_conn_table_is_up(peer_name) && es_nodes(NULL, 0) + es_hidden_nodes(NULL, 0) == 0);
    EXPECT(es_pid_equal(esi_conn_table_find(peer_name), a));
    esi_conn_table_drop(peer_name, a);
    EXPECT(es_pid_is_none(esi_conn_table_find(peer_name)));
    EXPECT(es_pid_equal(esi_conn_table_claim(peer_name, b), b) &&
           es_pid_equal(esi_conn_table_find(peer_name), b));
    esi_conn_table_up(peer_name, b, true);
    es_send_exit(b, es_am_kill);
    settle();
    EXPECT(es_nodes(NULL, 0) == 0 && es_pid_is_none(esi_conn_table_find(peer_name)));
}

SHORT_STORY(a_new_route_has_nothing_of_the_one_before)
{
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    esi_conn_table_claim(other_name, b);
    for (int i = 0; i < 2; i++) {
        esi_conn_table_claim(peer_name, a);
        EXPECT(!esi_conn_table_is_up(peer_name) &&
               esi_conn_table_attempt(peer_name).phase == ESI_CONN_WAITING &&
               !esi_conn_table_has_failed(a.id));
        EXPECT(esi_conn_table_add_bytes(a.id, 7) == 7 && esi_conn_table_add_bytes(a.id, -2) == 5 &&
               esi_conn_table_add_bytes(b.id, 0) == 0);
        esi_conn_table_up(peer_name, a, true);
        esi_conn_table_set_attempt((struct esi_conn_attempt){a, ESI_CONN_PROVING, 1});
        esi_conn_table_fail(a.id);
        EXPECT(esi_conn_table_attempt(peer_name).phase == ESI_CONN_PROVING &&
               esi_conn_table_has_failed(a.id) && !esi_conn_table_has_failed(b.id));
        esi_conn_table_drop(peer_name, a);
    }
}

SHORT_STORY(each_of_a_hundred_nodes_has_its_own_route)
{
    enum { NODES = 100 };
    es_atom nodes[NODES], listed[3] = {0}, any = {0};
    es_pid conns[NODES];
    char name[32];
    esi_conn_table_claim(red, es_self()); /* an isolated child */
    EXPECT(es_pid_is_none(esi_conn_table_any(&any)));
    for (int i = 0; i < NODES; i++) {
        (void)snprintf(name, sizeof name, "n%d@h", i);
        nodes[i] = atom_of(name);
        conns[i] = es_spawn(waits);
        esi_conn_table_claim(nodes[i], conns[i]);
        esi_conn_table_up(nodes[i], conns[i], i % 4 != 0);
    }
    for (int i = 0; i < 2 * NODES; i++)
        EXPECT(es_pid_equal(esi_conn_table_find(nodes[i % NODES]), conns[i % NODES]));
    EXPECT(es_nodes(listed, 2) == 75 && listed[1].w && !listed[2].w);
    EXPECT(es_hidden_nodes(NULL, 0) == 25);
    const es_pid conn = esi_conn_table_any(&any);
    EXPECT(es_pid_equal(conn, esi_conn_table_find(any)));
}

static void calls_as(es_term node)
{
    es_atom name = {0};
    es_get_atom(node, &name);
    esi_pending_name_add(es_atom_text(name));
    waits();
}

SHORT_STORY(a_node_is_calling_until_its_handshake_is_over_or_its_process_ends)
{
    const es_pid first = es_spawn(calls_as, peer_name);
    for (int i = 0; i < 20; i++)
        es_spawn(calls_as, red);
    settle();
    esi_pending_name_add(es_atom_text(other_name));
    EXPECT(es_pid_equal(esi_pending_name_find(es_atom_text(other_name)), es_self()));
    esi_pending_name_remove();
    EXPECT(es_pid_is_none(esi_pending_name_find(es_atom_text(other_name))));
    EXPECT(es_pid_equal(esi_pending_name_find(es_atom_text(peer_name)), first));
    es_send_exit(first, es_am_kill);
    settle();
    EXPECT(es_pid_is_none(esi_pending_name_find(es_atom_text(peer_name))));
}

/* ---- atoms ---- */

SHORT_STORY(a_node_may_make_100000_atoms_and_the_log_warns_once_before)
{
    keep_log();
    esi_atom_quota_use(peer_name, 79999);
    EXPECT(esi_atom_quota_left(peer_name) == 20001 && times_logged("has created") == 0);
    esi_atom_quota_use(peer_name, 1);
    EXPECT(times_logged("peer@127.0.0.1 has created 80000 of the 100000 atoms") == 1);
    esi_atom_quota_use(peer_name, 19999);
    EXPECT(esi_atom_quota_left(peer_name) == 1 && times_logged("has created") == 1);
    esi_atom_quota_use(peer_name, 2);
    es_admit_node(other_name);
    EXPECT(esi_atom_quota_left(peer_name) == 0 && esi_atom_quota_left(other_name) == 100000);
    es_admit_node(peer_name);
    EXPECT(esi_atom_quota_left(peer_name) == 100000);
}

SHORT_STORY(all_nodes_together_may_make_half_of_the_atoms)
{
    esi_atom_quota_use(peer_name, esi_atom_limit() / 2 - 10);
    esi_atom_quota_use(other_name, 3);
    EXPECT(esi_atom_quota_left(absent_name) == 7);
    esi_atom_quota_use(other_name, 8);
    EXPECT(esi_atom_quota_left(absent_name) == 0);
    es_admit_node(peer_name);
    EXPECT(esi_atom_quota_left(absent_name) == 100000 && esi_atom_quota_left(other_name) == 100000 - 11);
    es_admit_node(other_name);
}

/* ---- fragments ---- */

static struct esi_reassembled whole;

static const char *add_part(struct esi_reassembly *parts, uint64_t left, bool is_first, const char *text,
                            struct esi_atom_list *list)
{
    return esi_reassembly_add(parts, 1, left, is_first ? TERM(red) : es_none(), (const uint8_t *)text,
                              strlen(text), list, &whole);
}

SHORT_STORY(fragments_count_down_by_one)
{
    struct esi_reassembly *parts = esi_reassembly_new();
    EXPECT(!add_part(parts, 3, true, "a", NULL) && es_is_none(whole.control));
    EXPECT(add_part(parts, 2, true, "x", NULL) && add_part(parts, 3, false, "x", NULL) &&
           add_part(parts, 1, false, "x", NULL));
    EXPECT(!esi_reassembly_reserve(parts, 1, 1, 1) && !esi_reassembly_reserve(parts, 1, 3, 1) &&
           !esi_reassembly_reserve(parts, 2, 2, 1));
    EXPECT(!add_part(parts, 2, false, "longer than promised", NULL) && es_is_none(whole.control));
    if (!EXPECT(!add_part(parts, 1, false, "z", NULL) && es_is(whole.control, red)))
        return;
    EXPECT(esi_shared_size(whole.payload) == 22 && parts->bytes == 0);
    EXPECT(memcmp(esi_shared_bytes(whole.payload), "alonger than promisedz", 22) == 0);
    esi_shared_unref(whole.payload);
}

SHORT_STORY(a_connection_may_have_1_gib_of_unfinished_messages)
{
    struct esi_reassembly *parts = esi_reassembly_new();
    EXPECT(!add_part(parts, UINT64_C(1) << 40, true, "a", NULL) && parts->bytes < 1000);
    parts->bytes = (1 << 30) - 2;
    const uint64_t next = (UINT64_C(1) << 40) - 1;
    EXPECT(!esi_reassembly_reserve(parts, 1, next, 3) && add_part(parts, next, false, "abc", NULL));
    EXPECT(esi_reassembly_reserve(parts, 1, next, 2) && !add_part(parts, next, false, "ab", NULL));
}

SHORT_STORY(a_whole_message_has_the_atoms_of_its_first_fragment)
{
    struct esi_reassembly *parts = esi_reassembly_new();
    struct esi_atom_list *list = es_alloc(sizeof *list);
    list->atoms[0] = red;
    list->atoms[1] = green;
    list->count = 2;
    EXPECT(!add_part(parts, 2, true, "a", list));
    list->atoms[0] = list->atoms[1] = hello;
    list->count = 1;
    if (!EXPECT(!add_part(parts, 1, false, "b", list)))
        return;
    EXPECT(list->count == 2 && es_atom_equal(list->atoms[0], red) && es_atom_equal(list->atoms[1], green));
    esi_shared_unref(whole.payload);
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
