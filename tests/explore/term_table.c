/* term_table.c - the tables of engset/table.h: a new owner against its own end (table/owner.c), and readers against
 * writers (table/shard.h). */
#include "explorer.h"
#include "stage.h"

#include <engset/link.h>
#include "platform/park.h"
#include "proc/node/hooks.h"
#include "proc/process/end.h"
#include "proc/schedule/enter.h"
#include "table/catalog.h"

enum { OWNER, OTHER };

static struct esi_process *processes[2];
static es_pid other;
static es_table table;
static es_err given;

/* A writer that would spin sleeps here instead, until the reader has withdrawn its announcement. */
static struct esi_park writer;

int __wrap_sched_yield(void);
int __wrap_sched_yield(void)
{
    esi_park_wait(&writer, UINT64_MAX);
    return 0;
}

void __real_esi_shard_admit_reader(struct esi_shard *shard, int scheduler);
void __wrap_esi_shard_admit_reader(struct esi_shard *shard, int scheduler);
void __wrap_esi_shard_admit_reader(struct esi_shard *shard, int scheduler)
{
    esi_shard_read_unlock(scheduler);
    esi_park_wake(&writer);
    __real_esi_shard_admit_reader(shard, scheduler);
}

static void set_up_with(es_table_kind kind, bool has_heir)
{
    esi_link_is_wanted();
    stage_open(2, 2);
    esi_park_init(&writer);
    processes[OWNER] = stage_process();
    processes[OTHER] = stage_process();
    other = esi_process_pid(processes[OTHER]);
    stage_become(OTHER, processes[OTHER]);
    stage_become(OWNER, processes[OWNER]);
    stage_worker(OWNER)->in_runtime = stage_worker(OTHER)->in_runtime = 0;
    const es_table_options options = {.kind = kind, .heir = has_heir ? other : ES_NO_PID};
    explore_expect(es_table_new(&options, &table) == ES_OK);
    explore_expect(es_table_insert(table, 1, ES_TUPLE(7, "seven")) == ES_OK);
    esi_worker_become(stage_worker(OTHER));
    explore_expect(es_table_lookup(table, 1, ES_ANY)); /* its next read takes no lock */
    esi_worker_become(NULL);
}

static void set_up(void)
{
    set_up_with(ES_TABLE_SET, false);
}

static void set_up_heir(void)
{
    set_up_with(ES_TABLE_SET, true);
}

static void set_up_ordered(void)
{
    set_up_with(ES_TABLE_ORDERED_SET, false);
}

/* ---- owners ---- */

static void end_process(int number)
{
    esi_worker_become(stage_worker(number));
    esi_enter_here();
    esi_process_doom(processes[number], es_from_atom(es_am_normal));
    esi_end_without_stack(processes[number]);
}

static void end_owner(void)
{
    end_process(OWNER);
}

static void end_other(void)
{
    end_process(OTHER);
}

static void give(void)
{
    esi_worker_become(stage_worker(OWNER));
    given = es_table_give_away(table, other);
    explore_expect(given == ES_OK || given == ES_ENOPROC);
}

static void exists_only_if_refused(void)
{
    uint64_t id;
    const bool exists = esi_catalog_find(table, &id);
    explore_expect(exists == (given == ES_ENOPROC));
    explore_expect(esi_owned_table_bytes(other.id) == 0);
}

/* ---- entries ---- */

static void look_up(void)
{
    es_term value;
    esi_worker_become(stage_worker(OTHER));
    if (es_table_lookup(table, 1, &value))
        explore_expect(es_match(value, ES_TUPLE(7, "seven")));
    esi_park_wake(&writer);
}

static void count(void)
{
    esi_worker_become(stage_worker(OTHER));
    explore_expect(es_table_count(table, ES_ANY, ES_TUPLE(7, ES_ANY)) == 1);
    esi_park_wake(&writer);
}

static void clear(void)
{
    esi_worker_become(stage_worker(OWNER));
    es_table_clear(table);
}

static void delete_matching(void)
{
    esi_worker_become(stage_worker(OWNER));
    explore_expect(es_table_delete_matching(table, ES_ANY, ES_TUPLE(7, ES_ANY)) == 1);
}

static void update_field(void)
{
    esi_worker_become(stage_worker(OWNER));
    explore_expect(es_table_update_field(table, 1, 1, "eight") == ES_OK);
}

static const struct explore_script scripts[] = {
    {"a gift to a process that ends is refused, or ends with it",
     set_up,
     {give, end_other},
     exists_only_if_refused,
     0},
    {"a table ends if its owner and its heir end at once",
     set_up_heir,
     {end_owner, end_other},
     exists_only_if_refused,
     0},
    {"a lookup beside a clear gets the whole value or none", set_up, {clear, look_up}, NULL, 0},
    {"so does a lookup beside a delete by a pattern", set_up_ordered, {delete_matching, look_up}, NULL, 0},
    {"a count finds an entry whose other field changes", set_up_ordered, {update_field, count}, NULL, 0},
};

int main(int argc, char **argv)
{
    return explore_main(argc, argv, scripts, sizeof scripts / sizeof *scripts);
}
