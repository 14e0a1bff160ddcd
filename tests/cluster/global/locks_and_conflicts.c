/* locks_and_conflicts.c - proves the steps by which nodes keep their global names the same: locks, exchanges, conflicts and
 * losses. */
#include <engset/global.h>
#include "../signal_capture.h"
#include "bounds.h"
#include "cluster/global/resolve.h"
#include "cluster/global/sync.h"
#include "cluster/global/transaction.h"

ES_ATOMS(global, global_name_server, set_lock, del_lock, can_lock, register_, register_ext, unregister, red,
         green, blue, tested, choose, random_notify_name, notify_all_name, global_name_conflict);
ES_ATOMS(signal_, init_connect, init_connect_ack, cancel_connect, locker, partner, cancel, lock_is_set,
         lock_set, exchange, exchange_ops, resolved, new_nodes, in_sync, lost_connection, remove_connection,
         insert, delete_, vsn, lock);

#define TERM(x) es_lend(ES_T(x))

/* ---- the names of one node ---- */

static bool server_sends(es_literal request, es_atom answer)
{
    return is_like(es_call(global_name_server, request, 1000), ES_T(answer));
}

SHORT_STORY(a_process_has_one_name_and_a_name_has_one_process)
{
    const es_pid a = es_spawn(waits), b = es_spawn(waits);
    EXPECT(es_global_register(red, a, NULL) == ES_ECLOSED && es_global_unregister(red) == ES_ECLOSED);
    EXPECT(es_pid_is_none(es_global_whereis(red)));
    join();
    EXPECT(es_global_register(red, a, NULL) == ES_OK);
    EXPECT(es_global_register(red, b, NULL) == ES_ETAKEN && es_global_register(green, a, NULL) == ES_ETAKEN);
    EXPECT(es_pid_equal(es_global_whereis(red), a) && es_pid_is_none(es_global_whereis(green)));
    EXPECT(es_global_unregister(green) == ES_OK && es_global_unregister(red) == ES_OK);
    EXPECT(es_global_register(green, a, NULL) == ES_OK);
    EXPECT(es_node_leave(1000) == ES_OK);
    join();
    EXPECT(es_pid_is_none(es_global_whereis(green)));
}

SHORT_STORY(names_change_only_for_a_caller_that_holds_the_lock)
{
    const es_pid self = es_self();
    join();
    EXPECT(server_sends(ES_TUPLE(register_, red, self, 0), es_am_yes) &&
           es_pid_is_none(es_global_whereis(red)));
    EXPECT(server_sends(ES_TUPLE(set_lock, ES_TUPLE(global, 1)), es_am_true));
    EXPECT(server_sends(ES_TUPLE(register_ext, red, self, 0, peer_name), es_am_yes));
    EXPECT(server_sends(ES_TUPLE(del_lock, ES_TUPLE(global, 1)), es_am_true));
    EXPECT(server_sends(ES_TUPLE(unregister, red), es_am_ok) && es_pid_equal(es_global_whereis(red), self));
}

static void holds_the_lock(void)
{
    EXPECT(server_sends(ES_TUPLE(set_lock, ES_TUPLE(global, 1)), es_am_true));
    es_sleep(3000);
}

SHORT_STORY(a_registration_waits_until_the_holder_of_the_lock_has_ended)
{
    join();
    const int64_t from_ms = now_ms();
    es_spawn(holds_the_lock);
    settle();
    EXPECT(es_global_register(red, es_self(), NULL) == ES_OK);
    EXPECT(now_ms() - from_ms >= 3000 && now_ms() - from_ms < 12000);
}

SHORT_STORY(a_registration_ends_at_its_time_limit_and_is_not_made_later)
{
    join();
    const int64_t from_ms = now_ms();
    es_spawn(holds_the_lock);
    settle();
    EXPECT(es_global_register(red, es_self(), &(es_global_options){.timeout_ms = 500}) == ES_ETIMEOUT);
    EXPECT(now_ms() - from_ms < 600);
    es_sleep(20000);
    EXPECT(es_pid_is_none(es_global_whereis(red)));
    EXPECT(es_global_register(red, es_self(), &(es_global_options){.timeout_ms = -7}) == ES_EINVAL);
    EXPECT(es_global_register(red, ES_NO_PID, NULL) == ES_EINVAL);
    EXPECT(es_global_register(red, es_self(), &(es_global_options){.timeout_ms = 500}) == ES_OK);
}

