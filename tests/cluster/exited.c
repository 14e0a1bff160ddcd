/* exited.c - proves that a process that any call has seen dead has no name and is returned by no lookup.
 *
 * A hook holds the process just after its inbox has closed, before it has removed any of its entries. */
#include <engset.h>
#include <pthread.h>
#include <unistd.h>
#include "bounds.h"
#include "expect.h"
#include "mapper_port.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"
#include "quiet.h"

ES_ATOMS(service, crew, directory, scope, store, heirloom, ready, question);

/* ---- the process that exits ---- */

static es_pid observer;
static void (*release_tables)(struct esi_process *self);
static _Atomic(uint64_t) victim_id;
static _Atomic(bool) is_held, may_continue;

static void hold_exit(struct esi_process *self)
{
    if (self->id == victim_id) {
        victim_id = 0; /* a later node may use the id again */
        is_held = true;
        REPEAT_UNTIL(may_continue, usleep(100));
        usleep(10000); /* widens the race for the calls that wait for the tables */
    }
    release_tables(self);
}

static void victim_main(void)
{
    EXPECT_INT(es_register(service, es_self()), ES_OK);
    EXPECT_INT(es_registry_join(crew, 0, 0), ES_OK);
    EXPECT_INT(es_registry_register(directory, service), ES_OK);
    EXPECT_INT(es_registry_join(directory, crew, 0), ES_OK);
    EXPECT_INT(es_global_register(service, es_self(), NULL), ES_OK);
    EXPECT_INT(es_pg_join(scope, crew, es_self()), ES_OK);
    EXPECT_INT(es_table_new(&(es_table_options){.name = store}, NULL), ES_OK);
    EXPECT_INT(es_table_new(&(es_table_options){.name = heirloom, .heir = observer}, NULL), ES_OK);
    es_send(observer, ready);
    ES_BLOCKING { /* the exit then holds a thread that has no scheduler */
        REPEAT_UNTIL(victim_id, usleep(100));
        es_exit(es_am_normal);
    }
}

static es_pid victim_start(void)
{
    is_held = false;
    may_continue = false;
    observer = es_self();
    const es_pid pid = es_spawn(victim_main);
    EXPECT(got(ready));
    return pid;
}

/* Does not use a timer, which could belong to the scheduler that is held. */
static void victim_hold(es_pid pid)
{
    victim_id = pid.id;
    REPEAT_UNTIL(is_held, usleep(100));
}

static void join_cluster(void)
{
    EXPECT_INT(es_node_join("node@127.0.0.1", &(es_join_options){.cookie = "secret"}), ES_OK);
    es_trap_exit(true);
}

/* ---- what processes and threads see ---- */

static void expect_seen_dead(es_pid pid)
{
    es_info info;
    EXPECT(!es_is_alive(pid));
    EXPECT(!es_process_info(pid, &info));
    EXPECT_INT(es_try_ask(pid, question, PATIENCE_MS, ES_ANY), ES_ECLOSED);
}

static void expect_not_found(es_pid pid)
{
    es_atom names[64];
    es_term list = es_none();
    EXPECT_INT(es_whereis(service).id, 0);
    EXPECT_INT(es_send(service, question), ES_ENAME);
    EXPECT_INT(es_unregister(service), ES_ENAME);
    const int64_t count = es_registered(names, 64);
    for (int64_t i = 0; i < count && i < 64; i++)
        EXPECT(!es_atom_equal(names[i], service));
    EXPECT_INT(es_registry_send(crew, 0, 0), 0);
    EXPECT_INT(es_registry_whereis(directory, service).id, 0);
    EXPECT_INT(es_registry_members(directory, crew, &list), ES_OK);
    EXPECT(es_is_nil(list));
    EXPECT_INT(es_registry_all_keys(directory, &list), ES_OK);
    EXPECT(es_is_nil(list));
    EXPECT_INT(es_global_whereis(service).id, 0);
    EXPECT(es_is_nil(es_pg_members(scope, crew)));
    EXPECT_INT(es_pg_join(scope, crew, pid), ES_ENOPROC);
}

static void take_names(void)
{
    EXPECT_INT(es_register(service, es_self()), ES_OK);
    EXPECT_INT(es_registry_register(directory, service), ES_OK);
    EXPECT_INT(es_global_register(service, es_self(), NULL), ES_OK);
}

static void *observe_from_thread(void *argument)
{
    const es_pid pid = *(es_pid *)argument;
    expect_seen_dead(pid);
    EXPECT_INT(es_wait_process(pid, ES_INFINITY, NULL), ES_ENOPROC);
    expect_not_found(pid);
    return NULL;
}

