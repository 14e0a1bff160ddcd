/* tests/surroundings/retired_blocks.c - a process table whose blocks have used up their generations. Each test
 * has an OS process of its own, since a table is never closed. */
#include <sys/mman.h>
#include <sys/resource.h>
#include "aged_pids.h"
#include "apart.h"
#include "bounds.h"
#include "expect.h"
#include "proc/process/table.h"
#include "procfs.h"

enum { MIB = 1 << 20, LIMIT = 1000 };

static void require(bool holds)
{
    if (!holds)
        _exit(1);
}

static void nothing(void *unused)
{
    (void)unused;
}

static void open_table(void)
{
    setenv("ES_PROCESS_LIMIT", "1000", 1);
    setenv("ES_LOG_LEVEL", "none", 1);
    require(es_run(nothing, NULL, &(es_options){.schedulers = 1}) == 0);
}

/* Returns the index of the retired block. */
static uint64_t retire_block(void)
{
    struct esi_process *block = esi_table_take();
    require(block);
    give_block_at(block, GENERATION_MAX);
    return (uint64_t)(block - esi_table.base);
}

static void fill_the_node(void *unused)
{
    (void)unused;
    while (!es_pid_is_none(es_spawn(waits))) {
    }
    EXPECT_INT(es_last_error(), ES_ELIMIT);
    EXPECT_INT(es_processes(NULL, 0), LIMIT);
}

/* ---------------------------------------------------------------- a table that can grow */

enum { RETIRED = 10 * LIMIT };

static bool retire_more_than_the_limit(void)
{
    open_table();
    for (int i = 0; i < RETIRED; i++)
        retire_block();
    return true;
}

static void avoids_retired_blocks(void *unused)
{
    fill_the_node(unused);
    static es_pid pids[LIMIT];
    es_processes(pids, LIMIT);
    for (int i = 0; i < LIMIT; i++)
        EXPECT_COMPARE(esi_process_place(pids[i].id), >, RETIRED);
}

TEST(retired_blocks_are_not_used_by_a_later_node_and_do_not_count_for_its_limit)
{
    play_apart(retire_more_than_the_limit, avoids_retired_blocks);
}

static int resident_pages_of(const struct esi_process *first, size_t count)
{
    const size_t page_bytes = (size_t)getpagesize();
    unsigned char is_resident[ESI_TABLE_CHUNK_BYTES / 4096];
    EXPECT_INT(mincore((void *)first, count * sizeof *first, is_resident), 0);
    int pages = 0;
    for (size_t i = 0; i < count * sizeof *first / page_bytes; i++)
        pages += is_resident[i] & 1;
    return pages;
}

/* The first chunks have no process. The last one has retired blocks at its start, and then this process. */
static void has_released_retired_blocks(void *unused)
{
    (void)unused;
    enum { CHUNK = ESI_TABLE_CHUNK_BLOCKS };
    EXPECT_INT(resident_pages_of(&esi_table.base[CHUNK], CHUNK), 0);
    int64_t cursor = 0;
    while (esi_table_trim_step(&cursor)) {
    }
    EXPECT_INT(resident_pages_of(&esi_table.base[RETIRED / CHUNK * CHUNK], RETIRED % CHUNK), 0);
}

TEST(the_pages_of_retired_blocks_go_back_to_the_kernel)
{
    play_apart(retire_more_than_the_limit, has_released_retired_blocks);
}

/* ---------------------------------------------------------------- a table that cannot */

/* Retires blocks until one comes back, which must not happen while another one is unused. */
static void retire_all_blocks(void)
{
    uint64_t count = 0;
    uint64_t last_index = 0;
    for (uint64_t index; (index = retire_block()) > last_index; count++)
        last_index = index;
    require(count == esi_table_room() - 1);
}

static bool exhaust_a_small_table(void)
{
    const rlim_t space_bytes = (rlim_t)procfs_bytes(getpid(), "status", "VmSize:") + 600 * MIB;
    if (setrlimit(RLIMIT_AS, &(struct rlimit){space_bytes, space_bytes}) != 0)
        return false;
    open_table();
    retire_all_blocks();
    return true;
}

TEST(a_table_that_has_retired_all_its_blocks_still_has_space_for_the_limit)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs more address space than is allowed here");
    play_apart(exhaust_a_small_table, fill_the_node);
}

static bool exhaust_a_table_without_memory(void)
{
    struct rlimit before;
    open_table();
    require(getrlimit(RLIMIT_DATA, &before) == 0);
    require(setrlimit(RLIMIT_DATA, &(struct rlimit){4096, before.rlim_max}) == 0);
    retire_all_blocks();
    return setrlimit(RLIMIT_DATA, &before) == 0;
}

static void begins_again(void *unused)
{
    EXPECT_INT(es_self().id >> PID_INDEX_BITS, 1);
    fill_the_node(unused);
}

TEST(a_table_without_memory_to_grow_uses_its_retired_blocks_again)
{
    play_apart(exhaust_a_table_without_memory, begins_again);
}
