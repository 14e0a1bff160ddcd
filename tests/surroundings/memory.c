/* tests/surroundings/memory.c - a node where memory is limited, counted or locked. */
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/param.h>
#include <sys/resource.h>
#include <engset/logger.h>
#include "apart.h"
#include "expect.h"
#include "platform/sanitize.h"
#include "real_node.h"
#include "procfs.h"

enum { MIB = 1 << 20, USUAL = 1 << 24 };
#define SMALL_SPACE ((rlim_t)2000000 << 10) /* ulimit -v 2000000 */

/* The node works: a process runs and ends. */
static void works(void)
{
    wait_for_end(es_spawn(returns));
}

/* ---------------------------------------------------------------- memory that counts as used */

static bool limit_data(void)
{
    return setrlimit(RLIMIT_DATA, &(struct rlimit){256 * MIB, 256 * MIB}) == 0;
}

/* RLIMIT_DATA counts private writable memory. With vm.overcommit_memory=2 the kernel counts the same. */
static void starts_with_little_data(void *unused)
{
    (void)unused;
    EXPECT(node_info().process_limit == USUAL);
    es_label("a label"); /* labels have a table of their own */
    es_info info;
    EXPECT(es_process_info(es_self(), &info) && strcmp(info.label, "a label") == 0);
    works();
}

TEST(test_memory_that_no_process_needs_does_not_count)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs more memory than is allowed here");
    play_apart(limit_data, starts_with_little_data);
}

static void require(bool holds)
{
    if (!holds)
        _exit(1);
}

static es_err spawn_some(int count)
{
    for (int i = 0; i < count; i++)
        if (es_pid_is_none(es_spawn(returns)))
            return es_last_error();
    return ES_OK;
}

/* No process runs until the program drives the node. */
static bool spawn_more_than_there_is_memory_for(void)
{
    enum { MORE_THAN_AT_THE_START = 20000 };
    struct rlimit before, none = {4096, RLIM_INFINITY};
    require(es_node_start(&(es_options){.is_driven = true}) == ES_OK && spawn_some(100) == ES_OK);
    /* The refusal is logged. AddressSanitizer ends the program if the logger's thread gets no memory. */
    if (ESI_ASAN)
        es_log_set_level(ES_LOG_NONE);
    require(getrlimit(RLIMIT_DATA, &before) == 0 && setrlimit(RLIMIT_DATA, &none) == 0);
    require(spawn_some(MORE_THAN_AT_THE_START) == ES_ENOMEM);
    require(setrlimit(RLIMIT_DATA, &before) == 0 && spawn_some(MORE_THAN_AT_THE_START) == ES_OK);
    require(es_node_stop(ES_INFINITY) == ES_OK);
    return true;
}

TEST(test_without_memory_for_another_process_spawn_says_so_and_later_works_again)
{
    play_apart(spawn_more_than_there_is_memory_for, starts_with_little_data);
}

/* An ordinary user may often lock only a few MiB, and all later mappings would count. */
static bool lock_memory(void)
{
    struct rlimit limit;
    bool is_free =
        geteuid() == 0 || (getrlimit(RLIMIT_MEMLOCK, &limit) == 0 && limit.rlim_cur == RLIM_INFINITY);
    return is_free && mlockall(MCL_CURRENT | MCL_FUTURE) == 0;
}

static void has_little_in_memory(void *unused)
{
    (void)unused;
    es_label("a label");
    works();
    EXPECT(resident_bytes() < 500 << 20);
}

static void locks_later(void *unused)
{
    (void)unused;
    if (lock_memory())
        has_little_in_memory(NULL);
}

TEST(test_mlockall_locks_only_what_is_used)
{
    play_apart(lock_memory, has_little_in_memory);
    play_apart(NULL, locks_later);
}

/* ---------------------------------------------------------------- address space */

static char said[] = "/tmp/engset-memory-XXXXXX";

static bool limit_space(void)
{
    int file = open(said, O_WRONLY | O_TRUNC | O_CLOEXEC);
    return file >= 0 && dup2(file, STDERR_FILENO) >= 0 &&
           setrlimit(RLIMIT_AS, &(struct rlimit){SMALL_SPACE, SMALL_SPACE}) == 0;
}

static int count_lines(const char *part)
{
    char line[1024];
    int count = 0;
    FILE *file = fopen(said, "re");
    while (file && fgets(line, sizeof line, file))
        count += strstr(line, part) != NULL;
    if (file)
        fclose(file);
    return count;
}

