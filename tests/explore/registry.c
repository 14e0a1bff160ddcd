/* registry.c - starts under a name against those who wait for them, and the end of a process against a lookup
 * or a listing (src/link/registry): no waiter is forgotten, and no entry is read after it is freed. */
#include "explorer.h"
#include "stage.h"

#include <engset/link.h>
#include <engset/registry.h>
#include "link/registry.h"
#include "link/registry/store.h"
#include "platform/clock.h"
#include "proc/process/charge.h"
#include "proc/process/end.h"
#include "proc/schedule/schedule.h"

ES_ATOMS(rooms);

#define NAME ES_VIA(rooms, 1)

enum { WAITERS = 2 };

/* Worker 2 plays the process that has the name. */
static struct esi_process *holder;
static es_pid holder_pid, waiters[WAITERS];
static es_err results[WAITERS] = {ES_EBUSY, ES_EBUSY};

/* Two keys in one partition share a lock, and have other interleavings than two keys that do not. The first key
 * is that of NAME. */
static int second_key;

static int partitions_in_use(void)
{
    int count = 0;
    for (int i = 0; i < ESI_PARTITIONS; i++)
        count += esi_registries.partitions[i].by_hash.root != NULL;
    return count;
}

static void run_0(void)
{
    stage_run(0);
}

static void run_1(void)
{
    stage_run(1);
}

static void awaits(void)
{
    es_pid pid;
    const int number = es_pid_equal(es_self(), waiters[1]);
    results[number] = esi_registry_await(NAME, ESI_NO_DEADLINE, &pid);
    explore_expect(results[number] != ES_OK || es_pid_equal(pid, holder_pid));
    for (struct esi_process *self = esi_enter();;) /* an end would only make more interleavings */
        esi_wait(self, ESI_NO_DEADLINE);
}

static void spawn_waiter(void)
{
    es_spawn(awaits);
}

static void set_up_start(void)
{
    struct esi_registry_entry *entry = NULL;
    esi_link_is_wanted();
    stage_open(3, 3);
    holder = stage_process();
    holder_pid = esi_process_pid(holder);
    stage_become(2, holder);
    explore_expect(esi_registry_reserve(holder, NAME, &entry) == ES_OK);
    esi_registry_pass(holder, entry);
    esi_worker_become(NULL);
}

static void set_up_waiters(void)
{
    set_up_start();
    for (int i = 0; i < WAITERS; i++)
        waiters[i] = esi_process_pid(stage_spawn(i, NULL, spawn_waiter));
}

static void holder_ends(void)
{
    stage_become(2, holder);
    esi_process_doom(holder, es_from_atom(es_am_normal));
    esi_end_without_stack(holder);
    esi_table_give(holder);
    stage_run(2);
}

static void holder_is_ready(void)
{
    stage_become(2, holder);
    esi_registry_ready(holder);
    stage_run(2);
}

static void nothing_is_left(void)
{
    for (int i = 0; i < ESI_PARTITIONS; i++) {
        explore_expect(!esi_registries.partitions[i].by_hash.root);
        explore_expect(!esi_registries.indexes[i].by_process.root);
        explore_expect(!esi_registries.indexes[i].starts.root);
    }
    explore_expect(esi_registries_find(rooms.w)->key_count == 0);
}

static void all_found_it_free(void)
{
    for (int i = 0; i < WAITERS; i++)
        explore_expect(results[i] == ES_ENAME);
    nothing_is_left();
}

static void all_found_it_ready(void)
{
    for (int i = 0; i < WAITERS; i++)
        explore_expect(results[i] == ES_OK);
    struct esi_registry_lookup lookup;
    explore_expect(esi_registries_lock_key(NAME, &lookup) == ES_OK);
    explore_expect(!lookup.key->waiters.root);
    esi_registries_unlock(lookup.hash);
}

/* ---- a waiter is killed ---- */

static void kills_first_waiter(void)
{
    explore_expect(es_send_exit(waiters[0], es_am_kill) == ES_OK);
}

