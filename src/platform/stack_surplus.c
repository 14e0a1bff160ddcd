/* platform/stack_surplus.c - gives the pages of closed stacks back to the kernel, at once or after a
 * delay. */
#include "platform/stack_surplus.h"

#include <pthread.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include "base/assert.h"
#include "platform/advise.h"
#include "platform/clock.h"
#include "platform/stack_announce.h"
#include "platform/stack_shadow.h"
#include "platform/stack_slab.h"

enum { SURPLUS_CLASSES = 9 };
_Static_assert(ESI_STACK_MIN << (SURPLUS_CLASSES - 1) == ESI_SURPLUS_STACK_MAX,
               "each class that waits has a list");

static struct {
    /* Guards `slabs`, the writes of `count`, and `surplus` in each slab. No other lock is held with it. */
    pthread_mutex_t lock;
    struct esi_list slabs[SURPLUS_CLASSES]; /* those with stacks that wait; the first is due first */
    _Atomic(uint64_t) count;                /* relaxed: without the lock it is a hint */
    atomic_bool may_wait;                   /* relaxed: it publishes nothing */
} surplus = {.lock = PTHREAD_MUTEX_INITIALIZER};

/* ---- at once ---- */

static bool stacks_are_adjacent(const struct esi_stack *lower, const struct esi_stack *upper)
{
    return upper->slab == lower->slab && upper->slot == lower->slot + 1;
}

/* Gives the pages of `count` stacks, sorted by address, back to the kernel, and their slots to the slabs.
 * Each system call interrupts all other cores of the node, so neighbours are one range. The guards in it
 * stay. */
static void surplus_release_sorted(struct esi_stack *const *stacks, size_t count)
{
    struct iovec ranges[ESI_SLAB_SLOTS_MAX];
    size_t range_count = 0;
    for (size_t i = 0, first = 0; i < count; i++) {
        esi_stack_announce_cooled(stacks[i]);
        if (i + 1 < count && stacks_are_adjacent(stacks[i], stacks[i + 1]))
            continue;
        const char *end = stacks[i]->low + esi_slab_stack_bytes(stacks[i]->size_class);
        ranges[range_count++] = (struct iovec){stacks[first]->low, (size_t)(end - stacks[first]->low)};
        esi_stack_shadow_release(stacks[first], stacks[i]);
        first = i + 1;
    }
    if (range_count < 2 || !esi_advise_ranges(ranges, range_count, MADV_DONTNEED))
        for (size_t i = 0; i < range_count; i++)
            /* May fail if the program has locked its memory: then the pages stay, as the program asked. */
            (void)madvise(ranges[i].iov_base, ranges[i].iov_len, MADV_DONTNEED);
    for (size_t i = 0; i < count; i++)
        esi_slab_give(stacks[i]->slab, stacks[i]->slot);
}

void esi_surplus_release(struct esi_stack *chain)
{
    while (chain) {
        struct esi_stack *sorted[ESI_SLAB_SLOTS_MAX];
        size_t count = 0;
        for (; chain && count < ESI_SLAB_SLOTS_MAX; chain = chain->next) {
            size_t at = count++;
            for (; at > 0 && (uintptr_t)sorted[at - 1]->low > (uintptr_t)chain->low; at--)
                sorted[at] = sorted[at - 1];
            sorted[at] = chain;
        }
        surplus_release_sorted(sorted, count);
    }
}

/* ---- after a delay ---- */

static bool surplus_has_limit(int resource)
{
    struct rlimit limit;
    return getrlimit(resource, &limit) == 0 && limit.rlim_cur != RLIM_INFINITY;
}

void esi_surplus_start(void)
{
    const bool is_limited = surplus_has_limit(RLIMIT_AS) || surplus_has_limit(RLIMIT_DATA);
    atomic_store_explicit(&surplus.may_wait, !is_limited, memory_order_relaxed);
}

void esi_surplus_stop(void)
{
    atomic_store_explicit(&surplus.may_wait, false, memory_order_relaxed);
}

uint64_t esi_surplus_count(void)
{
    return atomic_load_explicit(&surplus.count, memory_order_relaxed);
}