static void registers_red(es_term owner)
{
    es_pid pid;
    EXPECT(es_get_pid(owner, &pid) && es_global_register(red, pid, NULL) == ES_OK);
}

SHORT_STORY(a_timeout_does_not_take_back_the_registration_of_another_caller)
{
    join();
    es_spawn(holds_the_lock);
    settle();
    es_spawn(registers_red, es_self());
    settle();
    EXPECT(es_global_register(red, es_self(), &(es_global_options){.timeout_ms = 500}) == ES_ETIMEOUT);
    es_sleep(20000);
    EXPECT(es_pid_equal(es_global_whereis(red), es_self()));
}

SHORT_STORY(a_sync_waits_for_a_visible_node_until_it_is_gone)
{
    EXPECT(es_global_sync(100) == ES_ECLOSED);
    join();
    connect_as(other_name, 0);
    EXPECT(es_global_sync(100) == ES_OK);
    connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(es_global_sync(100) == ES_ETIMEOUT);
    EXPECT(es_global_sync(ES_INFINITY) == ES_OK && es_nodes(NULL, 0) == 0); /* it was silent */
}

SHORT_STORY(a_new_server_of_names_meets_the_visible_nodes_again)
{
    join();
    const int visible = connect_as(peer_name, ESI_NODE_PUBLISHED), hidden = connect_as(other_name, 0);
    es_send_exit(es_whereis(global_name_server), es_am_kill);
    EXPECT(is_closed_within(visible, 1000) && !is_closed_within(hidden, 1000));
}

/* ---- locks at several nodes ---- */

static void locks_with_peer(es_term parent)
{
    es_term nodes, id = es_keep(ES_TUPLE(red, 1));
    const bool is_locked = esi_transaction_begin(id, peer_name, &nodes);
    es_send(parent, is_locked);
    if (got(go) && is_locked)
        esi_transaction_end(id, nodes);
    waits();
}

static bool is_free_here(es_atom resource)
{
    settle();
    return es_is(es_call(global_name_server, ES_TUPLE(can_lock, ES_TUPLE(resource, 2)), 1000), es_am_true);
}

SHORT_STORY(the_node_with_the_greatest_name_is_locked_first_and_released_last)
{
    const int fd = join_and_meet();
    const es_pid pid = es_spawn(locks_with_peer, es_self());
    EXPECT(is_free_here(red) && answers(fd, ES_TUPLE(set_lock, ES_TUPLE(red, 1)), ES_T(true)));
    EXPECT(answers(fd, ES_TUPLE(set_lock, ES_ANY), ES_T(true)) && got(true) && !is_free_here(red));
    es_send(pid, go);
    EXPECT(is_free_here(red) && answers(fd, ES_TUPLE(del_lock, ES_TUPLE(red, 1)), ES_T(true)));
}

SHORT_STORY(a_lock_that_one_node_refuses_is_set_at_none)
{
    const int fd = join_and_meet();
    es_spawn(locks_with_peer, es_self());
    EXPECT(answers(fd, ES_TUPLE(set_lock, ES_ANY), ES_T(true)) &&
           answers(fd, ES_TUPLE(set_lock, ES_ANY), ES_T(false)));
    EXPECT(answers(fd, ES_TUPLE(del_lock, ES_ANY), ES_T(true)) && got(false) && is_free_here(red));
}

/* The request may still have arrived. The last del_lock is that for the first node. */
SHORT_STORY(a_lock_is_released_also_where_its_call_has_failed)
{
    es_pid caller = ES_NO_PID;
    es_ref alias = {0};
    const int fd = join_and_meet();
    es_spawn(locks_with_peer, es_self());
    settle();
    EXPECT(server_sends(ES_TUPLE(set_lock, ES_TUPLE(red, 2)), es_am_true));
    EXPECT(answers(fd, ES_TUPLE(set_lock, ES_ANY), ES_T(true)));
    EXPECT(
        reads_payload(fd, ES_TUPLE(es_am_gen_call, ES_TUPLE(&caller, ES_CONS(es_am_alias, &alias)), ES_ANY)));
    say_only(fd, ES_TUPLE(21, global_name_server, caller, alias, es_am_noconnection));
    EXPECT(answers(fd, ES_TUPLE(del_lock, ES_ANY), ES_T(true)));
    EXPECT(answers(fd, ES_TUPLE(del_lock, ES_ANY), ES_T(true)));
    EXPECT(got(false));
}