static void has_a_smaller_limit(void *unused)
{
    (void)unused;
    EXPECT(node_info().process_limit > 500000 && node_info().process_limit < USUAL);
    works();
}

/* The first node of the OS process asks for too much, and es_node_start() says so. The next nodes use the
 * limit that fits. */
static bool start_some_nodes(void)
{
    es_options options = {.schedulers = 1, .process_limit = USUAL};
    if (!limit_space())
        return false;
    require(es_node_start(&options) == ES_ELIMIT);
    require(strstr(es_last_detail(), "process_limit") && strstr(es_last_detail(), "16777216"));
    for (int i = 0; i < 2; i++) {
        require(es_node_start(&(es_options){.schedulers = 1}) == ES_OK);
        require(es_node_stop(ES_INFINITY) == ES_OK);
    }
    return true;
}

TEST(test_in_a_small_address_space_the_node_takes_the_greatest_limit_that_fits_and_says_so_once)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs a large address space");
    close(mkstemp(said));
    play_apart(start_some_nodes, has_a_smaller_limit);
    assert_int_equal(count_lines("has room for"), 1);
    unlink(said);
}

static bool limit_space_and_processes(void)
{
    return setenv("ES_PROCESS_LIMIT", "10000", 1) == 0 && limit_space();
}

static void has_the_limit_that_was_set(void *unused)
{
    (void)unused;
    EXPECT(node_info().process_limit == 10000);
    works();
}

TEST(test_a_limit_that_fits_there_is_kept_without_a_word)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs a large address space");
    strcpy(said + strlen(said) - 6, "XXXXXX");
    close(mkstemp(said));
    play_apart(limit_space_and_processes, has_the_limit_that_was_set);
    assert_int_equal(count_lines(""), 0);
    unlink(said);
}

static rlim_t space_mib;

static bool limit_space_quietly(void)
{
    return setenv("ES_LOG_LEVEL", "error", 1) == 0 &&
           setrlimit(RLIMIT_AS, &(struct rlimit){space_mib * MIB, space_mib * MIB}) == 0;
}

/* Maps pieces of 1 MiB until the address space is full. Returns how many. */
static int map_all(void **pieces)
{
    int count = 0;
    while ((pieces[count] = mmap(NULL, MIB, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) != MAP_FAILED)
        count++;
    return count;
}

static void *pieces[8192];

static void leaves_the_space_to_the_program(void *unused)
{
    enum { NODE_MIB_MAX = 400 }; /* each thread has a stack, and an arena of malloc() */
    (void)unused;
    const int count = map_all(pieces);
    for (int i = 0; i < count; i++)
        munmap(pieces[i], MIB);
    EXPECT_INT(MIN(count, (int)space_mib - NODE_MIB_MAX), (int)space_mib - NODE_MIB_MAX);
}

TEST(test_the_table_takes_no_address_space_for_processes_that_do_not_exist)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs a large address space");
    for (space_mib = 4096; space_mib <= 8192; space_mib *= 2)
        play_apart(limit_space_quietly, leaves_the_space_to_the_program);
}

/* The program fills the address space, and frees every other piece: what it keeps lies wherever the kernel puts
 * mappings. No process runs, so none needs a stack. */
static bool spawn_beside_other_mappings(void)
{
    enum { LIMIT_MIN = 600000 }; /* a quarter of the space */
    require(limit_space_quietly());
    require(es_node_start(&(es_options){.is_driven = true}) == ES_OK && spawn_some(100) == ES_OK);
    require(node_info().process_limit > LIMIT_MIN);
    const int count = map_all(pieces);
    require(spawn_some(LIMIT_MIN) == ES_ENOMEM);
    require(strstr(es_last_detail(), "ulimit -v"));
    for (int i = 0; i < count; i += 2)
        munmap(pieces[i], MIB);
    require(spawn_some(USUAL) == ES_ELIMIT);
    es_node_info info;
    es_node_info_get(&info);
    _exit(info.processes != info.process_limit);
}

TEST(test_the_table_grows_to_its_limit_beside_the_mappings_of_the_program)
{
    if (ESI_ASAN || ESI_TSAN)
        skip_since("a sanitizer needs a large address space");
    space_mib = 1024;
    play_apart(spawn_beside_other_mappings, NULL);
}

int main(void)
{
    struct rlimit space;
    if (getrlimit(RLIMIT_AS, &space) == 0 && space.rlim_cur != RLIM_INFINITY) {
        puts("skipped: these tests set their own limit of the address space, and there is one");
        return SKIPPED;
    }
    return run_all_tests(NULL, NULL);
}
