/* errno_search.c - the search finds the address of errno or h_errno in each word of a large frame. */
#include <engset.h>
#include <netdb.h>
#include "expect.h"
#include "proc/affinity/errno_search.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "story.h"

enum { WORDS = 1500 };

/* Each leaves the address only in `*word`. */
static __attribute__((noinline)) void store_errno(volatile uintptr_t *word, uintptr_t offset)
{
    *word = (uintptr_t)esi_worker_self()->errno_address + offset;
}

static __attribute__((noinline)) void store_h_errno(volatile uintptr_t *word, uintptr_t offset)
{
    *word = (uintptr_t)__h_errno_location() + offset;
}

static int count_matches(void (*store)(volatile uintptr_t *, uintptr_t), uintptr_t offset)
{
    volatile uintptr_t words[WORDS] = {0};
    int count = 0;
    for (int i = 0; i < WORDS; i++) {
        const struct esi_process *self = esi_enter();
        store(&words[i], offset);
        count += esi_errno_search(esi_worker_self(), self);
        words[i] = 0;
        esi_leave();
    }
    return count;
}

REAL_STORY(both_addresses_are_found_at_each_offset, 1, "")
{
    EXPECT_INT(count_matches(store_errno, UINT64_C(1) << 32), 0);
    EXPECT_INT(count_matches(store_errno, 0), WORDS);
    EXPECT_INT(count_matches(store_h_errno, 0), WORDS);
}

int main(void)
{
    return run_all_tests(NULL, NULL);
}