/* ---- conflicts ---- */

static es_term chooses(es_term arguments)
{
    es_atom name;
    es_pid a, b;
    if (!es_match(arguments, ES_LIST(&name, &a, &b)) || es_atom_equal(name, blue))
        return es_from_atom(es_am_none);
    return es_keep((a.node != 0) == es_atom_equal(name, red) ? a : b); /* red: that of the other node */
}
ES_EXPORT(tested, choose, 3, chooses);

/* Returns the method that es_global_register() gives other nodes for these options. */
static es_term method_of(es_atom module, es_atom function)
{
    char bytes[128];
    es_term method = es_none();
    const int size = snprintf(bytes, sizeof bytes, "\x83qw%c%sw%c%sa\3", (int)es_atom_length(module),
                              es_atom_text(module), (int)es_atom_length(function), es_atom_text(function));
    EXPECT(es_binary_to_term(bytes, (size_t)size, 0, &method) == size);
    return method;
}

/* The calling process has `name` here, and pid_there() has it at `node`. */
static bool resolves(es_atom node, es_atom name, es_term method, es_literal own_ops, es_literal peer_ops)
{
    struct esi_names *names = es_alloc(sizeof *names);
    esi_names_insert(names, TERM(name), es_self(), method);
    esi_resolve_start(names, node, 7, es_lend(ES_LIST(ES_TUPLE(name, pid_there(), 0))));
    return got(ES_TUPLE(es_am_gen_cast, ES_TUPLE(exchange_ops, node, 7, own_ops, peer_ops)));
}

SHORT_STORY(a_method_keeps_one_process_or_the_other_or_none)
{
    join();
    const es_term method = method_of(tested, choose);
    EXPECT(resolves(peer_name, red, method, ES_LIST(ES_TUPLE(insert, ES_TUPLE(red, pid_there(), 0))),
                    ES_T(ES_NIL)));
    EXPECT(resolves(peer_name, green, method, ES_T(ES_NIL),
                    ES_LIST(ES_TUPLE(insert, ES_TUPLE(green, es_self(), method)))));
    EXPECT(resolves(peer_name, blue, method, ES_LIST(ES_TUPLE(delete_, blue)),
                    ES_LIST(ES_TUPLE(delete_, blue))));
    EXPECT(resolves(absent_name, blue, method, ES_T(ES_NIL), ES_T(ES_NIL))); /* the first node decides */
}

SHORT_STORY(erlangs_own_methods_tell_or_end_the_process_that_loses_the_name)
{
    const int fd = join_and_meet();
    es_literal kept = ES_LIST(ES_TUPLE(insert, ES_TUPLE(red, es_self(), ES_ANY)));
    EXPECT(resolves(peer_name, red, method_of(global, random_notify_name), ES_T(ES_NIL), kept));
    EXPECT(reads(fd, ES_TUPLE(22, ES_ANY, pid_there()), ES_TUPLE(global_name_conflict, red)) && is_quiet());
    EXPECT(resolves(peer_name, red, method_of(global, atom_of("random_exit_name")), ES_T(ES_NIL), kept));
    EXPECT(reads(fd, ES_TUPLE(26, ES_ANY, pid_there()), es_am_kill) && times_logged("global name red") == 1);
    EXPECT(resolves(peer_name, red, method_of(global, notify_all_name), ES_LIST(ES_TUPLE(delete_, red)),
                    ES_LIST(ES_ANY)));
    EXPECT(reads_payload(fd, ES_TUPLE(global_name_conflict, red, es_self())));
    EXPECT(got(ES_TUPLE(global_name_conflict, red, pid_there())));
}

