/* tests/platform/stack_protect.c - the states of a stopped stack, with both kinds of guards. */
#include "platform/stack_protect.h"
#include "procfs.h"

#include <errno.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "platform/stack_slab.h"
#include "platform/valgrind.h"
#include "case.h"

enum { VALUE = 42, GUARD_INSTALL = 102 };

static enum esi_guard_kind best_kind;
static char *sp;               /* NULL: no test runs */
static int unguarded_count;    /* how often pages were dropped although an access could succeed */
static uint64_t taken_at_drop; /* slots, when pages were last dropped */

/* The kernel answers EFAULT where an instruction would fault. */
static bool may_read(void)
{
    return syscall(SYS_faccessat, -1, sp, F_OK) == 0 || errno != EFAULT;
}

static bool may_write(void)
{
    return syscall(SYS_getrandom, sp + 8, 1, 0) == 1;
}

/* Stands for libc's. */
int madvise(void *start, size_t bytes, int advice)
{
    uint64_t mapped_bytes;
    if (advice == MADV_DONTNEED)
        esi_slab_stats(&taken_at_drop, &mapped_bytes);
    if (sp && advice == MADV_DONTNEED)
        unguarded_count += may_read();
    if (sp && advice == GUARD_INSTALL)
        unguarded_count += may_write();
    return (int)syscall(SYS_madvise, start, bytes, advice);
}

/* Returns the size of the mapping that holds `address`. */
static size_t mapping_bytes(const char *address)
{
    size_t bytes = 0;
    FILE *maps = procfs_open(0, "maps");
    for (struct procfs_mapping m; procfs_next_mapping(maps, &m);)
        if (m.from <= (uintptr_t)address && (uintptr_t)address < m.to)
            bytes = m.to - m.from;
    return bytes;
}

static void check_states(const struct esi_stack *stack)
{
    sp[0] = VALUE;
    sp[1] = '\0';
    assert_true(esi_stack_forbid_writes(stack, sp));
    assert_false(may_write());
    esi_stack_allow_writes(stack, sp);
    assert_true(may_write());
    assert_true(esi_stack_forbid_writes(stack, sp));
    assert_int_equal(sp[0], VALUE);

    assert_true(esi_stack_discard(stack, sp));
    assert_int_equal(unguarded_count, 0);
    assert_false(may_read());
    if (esi_stack_guard_kind() == ESI_GUARD_MPROTECT) /* it has not merged with its guards */
        assert_in_range(mapping_bytes(stack->low), 1, esi_slab_stack_bytes(stack->size_class));

    esi_stack_reopen(stack, sp);
    assert_true(may_write());
    assert_int_equal(sp[0], 0);
}

static void check_with_both_guards(bool is_full)
{
    if (esi_valgrind_is_running())
        skip_since("valgrind would report the probes");
    for (unsigned kind = best_kind; kind <= ESI_GUARD_MPROTECT; kind++) {
        struct esi_stack *stack;
        sp = NULL;
        esi_stack_guard_use((enum esi_guard_kind)kind, 0);
        /* Each kind has its own size, since a slab keeps its guards. */
        assert_int_equal(esi_stack_open(NULL, ESI_STACK_DEFAULT << kind, &stack), ES_OK);
        sp = is_full ? stack->low : stack->high - 16;
        check_states(stack);
        sp = NULL;
        esi_stack_close(NULL, &stack);
    }
}

TEST(test_the_used_pages_are_guarded_before_they_are_dropped)
{
    check_with_both_guards(false);
}

/* As each default stack where a page has 64 KiB. */
TEST(test_a_stack_that_uses_all_its_pages_drops_them_and_keeps_its_mapping)
{
    check_with_both_guards(true);
}

TEST(test_a_slot_stays_taken_until_its_pages_are_dropped)
{
    struct esi_stack *stack;
    assert_int_equal(esi_stack_open(NULL, ESI_STACK_DEFAULT, &stack), ES_OK);
    esi_stack_pool_trim();
    esi_stack_close(NULL, &stack);
    esi_stack_pool_trim();
    assert_int_equal(taken_at_drop, 1);
}

int main(void)
{
    best_kind = esi_stack_guard_kind();
    return run_all_tests(NULL, NULL);
}
