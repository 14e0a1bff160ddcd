/* many_schedulers.c - proves that a node has more than 64 schedulers, and that tables stay right there. */
#include <engset.h>

#include <pthread.h>
#include <sched.h>
#include <sys/mman.h>
#include "case.h"
#include "table/shard.h"

enum { MANY = 128, LIMIT = 256, ROUNDS = 200, STOP_MS = 60000 };

/* Returns how many schedulers the node has, and what it has logged. */
static int start_and_stop(int schedulers, char *log, size_t size)
{
    const int file = memfd_create("log", 0), before = dup(STDERR_FILENO);
    dup2(file, STDERR_FILENO);
    const es_err error = es_node_start(&(es_options){.schedulers = schedulers});
    es_node_info node;
    es_node_info_get(&node);
    es_node_stop(STOP_MS);
    dup2(before, STDERR_FILENO);
    const ssize_t length = pread(file, log, size - 1, 0);
    close(before);
    close(file);
    assert_int_equal(error, ES_OK);
    assert_true(length >= 0);
    log[length] = 0;
    return node.schedulers;
}

TEST(test_a_node_has_up_to_256_schedulers_and_logs_a_cut)
{
    char log[4096];
    assert_int_equal(start_and_stop(LIMIT, log, sizeof log), LIMIT);
    assert_null(strstr(log, "schedulers"));
    assert_int_equal(start_and_stop(LIMIT + 1, log, sizeof log), LIMIT);
    assert_non_null(strstr(log, "256 schedulers instead of 257"));
}

static struct esi_shard shard;
static _Atomic(bool) has_written;

static void *write_as_scheduler_0(void *unused)
{
    esi_shard_lock(&shard, esi_shard_bit(0));
    has_written = true;
    esi_shard_unlock(&shard);
    return unused;
}

TEST(test_a_writer_waits_for_a_reader_that_shares_its_bit)
{
    esi_node.scheduler_count = MANY;
    esi_spin_init(&shard.lock);
    esi_shard_read_lock(&shard, ESI_SHARD_READER_BITS);
    pthread_t writer;
    assert_int_equal(pthread_create(&writer, NULL, write_as_scheduler_0, NULL), 0);
    while (shard.readers && !has_written)
        sched_yield();
    for (int i = 0; i < 100; i++)
        sched_yield();
    const bool has_waited = !has_written;
    esi_shard_read_unlock(ESI_SHARD_READER_BITS);
    pthread_join(writer, NULL);
    esi_node.scheduler_count = 0;
    assert_true(has_waited);
}

static es_table table;
static _Atomic(int) wrong_count;

static void write_and_read(es_term argument)
{
    es_pid parent;
    wrong_count += !es_match(argument, &parent);
    for (int64_t round = 0; round < ROUNDS; round++) {
        int64_t first, second;
        if (round % 8 == 0)
            wrong_count += es_table_insert(table, 0, ES_TUPLE(round, round)) != ES_OK;
        wrong_count += !es_table_lookup(table, 0, ES_TUPLE(&first, &second)) || first != second;
        es_yield();
    }
    es_send_after(1, parent, 0);
}

static void run_on_all(void *unused)
{
    (void)unused;
    wrong_count += es_table_new(&(es_table_options){.access = ES_TABLE_PUBLIC}, &table) != ES_OK;
    for (int i = 0; i < MANY; i++)
        es_spawn_link(write_and_read, es_self());
    for (int i = 0; i < MANY; i++)
        es_receive
            es_case(0) {
            }
}

TEST(test_processes_of_128_schedulers_share_a_table)
{
    setenv("ES_SPREAD", "1", 1); /* schedulers are woken whatever the number of cores is */
    assert_int_equal(es_run(run_on_all, NULL, &(es_options){.schedulers = MANY}), 0);
    assert_int_equal(wrong_count, 0);
}