static void spawn_killer(void)
{
    es_spawn(kills_first_waiter);
}

static void both_wait_and_first_is_killed(void)
{
    stage_run(0);
    stage_run(1);
    stage_spawn(0, NULL, spawn_killer);
    stage_run(0);
}

static void second_found_it_free(void)
{
    explore_expect(results[1] == ES_ENAME);
    nothing_is_left();
}

/* ---- an end against readers ---- */

static void set_up_member(int partitions)
{
    set_up_start();
    stage_become(2, holder);
    esi_registry_ready(holder);
    for (second_key = 2;; second_key++) {
        explore_expect(es_registry_join(rooms, second_key, ES_TUPLE(rooms, 3)) == ES_OK);
        if (partitions_in_use() == partitions)
            break;
        explore_expect(es_registry_leave(rooms, second_key) == ES_OK);
    }
    esi_worker_become(NULL);
}

static void set_up_member_together(void)
{
    set_up_member(1);
}

static void set_up_member_apart(void)
{
    set_up_member(2);
}

/* From here on a monitor says `noproc`. */
static bool holder_is_gone(void)
{
    return atomic_load(&holder->inbox) == ESI_INBOX_CLOSED;
}

static void looks_up(void)
{
    const bool was_gone = holder_is_gone();
    const es_pid pid = es_registry_whereis(rooms, 1);
    if (es_pid_is_none(pid))
        explore_expect(holder_is_gone());
    else
        explore_expect(!was_gone && es_pid_equal(pid, holder_pid));
}

static void lists_members(void)
{
    es_term members = es_nil();
    const bool was_gone = holder_is_gone();
    explore_expect(es_registry_members(rooms, second_key, &members) == ES_OK);
    if (es_is_nil(members))
        explore_expect(holder_is_gone());
    else
        explore_expect(!was_gone && es_match(members, ES_LIST(ES_TUPLE(holder_pid, ES_TUPLE(rooms, 3)))));
    es_drop(members);
}

static void lists_keys(void)
{
    es_term keys = es_nil();
    const bool was_gone = holder_is_gone();
    explore_expect(es_registry_all_keys(rooms, &keys) == ES_OK);
    explore_expect(!was_gone || es_is_nil(keys));
    explore_expect(es_match(keys, ES_LIST(1, second_key)) || holder_is_gone());
    es_drop(keys);
}

static void lists_keys_of_holder(void)
{
    es_term keys = es_nil();
    explore_expect(es_registry_keys(rooms, holder_pid, &keys) == ES_OK);
    explore_expect(es_match(keys, ES_LIST(1, second_key)) || holder_is_gone());
    es_drop(keys);
}

static void counts_members(void)
{
    const int64_t count = es_registry_member_count(rooms, second_key);
    explore_expect(count == 1 || (count == 0 && holder_is_gone()));
}

/* ---- two processes want one name ---- */

static struct esi_process *rivals[2];

static void set_up_rivals(void)
{
    esi_link_is_wanted();
    stage_open(2, 2);
    rivals[0] = stage_process();
    rivals[1] = stage_process();
    esi_memory_charge(rivals[0]->id, ESI_CHARGE_REGISTRY, 1); /* adds its page, as in set_up_charge() */
}

static void reserves(int number)
{
    struct esi_registry_entry *entry;
    stage_become(number, rivals[number]);
    results[number] = esi_registry_reserve(rivals[number], NAME, &entry);
}

static void reserves_0(void)
{
    reserves(0);
}

static void reserves_1(void)
{
    reserves(1);
}

static void one_has_the_name(void)
{
    const int winner = results[1] == ES_OK;
    explore_expect(results[winner] == ES_OK);
    explore_expect(results[!winner] == ES_EEXIST);
}

static unsigned partition_of_name(es_term name)
{
    struct esi_registry_lookup lookup;
    explore_expect(esi_registries_lock_key(name, &lookup) == ES_OK);
    esi_registries_unlock(lookup.hash);
    return esi_partition_of(lookup.hash);
}

