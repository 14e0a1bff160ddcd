/* tests/swarm/features/ownership.c - what a process owns is released at its exit, but not while a linked
 * child uses it. */
#include <sys/stat.h>
#include "../swarm.h"

/* ------------------------ resources of es_own(), whose state outlives each process */

enum { RESOURCES_MAX = 1 << 16 }; /* more than the steps of one seed */

static atomic_bool is_released[RESOURCES_MAX];

static atomic_bool *resource_new(void)
{
    static atomic_int count;
    const int index = atomic_fetch_add_explicit(&count, 1, memory_order_relaxed);
    CHECK_INT("the test's capacity", index, <, RESOURCES_MAX);
    return &is_released[index];
}

static void resource_release(void *resource)
{
    const bool was_released = atomic_exchange((atomic_bool *)resource, true);
    CHECK("memory.h", !was_released);
}

/* ------------------------ destructors */

static void owner_main(atomic_bool *resource)
{
    CHECK_OK("memory.h", es_own(resource, resource_release));
    swarm_notify_ready();
    for (;;) {
        swarm_jitter();
        swarm_crash_point();
    }
}

static void destructors_step(void)
{
    atomic_bool *resource = resource_new();
    const es_pid owner = es_spawn_link(owner_main, resource);
    swarm_await_ready(owner);
    const struct swarm_victim victim = swarm_terminate(owner);
    swarm_await_exit(victim);
    if (!swarm_is_overdue(victim))
        CHECK("PRC-25 CRH-09", *resource);
}
SWARM_FEATURE(destructors);

/* ------------------------ lending: children and grandchildren use what their parent owns */

enum { LENT_BYTES = 64, USES_PER_TIME_SLICE = 10, GENERATIONS_MAX = 3 };

struct loan {
    int key;
    const char *stack, *heap;
    atomic_bool *is_released;
    int fd; /* a pipe */
    ino_t inode;
    int generations; /* of borrowers that are still to be started */
};

/* A read of a released stack faults, which the driver notices. */
static void loan_check(const struct loan *loan)
{
    struct stat status;
    CHECK("LNK-37", !*loan->is_released);
    CHECK("LNK-37", swarm_is_filled(loan->heap, LENT_BYTES, loan->key));
    CHECK("LNK-37", swarm_is_filled(loan->stack, LENT_BYTES, loan->key));
    CHECK_INT("LNK-37", fstat(loan->fd, &status), ==, 0);
    if (S_ISFIFO(status.st_mode)) /* otherwise the runtime has closed the pipe, and reserves its number */
        CHECK_INT("LNK-37", status.st_ino, ==, loan->inode);
}

static void borrower_main(struct loan *from_parent)
{
    struct loan loan = *from_parent;
    loan.generations--;
    if (loan.generations > 0)
        es_spawn_link(borrower_main, &loan);
    for (;;) {
        for (int i = 0; i < USES_PER_TIME_SLICE; i++) {
            swarm_compute();
            loan_check(&loan);
        }
        es_sleep(swarm_one_in(4));
    }
}

static void lender_main(atomic_bool *resource)
{
    const int key = swarm_unique();
    char stack[LENT_BYTES];
    char *heap = es_alloc(LENT_BYTES);
    int fds[2];
    struct stat status;
    swarm_fill(stack, LENT_BYTES, key);
    swarm_fill(heap, LENT_BYTES, key);
    CHECK_OK("memory.h", es_own(resource, resource_release));
    CHECK_OK("stream.h", es_pipe(fds));
    CHECK_INT("stream.h", fstat(fds[0], &status), ==, 0);

    struct loan loan = {
        .key = key,
        .stack = stack,
        .heap = heap,
        .is_released = resource,
        .fd = fds[0],
        .inode = status.st_ino,
        .generations = 1 + swarm_below(GENERATIONS_MAX),
    };
    es_spawn_link(borrower_main, &loan);
    if (swarm_one_in(2))
        es_spawn_link(borrower_main, &loan);
    swarm_notify_ready();
    swarm_idle();
}

static void lending_step(void)
{
    atomic_bool *resource = resource_new();
    const es_pid lender = es_spawn_link(lender_main, resource);
    swarm_await_ready(lender);
    es_sleep(swarm_below(2));
    swarm_jitter();
    const struct swarm_victim victim = swarm_terminate(lender);
    swarm_await_exit(victim);
    if (!swarm_is_overdue(victim))
        CHECK("PRC-25", *resource);
}
SWARM_FEATURE(lending);