REAL_STORY(a_process_that_is_seen_dead_has_no_names, 1, "REG-12")
{
    pthread_t thread;
    join_cluster();
    es_pid pid = victim_start();
    const es_ref early = es_monitor(pid);
    victim_hold(pid);
    expect_seen_dead(pid);
    EXPECT_INT(es_send_wait(pid, question, 0), ES_ECLOSED);
    EXPECT_INT(es_link(pid), ES_OK);
    EXPECT(got_exit(pid, es_am_noproc));
    const es_ref late = es_monitor(pid);
    EXPECT(got_down(late, pid, es_am_noproc));
    expect_not_found(pid);
    EXPECT_INT(pthread_create(&thread, NULL, observe_from_thread, &pid), 0);
    EXPECT_INT(pthread_join(thread, NULL), 0);
    take_names();

    may_continue = true; /* its cleanup must not remove the new entries */
    EXPECT(got_down(early, pid, ES_ANY));
    EXPECT_INT(es_global_sync(PATIENCE_MS), ES_OK);
    EXPECT_INT(es_whereis(service).id, es_self().id);
    EXPECT_INT(es_registry_whereis(directory, service).id, es_self().id);
    EXPECT_INT(es_global_whereis(service).id, es_self().id);
}

/* ---- tables ---- */

static void table_is_missing(void)
{
    es_table_info info;
    EXPECT(!es_table_info_get(store, &info));
}

static void table_is_not_listed(void)
{
    EXPECT_INT(es_tables(NULL, 0), 1);
}

static void table_is_inherited(void)
{
    EXPECT_INT(es_table_set_heir(heirloom, ES_NO_PID), ES_OK);
}

static void table_name_is_free(void)
{
    EXPECT_INT(es_table_new(&(es_table_options){.name = store}, NULL), ES_OK);
}

REAL_STORY(a_process_that_is_seen_dead_owns_no_tables, 1, "REG-12")
{
    void (*const checks[])(void) = {table_is_missing, table_is_not_listed, table_is_inherited,
                                    table_name_is_free};
    join_cluster();
    for (size_t i = 0; i < sizeof checks / sizeof *checks; i++) {
        const es_pid pid = victim_start();
        const es_ref monitor = es_monitor(pid);
        victim_hold(pid);
        EXPECT(!es_is_alive(pid));
        may_continue = true;
        checks[i]();
        EXPECT(got_down(monitor, pid, ES_ANY));
        es_table_free(heirloom);
    }
}

/* ---- after DOWN and EXIT ---- */

static void member_main(void)
{
    EXPECT_INT(es_pg_join(scope, crew, es_self()), ES_OK);
    take_names();
    for (int i = 0; i < 20000; i++) /* it needs several time slices to free them */
        es_send(es_self(), i);
    es_receive
        es_case(19999)
            return;
}

SIMULATED_STORY(no_lookup_returns_a_process_after_its_down_or_exit, "REG-12 GRP-06")
{
    es_ref monitor;
    join_cluster();
    es_pid pid = es_spawn_monitor(&monitor, member_main);
    EXPECT(got_down(monitor, pid, es_am_normal));
    expect_not_found(pid);
    pid = es_spawn_link(member_main);
    EXPECT(got_exit(pid, es_am_normal));
    expect_not_found(pid);
}

/* ---- es_is_alive() during the destructors ---- */

/* Against the rule for destructors, so that the process handles a signal while it exits. */
static void destructor_sleeps(void *unused)
{
    (void)unused;
    es_send(observer, ready);
    es_sleep(50);
}

static void exits_slowly(void)
{
    EXPECT_INT(es_own(&observer, destructor_sleeps), ES_OK);
}

REAL_STORY(is_alive_waits_for_an_exit_that_has_begun, 1, "REG-12")
{
    observer = es_self();
    const es_pid pid = es_spawn_opt(ES_WITH(.name = "service"), exits_slowly);
    EXPECT(got(ready));
    EXPECT(!es_is_alive(pid));
    EXPECT_INT(es_register(service, es_self()), ES_OK);
}

static void destructor_blocks(void *unused)
{
    (void)unused;
    es_send(observer, ready);
    REPEAT_UNTIL(may_continue, usleep(1000));
}

static void exits_when_allowed(void)
{
    EXPECT_INT(es_own(&observer, destructor_blocks), ES_OK);
}

REAL_STORY(a_process_with_a_stuck_destructor_is_alive_and_keeps_its_name, 1, "REG-12")
{
    observer = es_self();
    may_continue = false;
    const es_pid pid = es_spawn_opt(ES_WITH(.name = "service"), exits_when_allowed);
    EXPECT(got(ready));
    EXPECT(es_is_alive(pid));
    EXPECT_INT(es_whereis(service).id, pid.id);
    may_continue = true;
    wait_for_end(pid);
    EXPECT(is_quiet());
}

static void destructor_asks(void *unused)
{
    (void)unused;
    es_send(observer, question); /* so that the observer is not simply waiting */
    const bool is_alive = es_is_alive(observer);
    es_send(observer, ES_TUPLE(ready, is_alive));
}

static void asks_when_killed(void)
{
    EXPECT_INT(es_own(&observer, destructor_asks), ES_OK);
    es_send_exit(es_self(), es_am_kill);
}

STORY(is_alive_returns_in_the_destructor_of_a_killed_process, "")
{
    observer = es_self();
    es_spawn(asks_when_killed);
    EXPECT(got(ES_TUPLE(ready, es_am_true)));
}

int main(void)
{
    be_quiet();
    choose_mapper_port();
    release_tables = esi_table_hooks.process_ends;
    esi_table_hooks.process_ends = hold_exit;
    return run_all_tests(NULL, NULL);
}