/* ---- exchanges ----
 *
 * The process of the test stands for global_name_server and for its locker. It gets {Node, Message} for each
 * message that goes to another node. */

enum { PEER_TAG = 4242, LIFE = 99 };

static struct esi_names names;
static struct esi_locks locks;
static struct esi_sync all;

static void begin_exchanges(void)
{
    join();
    names = (struct esi_names){0};
    locks = (struct esi_locks){0};
    all = (struct esi_sync){.names = &names, .locks = &locks, .locker = es_self(), .life = LIFE};
}

static void runs_connection(es_term about)
{
    es_term what;
    for (;;)
        es_receive {
            es_case(ES_TUPLE(signal_, ES_ANY, ES_TUPLE(es_am_gen_cast, &what)))
                es_send(es_tuple_get(about, 0), ES_TUPLE(es_tuple_get(about, 1), what));
            es_case(ES_TUPLE(signal_, ES_ANY, &what))
                es_send(es_tuple_get(about, 0), ES_TUPLE(es_tuple_get(about, 1), what));
        }
}

static void take(es_literal what)
{
    esi_sync_take(&all, es_lend(what));
    settle();
}

static bool is_there(es_literal what)
{
    return there_is(what);
}

static bool is_told(es_atom node, es_literal what)
{
    settle();
    return is_there(ES_TUPLE(node, what));
}

/* Returns the tag of the exchange that this node begins. */
static int64_t begun_with(es_atom node)
{
    int64_t tag = 0;
    EXPECT(is_told(node, ES_TUPLE(init_connect, ES_TUPLE(8, &tag), es_node_name(),
                                  ES_TUPLE(locker, ES_ANY, ES_ANY, es_self()))));
    return tag;
}

static int64_t connected(es_atom node)
{
    esi_sync_up(&all, node, es_spawn(runs_connection, ES_TUPLE(es_self(), node)));
    return begun_with(node);
}

static void take_init(es_atom node, int version)
{
    take(ES_TUPLE(init_connect, ES_TUPLE(version, PEER_TAG), node, ES_TUPLE(locker, 0, 0, pid_at(node, 1))));
}

static int64_t pending(es_atom node)
{
    const int64_t tag = connected(node);
    take_init(node, 8);
    EXPECT(is_there(ES_TUPLE(partner, node, pid_at(node, 1), PEER_TAG, tag)));
    EXPECT(is_told(node, ES_TUPLE(init_connect_ack, es_node_name(), PEER_TAG, tag)));
    return tag;
}

static bool is_cancelled(es_atom node, int64_t tag)
{
    return is_there(ES_TUPLE(cancel, node, tag, es_am_none, ES_NIL));
}

static void take_own_ops(void)
{
    es_term what;
    es_receive {
        es_case(ES_TUPLE(es_am_gen_cast, &what))
            take(ES_T(what));
        es_after(100)
            EXPECT(!"the names are not compared");
    }
}

static void make_known(es_atom node)
{
    const int64_t tag = pending(node);
    take(ES_TUPLE(lock_is_set, node, tag, ES_TUPLE(global, 1)));
    take(ES_TUPLE(exchange, node, ES_NIL, ES_NIL, tag));
    take_own_ops();
    take(ES_TUPLE(resolved, node, ES_NIL, ES_NIL, 0, 0, tag));
    while (is_there(ES_T(ES_ANY))) {
    }
}

static es_term known_nodes(void)
{
    es_builder *b = es_builder_new();
    esi_sync_build_known(&all, b, false);
    return es_builder_finish(b);
}

static bool has_name(es_atom name, es_pid pid)
{
    return es_pid_equal(esi_names_find(&names, TERM(name), NULL), pid);
}

