/* shard.c - locks a part of a table, so that its readers write no shared memory. */
#include "table/shard.h"

#include <sched.h>
#include "platform/platform.h"

#ifdef ESI_EXPLORED
enum { SPINS_BEFORE_YIELD = 1 }; /* each would be another interleaving */
#else
enum { SPINS_BEFORE_YIELD = 200 };
#endif

struct esi_shard_announcement esi_shard_announcements[ESI_SCHEDULERS_MAX];

void esi_shard_drop_entry(struct esi_shard_contents *contents, struct esi_entry *entry)
{
    contents->size--;
    contents->bytes -= esi_entry_bytes(entry);
    esi_assert(contents->size >= 0);
    esi_assert(contents->bytes >= 0);
    if (entry)
        esi_entry_free(entry);
}

void esi_shard_admit_reader(struct esi_shard *shard, int scheduler)
{
    esi_shard_read_unlock(scheduler); /* the holder of the lock may wait for that */
    esi_spin_lock(&shard->lock);
    /* relaxed: I1. The first release pairs with esi_shard_read_lock() of a scheduler that shares the bit, and so
     * never takes the lock. The second is as in esi_shard_read_unlock(), for a writer of the shard that this
     * scheduler read before. */
    const uint64_t readers = atomic_load_explicit(&shard->readers, memory_order_relaxed);
    atomic_store_explicit(&shard->readers, readers | esi_shard_bit(scheduler), memory_order_release);
    atomic_store_explicit(&esi_shard_announcements[scheduler].shard, shard, memory_order_release);
    esi_spin_unlock(&shard->lock);
}

/* A reader has one shard at a time, and stays on its thread meanwhile. */
static __thread struct esi_shard *unscheduled_shard __attribute__((tls_model("initial-exec")));

void esi_shard_lock_unscheduled(struct esi_shard *shard)
{
    esi_assert(!unscheduled_shard);
    esi_spin_lock(&shard->lock);
    unscheduled_shard = shard;
}

void esi_shard_unlock_unscheduled(void)
{
    esi_spin_unlock(&unscheduled_shard->lock);
    unscheduled_shard = NULL;
}

static void shard_await_reader(struct esi_shard *shard, int scheduler)
{
    struct esi_shard_announcement *announcement = &esi_shard_announcements[scheduler];
    for (unsigned spins = 0; atomic_load_explicit(&announcement->shard, memory_order_seq_cst) == shard;
         spins++) {
        if (spins < SPINS_BEFORE_YIELD)
            esi_platform_relax();
        else
            sched_yield();
    }
}

void esi_shard_await_readers(struct esi_shard *shard)
{
    for (uint64_t readers = atomic_exchange_explicit(&shard->readers, 0, memory_order_seq_cst); readers;
         readers &= readers - 1) {
        int scheduler = __builtin_ctzll(readers);
        do {
            shard_await_reader(shard, scheduler);
            scheduler += ESI_SHARD_READER_BITS;
        } while (scheduler < esi_scheduler_count());
    }
}