static void set_up_keys_together(void)
{
    set_up_rivals();
    second_key = 2;
    while (partition_of_name(ES_VIA(rooms, second_key)) != partition_of_name(NAME))
        second_key++;
}

static void set_up_keys_apart(void)
{
    set_up_rivals();
    second_key = 2;
    while (partition_of_name(ES_VIA(rooms, second_key)) == partition_of_name(NAME))
        second_key++;
}

static void registers(int number)
{
    stage_become(number, rivals[number]);
    stage_worker(number)->in_runtime = 0;
    explore_expect(es_registry_register(rooms, number == 0 ? 1 : second_key) == ES_OK);
}

static void registers_0(void)
{
    registers(0);
}

static void registers_1(void)
{
    registers(1);
}

static void both_keys_count(void)
{
    es_term keys = es_nil();
    explore_expect(es_registry_key_count(rooms) == 2);
    explore_expect(es_registry_all_keys(rooms, &keys) == ES_OK);
    explore_expect(es_list_length(keys) == 2);
}

/* ---- the memory that is charged to one process ---- */

/* The first charge adds a page, which has more words than the explorer can follow. */
static void set_up_charge(void)
{
    set_up_start();
    esi_memory_charge(holder_pid.id, ESI_CHARGE_ALIASES, 100);
}

static void charges_and_credits(void)
{
    esi_memory_charge(holder_pid.id, ESI_CHARGE_ALIASES, 10);
    esi_memory_credit(holder_pid.id, ESI_CHARGE_ALIASES, 3);
}

static void each_charge_counts(void)
{
    explore_expect(esi_charged_bytes(holder_pid.id, ESI_CHARGE_ALIASES) == 114);
}

static const struct explore_script scripts[] = {
    {"a process that ends is found until a monitor can tell of its end (one partition)",
     set_up_member_together,
     {holder_ends, looks_up},
     nothing_is_left,
     0},
    {"a process that ends is found until a monitor can tell of its end (two partitions)",
     set_up_member_apart,
     {holder_ends, looks_up},
     nothing_is_left,
     0},
    {"a member that ends is listed whole or not at all (one partition)",
     set_up_member_together,
     {holder_ends, lists_members, lists_keys},
     nothing_is_left,
     0},
    {"a member that ends is listed whole or not at all (two partitions)",
     set_up_member_apart,
     {holder_ends, lists_members, lists_keys},
     nothing_is_left,
     0},
    {"a member that ends counts once or not at all (one partition)",
     set_up_member_together,
     {holder_ends, counts_members},
     nothing_is_left,
     0},
    {"a member that ends counts once or not at all (two partitions)",
     set_up_member_apart,
     {holder_ends, counts_members},
     nothing_is_left,
     0},
    {"one of two processes gets a name", set_up_rivals, {reserves_0, reserves_1}, one_has_the_name, 0},
    {"the first two keys make one registry (one partition)",
     set_up_keys_together,
     {registers_0, registers_1},
     both_keys_count,
     0},
    {"the first two keys make one registry (two partitions)",
     set_up_keys_apart,
     {registers_0, registers_1},
     both_keys_count,
     0},
    {"the keys of a process that ends are read before they are freed (one partition)",
     set_up_member_together,
     {holder_ends, lists_keys_of_holder},
     nothing_is_left,
     0},
    {"the keys of a process that ends are read before they are freed (two partitions)",
     set_up_member_apart,
     {holder_ends, lists_keys_of_holder},
     nothing_is_left,
     0},
    {"no charge or credit is lost",
     set_up_charge,
     {charges_and_credits, charges_and_credits},
     each_charge_counts,
     0},
    {"after a failed start each waiter finds the name free",
     set_up_waiters,
     {run_0, run_1, holder_ends},
     all_found_it_free,
     0},
    {"after a start each waiter finds the process",
     set_up_waiters,
     {run_0, run_1, holder_is_ready},
     all_found_it_ready,
     0},
    {"a waiter that is killed while a start fails wakes the next",
     set_up_waiters,
     {both_wait_and_first_is_killed, holder_ends},
     second_found_it_free,
     0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