SHORT_STORY(an_exchange_ends_the_same_whichever_node_is_faster)
{
    for (int order = 0; order < 4; order++) {
        begin_exchanges();
        make_known(other_name);
        const es_pid a = es_spawn(waits), b = es_spawn(waits);
        const int64_t tag = pending(peer_name);
        es_literal locked = ES_TUPLE(lock_is_set, peer_name, tag, ES_TUPLE(global, 1)),
                   peer_names = ES_TUPLE(exchange, peer_name, ES_LIST(ES_TUPLE(red, a, 0)), ES_NIL, tag),
                   peer_ops = ES_TUPLE(resolved, peer_name, ES_LIST(ES_TUPLE(delete_, green)),
                                       ES_LIST(ES_TUPLE(absent_name, 8)), 0, 0, tag);
        esi_names_insert(&names, TERM(green), b, TERM(1));
        take(order % 2 ? locked : peer_names);
        take(order % 2 ? peer_names : locked);
        EXPECT(is_told(peer_name,
                       ES_TUPLE(exchange, es_node_name(), ES_LIST(ES_TUPLE(green, b, 1)), ES_NIL, PEER_TAG)));
        if (order < 2)
            take(peer_ops);
        take_own_ops();
        if (order >= 2)
            take(peer_ops);
        EXPECT(is_told(peer_name, ES_TUPLE(resolved, ES_ANY, ES_NIL, ES_LIST(ES_TUPLE(other_name, 8)), ES_ANY,
                                           ES_ANY, PEER_TAG)));
        es_literal news =
            ES_TUPLE(new_nodes, es_node_name(), ES_LIST(ES_TUPLE(insert, ES_ANY), ES_TUPLE(delete_, green)),
                     ES_NIL, ES_LIST(ES_TUPLE(peer_name, 8), ES_TUPLE(absent_name, 8)),
                     ES_LIST(ES_TUPLE(vsn, 8), ES_TUPLE(lock, ES_TUPLE(global, 1))));
        EXPECT(is_there(ES_TUPLE(cancel, peer_name, tag, news, ES_LIST(other_name))));
        EXPECT(has_name(red, a) && has_name(green, ES_NO_PID) && es_list_length(known_nodes()) == 3);
        EXPECT(is_there(ES_TUPLE(es_am_nodedown, absent_name))); /* it was called */
        EXPECT(es_node_leave(1000) == ES_OK);
    }
}

/* The resolver waits for the other node, at which the process with the contested name lives. */
static void resolver_ends_and_runs_again(es_atom reason, int64_t pause_ms)
{
    es_pid before[64], after[64];
    es_ref monitor;
    begin_exchanges();
    const int fd = connect_as(peer_name, 0);
    const int64_t tag = pending(peer_name);
    esi_names_insert(&names, TERM(red), pid_there(), TERM(1));
    take(ES_TUPLE(lock_is_set, peer_name, tag, ES_TUPLE(global, 1)));
    const int64_t count = es_processes(before, 64);
    take(ES_TUPLE(exchange, peer_name, ES_LIST(ES_TUPLE(red, pid_at(peer_name, 9), 0)), ES_NIL, tag));
    EXPECT(es_processes(after, 64) == count + 1 && reads_payload(fd, ES_ANY));
    for (int64_t i = 0; i <= count; i++) {
        bool is_new = true;
        for (int64_t j = 0; j < count; j++)
            is_new = is_new && !es_pid_equal(after[i], before[j]);
        if (is_new)
            es_send_exit(after[i], es_am_kill);
    }
    if (!EXPECT(got(ES_TUPLE(es_am_DOWN, &monitor, ES_ANY, ES_ANY, es_am_killed))))
        return;
    const int64_t ended_ns = es_now_ns();
    esi_sync_process_ended(&all, monitor, TERM(reason));
    EXPECT_COMPARE((es_now_ns() - ended_ns) / 1000000, >=, pause_ms);
    EXPECT(answers(fd, ES_ANY, ES_T(pid_there())));
    EXPECT(got(ES_TUPLE(es_am_gen_cast, ES_TUPLE(exchange_ops, peer_name, tag, ES_ANY, ES_ANY))));
}

SHORT_STORY(a_resolver_that_is_killed_is_logged_and_runs_again)
{
    resolver_ends_and_runs_again(es_am_killed, 0);
    EXPECT_COMPARE(times_logged("has exited with killed; it is restarted"), ==, 1);
}

SHORT_STORY(a_resolver_that_got_no_stack_runs_again_after_a_pause)
{
    resolver_ends_and_runs_again(es_am_system_limit, 100);
    EXPECT_COMPARE(times_logged("has exited with system_limit; it is restarted"), ==, 1);
}