/* Takes the lock, and returns the list of a class. */
static struct esi_list *surplus_lock(unsigned size_class)
{
    struct esi_list *slabs = &surplus.slabs[size_class];
    pthread_mutex_lock(&surplus.lock);
    if (!slabs->next)
        esi_list_init(slabs);
    return slabs;
}

static struct esi_stack_slab *surplus_slab_of(struct esi_list *node)
{
    return ESI_CONTAINER_OF(node, struct esi_stack_slab, surplus.in_list);
}

void esi_surplus_give(struct esi_stack *chain)
{
    if (!chain)
        return;
    if (chain->size_class >= SURPLUS_CLASSES ||
        !atomic_load_explicit(&surplus.may_wait, memory_order_relaxed)) {
        esi_surplus_release(chain);
        return;
    }
    struct esi_list *slabs = surplus_lock(chain->size_class);
    const uint64_t due_ns = esi_clock_now_ns() + ESI_SURPLUS_DELAY_NS;
    uint64_t count = esi_surplus_count();
    for (; chain; chain = chain->next) {
        struct esi_stack_slab *slab = chain->slab;
        const uint64_t bit = UINT64_C(1) << chain->slot;
        esi_assert(!(slab->surplus.slots & bit));
        if (!slab->surplus.slots) {
            slab->surplus.due_ns = due_ns;
            esi_list_push_back(slabs, &slab->surplus.in_list);
        }
        slab->surplus.slots |= bit;
        count++;
    }
    atomic_store_explicit(&surplus.count, count, memory_order_relaxed);
    pthread_mutex_unlock(&surplus.lock);
}

/* The chain is in the order of the addresses. Under the lock. */
static struct esi_stack *surplus_take_from(struct esi_stack_slab *slab, uint32_t wanted, uint32_t *got)
{
    struct esi_stack *chain, **end = &chain;
    for (*got = 0; *got < wanted && slab->surplus.slots; ++*got) {
        struct esi_stack *stack = &slab->stacks[__builtin_ctzll(slab->surplus.slots)];
        slab->surplus.slots &= slab->surplus.slots - 1;
        *end = stack;
        end = &stack->next;
    }
    *end = NULL;
    if (!slab->surplus.slots)
        esi_list_remove(&slab->surplus.in_list);
    atomic_store_explicit(&surplus.count, esi_surplus_count() - *got, memory_order_relaxed);
    return chain;
}

struct esi_stack *esi_surplus_take(unsigned size_class, uint32_t wanted, uint32_t *got)
{
    struct esi_stack *chain = NULL;
    *got = 0;
    if (size_class >= SURPLUS_CLASSES || !esi_surplus_count())
        return NULL;
    struct esi_list *slabs = surplus_lock(size_class);
    if (!esi_list_is_empty(slabs))
        chain = surplus_take_from(surplus_slab_of(slabs->prev), wanted, got);
    pthread_mutex_unlock(&surplus.lock);
    return chain;
}

/* Frees the stacks that wait in one slab. False: no slab is due. */
static bool surplus_release_slab(uint64_t now_ns)
{
    struct esi_stack *chain = NULL;
    uint32_t got = 0;
    for (unsigned i = 0; i < SURPLUS_CLASSES && !chain && esi_surplus_count(); i++) {
        struct esi_list *slabs = surplus_lock(i);
        if (!esi_list_is_empty(slabs) && surplus_slab_of(slabs->next)->surplus.due_ns <= now_ns)
            chain = surplus_take_from(surplus_slab_of(slabs->next), ESI_SLAB_SLOTS_MAX, &got);
        pthread_mutex_unlock(&surplus.lock);
    }
    esi_surplus_release(chain);
    return got > 0;
}

void esi_surplus_release_due(uint64_t now_ns, uint64_t budget_ns)
{
    if (!esi_surplus_count())
        return;
    const uint64_t start_ns = esi_clock_now_ns();
    while (surplus_release_slab(now_ns))
        if (esi_clock_now_ns() - start_ns >= budget_ns)
            break;
}

bool esi_surplus_release_all(void)
{
    bool has_released = false;
    while (surplus_release_slab(UINT64_MAX))
        has_released = true;
    return has_released;
}
