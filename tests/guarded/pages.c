/* pages.c - large blocks pass their pages on while a thread needs them, and release them afterwards. */
#include <engset.h>
#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>
#include "base/shadow_address.h"
#include "bounds.h"
#include "expect.h"

enum { BYTES = 3 << 20, HUGE_BYTES = 4 << 20, BLOCKS = 20, POLL_MS = 100 };

static bool is_resident(uintptr_t address)
{
    unsigned char state = 0;
    return mincore((void *)(address & -(uintptr_t)getpagesize()), 1, &state) == 0 && (state & 1);
}

/* Returns the address of its middle. */
static uintptr_t use_block(size_t size)
{
    char *volatile block = malloc(size);
    memset(block, 1, size);
    const volatile uintptr_t middle = (uintptr_t)block + size / 2;
    free(block);
    return middle;
}

static long faults_of_blocks(void)
{
    struct rusage before, after;
    getrusage(RUSAGE_THREAD, &before);
    for (int i = 0; i < BLOCKS; i++)
        use_block(BYTES);
    getrusage(RUSAGE_THREAD, &after);
    return after.ru_minflt - before.ru_minflt;
}

REAL_STORY(a_stream_of_large_blocks_causes_no_page_faults_and_shows_no_old_contents, 1, "")
{
    es_pin();
    REPEAT_UNTIL(faults_of_blocks() < BLOCKS, (void)0);
    for (int i = 0; i < BLOCKS; i++) {
        char *volatile block = i % 2 ? malloc(BYTES) : calloc(1, BYTES);
        EXPECT_INT(block[0], 0);
        EXPECT_INT(memcmp(block, block + 1, BYTES - 1), 0);
        memset(block + i * BYTES / BLOCKS, 1, BYTES / BLOCKS);
        block[0] = block[BYTES - 1] = 1;
        free(block);
    }
    es_unpin();
}

REAL_STORY(an_idle_thread_releases_the_pages_and_the_blocks_stay_poisoned, 1, "")
{
    const uintptr_t block = use_block(BYTES);
    char *owned = memset(es_alloc(BYTES), 1, BYTES);
    const uintptr_t message = (uintptr_t)owned + BYTES / 2;
    es_free(owned);
    REPEAT_UNTIL(!is_resident(block), es_sleep(POLL_MS));
    REPEAT_UNTIL(!is_resident(message), es_sleep(POLL_MS));
    EXPECT(is_resident((uintptr_t)esi_shadow_of(block)));
}

REAL_STORY(a_huge_block_releases_its_pages_immediately, 1, "")
{
    EXPECT(!is_resident(use_block(HUGE_BYTES)));
}

static void *uses_block(void *unused)
{
    (void)unused;
    return (void *)use_block(BYTES);
}

REAL_STORY(so_does_a_block_that_a_plain_thread_frees, 1, "")
{
    pthread_t thread;
    void *block = NULL;
    EXPECT_INT(pthread_create(&thread, NULL, uses_block, NULL), 0);
    pthread_join(thread, &block);
    EXPECT(!is_resident((uintptr_t)block));
}

REAL_STORY(a_burst_leaves_little_of_its_shadow, 1, "")
{
    static volatile uintptr_t blocks[2 * BLOCKS];
    int resident_count = 0;
    for (int i = 0; i < 2 * BLOCKS; i++)
        blocks[i] = (uintptr_t)malloc(BYTES);
    es_pin();
    for (int i = 0; i < 2 * BLOCKS; i++)
        free((void *)blocks[i]);
    es_unpin();
    for (int i = 0; i < 2 * BLOCKS; i++)
        resident_count += is_resident((uintptr_t)esi_shadow_of(blocks[i] + BYTES / 2));
    EXPECT_COMPARE(resident_count, <, BLOCKS);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