SHORT_STORY(an_exchange_begins_again_if_the_two_nodes_mean_different_ones)
{
    begin_exchanges();
    int64_t tag = pending(peer_name);
    take(ES_TUPLE(init_connect_ack, peer_name, tag, PEER_TAG));
    take(ES_TUPLE(cancel_connect, peer_name, tag + 1));
    EXPECT(is_quiet());
    for (int i = 0; i < 3; i++) {
        if (i == 0)
            take_init(peer_name, 8);
        else
            take(i == 1 ? ES_TUPLE(init_connect_ack, peer_name, tag, PEER_TAG)
                        : ES_TUPLE(cancel_connect, peer_name, tag));
        EXPECT(is_told(peer_name, ES_TUPLE(cancel_connect, es_node_name(), PEER_TAG)) == (i < 2));
        EXPECT(is_cancelled(peer_name, tag));
        const int64_t before = tag;
        tag = begun_with(peer_name);
        EXPECT(tag != before);
    }
    take_init(peer_name, 8);
    EXPECT(is_told(peer_name, ES_TUPLE(init_connect_ack, ES_ANY, PEER_TAG, tag)));
}

SHORT_STORY(a_node_that_is_too_old_shares_no_names)
{
    begin_exchanges();
    connected(peer_name);
    take_init(peer_name, 7);
    EXPECT(is_quiet() && times_logged("peer@127.0.0.1 is too old") == 1);
}

SHORT_STORY(the_lock_of_an_exchange_that_is_over_is_released)
{
    begin_exchanges();
    const int64_t tag = pending(peer_name);
    take(ES_TUPLE(in_sync, peer_name, true));
    EXPECT(is_cancelled(peer_name, tag));
    take(ES_TUPLE(lock_is_set, peer_name, tag, ES_TUPLE(global, 1)));
    EXPECT(is_cancelled(peer_name, tag) && is_quiet());
}

SHORT_STORY(news_of_other_nodes_count_only_under_their_lock)
{
    begin_exchanges();
    const int64_t tag = connected(peer_name);
    es_literal news = ES_TUPLE(new_nodes, other_name, ES_LIST(ES_TUPLE(insert, ES_TUPLE(red, es_self(), 0))),
                               ES_NIL, ES_LIST(ES_TUPLE(peer_name, 8), ES_TUPLE(es_node_name(), 8)),
                               ES_LIST(0, ES_TUPLE(lock, ES_TUPLE(global, 1))));
    take(news);
    EXPECT(has_name(red, ES_NO_PID) && es_is_nil(known_nodes()));
    EXPECT(esi_locks_set(&locks, es_lend(ES_TUPLE(global, 1)), es_self()));
    take(news);
    EXPECT(has_name(red, es_self()) && is_like(known_nodes(), ES_LIST(peer_name)) &&
           !is_cancelled(peer_name, tag));
}

/* ---- losses ---- */

static void lose(es_atom node)
{
    esi_sync_down(&all, node);
    esi_sync_report_losses(&all);
}

static bool loss_is_told(es_atom node)
{
    return is_told(other_name, ES_TUPLE(lost_connection, es_node_name(), LIFE, ES_ANY, node));
}

SHORT_STORY(a_loss_is_told_only_once_there_is_a_name_and_not_if_it_is_repaired)
{
    begin_exchanges();
    pending(other_name);
    pending(peer_name);
    pending(absent_name);
    lose(peer_name);
    lose(absent_name);
    EXPECT(!loss_is_told(peer_name));
    pending(absent_name);
    esi_names_insert(&names, TERM(red), es_self(), TERM(0));
    esi_sync_report_losses(&all);
    EXPECT(loss_is_told(peer_name));
    EXPECT(!loss_is_told(absent_name));
}

SHORT_STORY(a_node_without_names_withholds_a_bounded_number_of_losses)
{
    char name[32];
    begin_exchanges();
    pending(other_name);
    pending(peer_name);
    lose(peer_name);
    for (int i = 0; i < ESI_SYNC_WITHHELD_MAX; i++) {
        EXPECT(!loss_is_told(peer_name));
        snprintf(name, sizeof name, "pod%d@127.0.0.1", i);
        connected(atom_of(name));
        lose(atom_of(name));
    }
    EXPECT(loss_is_told(peer_name));
}

SHORT_STORY(each_loss_is_told_with_a_new_number_to_the_nodes_that_know_this_one)
{
    int64_t numbers[2] = {0};
    begin_exchanges();
    pending(other_name);
    connected(absent_name);
    esi_names_insert(&names, TERM(red), es_self(), TERM(0));
    for (int i = 0; i < 2; i++) {
        const int64_t tag = pending(peer_name);
        lose(peer_name);
        EXPECT(is_told(other_name, ES_TUPLE(lost_connection, es_node_name(), LIFE, &numbers[i], peer_name)));
        EXPECT(is_cancelled(peer_name, tag) && is_quiet());
    }
    EXPECT(numbers[1] > numbers[0]);
}

static bool is_passed_on(es_atom reporter, int life, int number, es_atom lost)
{
    es_literal loss = ES_TUPLE(lost_connection, reporter, life, number, lost);
    take(loss);
    return is_told(other_name, loss);
}

SHORT_STORY(a_loss_that_another_node_tells_is_passed_on_once)
{
    begin_exchanges();
    make_known(other_name);
    make_known(peer_name);
    EXPECT(is_passed_on(peer_name, 1, 5, red));
    EXPECT(!is_passed_on(peer_name, 1, 5, red) && !is_passed_on(peer_name, 1, 4, red));
    EXPECT(is_passed_on(peer_name, 1, 5, green) && is_passed_on(peer_name, 1, 6, red));
    EXPECT(is_passed_on(peer_name, 2, 1, red) && !is_passed_on(peer_name, 2, 1, red));
    EXPECT(!is_passed_on(peer_name, 1, 6, red));
    EXPECT(is_quiet()); /* nothing goes back */
    es_sleep(50000);
    EXPECT(is_passed_on(peer_name, 1, 1, blue) && !is_passed_on(peer_name, 2, 1, red));
    EXPECT(is_passed_on(absent_name, 2, 1, red));
}

SHORT_STORY(a_node_that_another_one_has_lost_is_removed_and_nobody_is_told_again)
{
    begin_exchanges();
    names.were_used = true;
    make_known(other_name);
    for (int i = 0; i < 2; i++) {
        make_known(peer_name);
        EXPECT(i ? is_passed_on(peer_name, 1, 1, es_node_name())
                 : is_passed_on(absent_name, 1, 1, peer_name));
        EXPECT(is_told(peer_name, ES_TUPLE(remove_connection, es_node_name())));
        EXPECT(is_like(known_nodes(), ES_LIST(other_name)));
        lose(peer_name);
        EXPECT(!is_told(other_name, ES_T(ES_ANY)));
    }
    EXPECT(times_logged("disconnects from peer@127.0.0.1") == 2);
}

SHORT_STORY(a_known_node_that_asks_for_it_is_disconnected)
{
    begin_exchanges();
    const int fd = connect_as(peer_name, 0);
    connected(peer_name);
    take(ES_TUPLE(remove_connection, peer_name));
    EXPECT(!is_closed_within(fd, 10));
    take_init(peer_name, 8);
    take(ES_TUPLE(remove_connection, peer_name));
    EXPECT(is_closed_within(fd, 10));
}

/* ---- the locker ---- */

static void cast(int fd, es_literal what)
{
    say(fd, ES_TUPLE(6, pid_there(), hello, global_name_server), ES_TUPLE(es_am_gen_cast, what));
}

SHORT_STORY(a_locker_refuses_an_old_exchange_and_one_for_which_it_cannot_lock)
{
    int64_t tag = 0;
    join();
    EXPECT(server_sends(ES_TUPLE(set_lock, ES_TUPLE(global, 1)), es_am_true));
    const int fd = connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(reads_payload(
        fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(init_connect, ES_TUPLE(8, &tag), ES_ANY, ES_ANY))));
    cast(fd, ES_TUPLE(init_connect, ES_TUPLE(8, PEER_TAG), peer_name, ES_TUPLE(locker, 0, 0, pid_there())));
    EXPECT(reads_payload(fd, ES_TUPLE(init_connect_ack, ES_ANY, ES_ANY, ES_ANY)));
    cast(fd, ES_TUPLE(lock_set, pid_there(), true, ES_NIL, tag + 1));
    EXPECT(reads_payload(fd, ES_TUPLE(lock_set, ES_ANY, false, ES_NIL)));
    cast(fd, ES_TUPLE(lock_set, pid_there(), true, ES_NIL, tag));
    EXPECT(reads_payload(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(lock_set, ES_ANY, false, ES_NIL, PEER_TAG))));
}

static bool locks_and_notifies(int fd, int64_t within_ms)
{
    for (const int64_t until_ms = now_ms() + within_ms; now_ms() < until_ms;) {
        es_ref alias;
        const es_term what = next_payload(fd);
        if (es_is_none(what))
            continue;
        if (es_match(what, ES_TUPLE(es_am_gen_cast, ES_TUPLE(lock_set, ES_ANY, true, ES_NIL, PEER_TAG))))
            return true;
        if (es_match(what, ES_TUPLE(es_am_gen_call, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &alias)), ES_ANY)))
            answer_call(fd, alias, ES_T(true));
    }
    return false;
}

SHORT_STORY(a_locker_that_is_refused_releases_its_lock_and_tries_again_later)
{
    int64_t tag = 0;
    join();
    const int fd = connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(reads_payload(
        fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(init_connect, ES_TUPLE(8, &tag), ES_ANY, ES_ANY))));
    cast(fd, ES_TUPLE(init_connect, ES_TUPLE(8, PEER_TAG), peer_name, ES_TUPLE(locker, 0, 0, pid_there())));
    EXPECT(locks_and_notifies(fd, 1000) && !is_free_here(global));
    cast(fd, ES_TUPLE(lock_set, pid_there(), false, ES_NIL, tag));
    EXPECT(!locks_and_notifies(fd, 900) && is_free_here(global));
    EXPECT(locks_and_notifies(fd, 3000));
    cast(fd, ES_TUPLE(in_sync, peer_name, true)); /* the exchange is not needed */
    EXPECT(!locks_and_notifies(fd, 4000) && is_free_here(global));
}

SHORT_STORY(another_node_gets_the_method_with_which_a_name_was_registered)
{
    int64_t tag = 0;
    es_pid own = ES_NO_PID;
    join();
    EXPECT(es_global_register(red, es_self(), &(es_global_options){.function = notify_all_name}) == ES_OK);
    const int fd = connect_as(peer_name, ESI_NODE_PUBLISHED);
    EXPECT(reads_payload(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(init_connect, ES_TUPLE(8, &tag), ES_ANY,
                                                               ES_TUPLE(locker, ES_ANY, ES_ANY, &own)))));
    cast(fd, ES_TUPLE(init_connect, ES_TUPLE(8, PEER_TAG), peer_name, ES_TUPLE(locker, 0, 0, pid_there())));
    cast(fd, ES_TUPLE(lock_set, pid_there(), true, ES_NIL, tag));
    EXPECT(reads_payload(fd, ES_ANY) &&
           reads_payload(fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(lock_set, own, true, ES_NIL, PEER_TAG))));
    es_literal entry = ES_TUPLE(red, es_self(), method_of(global, notify_all_name));
    EXPECT(reads_payload(
        fd, ES_TUPLE(es_am_gen_cast, ES_TUPLE(exchange, ES_ANY, ES_LIST(entry), ES_ANY, PEER_TAG))));
    /* Both lockers have the same id, and the lock goes with the connection. */
    es_literal id =
        es_compare(TERM(own), TERM(pid_there())) < 0 ? ES_LIST(own, pid_there()) : ES_LIST(pid_there(), own);
    EXPECT(server_sends(ES_TUPLE(can_lock, ES_TUPLE(global, id)), es_am_true));
    EXPECT(server_sends(ES_TUPLE(can_lock, ES_TUPLE(global, 1)), es_am_false));
    es_close(fd);
    settle();
    EXPECT(server_sends(ES_TUPLE(can_lock, ES_TUPLE(global, 1)), es_am_true));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    return run_all_tests(NULL, NULL);
}
