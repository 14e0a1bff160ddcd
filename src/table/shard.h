/* table/shard.h - a part of a table, with a lock whose readers write no shared memory.
 *
 * A writer takes `lock`. So does the first reader of each scheduler after a write, and it sets the scheduler's bit in
 * `readers`. Later readers of that scheduler only announce the shard in the scheduler's own cache line, and check the
 * bit. A writer clears the bits, and waits until those schedulers no longer announce the shard.
 * Schedulers whose indexes differ by a multiple of 64 share a bit.
 *
 * I1  Only the holder of `lock` writes `readers`.
 * I2  A reader writes its announcement and then reads `readers`; a writer writes `readers` and then reads the
 *     announcements. All four are seq_cst, so at least one of the two sees the other.
 *
 * A holder is in the runtime, where it keeps its scheduler and is not killed. It may allocate, and may lock later
 * shards of the table. Model: models/table_lock.pml. Source: Dice and Kogan, "BRAVO" (2019). */
#ifndef TABLE_SHARD_H
#define TABLE_SHARD_H

#include "platform/spin.h"
#include "proc/schedule/enter.h"
#include "table/hash.h"
#include "table/tree.h"

struct esi_shard_contents {
    union {
        struct esi_hash set;
        struct esi_tree tree;
    };
    int64_t size, bytes;
};

/* Frees and subtracts an entry that was removed. NULL: a slot of a set held it. */
void esi_shard_drop_entry(struct esi_shard_contents *contents, struct esi_entry *entry);

struct esi_shard {
    _Alignas(64) struct esi_spin lock;
    _Atomic(uint64_t) readers;
    struct esi_shard_contents contents;
    int64_t counted_bytes; /* what the table's owner is charged for it */
};

enum { ESI_SHARD_READER_BITS = 64 };

ESI_INLINE uint64_t esi_shard_bit(int scheduler)
{
    return UINT64_C(1) << (unsigned)scheduler % ESI_SHARD_READER_BITS;
}

/* Two lines each: processors fetch lines in pairs. */
struct esi_shard_announcement {
    _Alignas(128) _Atomic(struct esi_shard *) shard;
};
extern struct esi_shard_announcement esi_shard_announcements[ESI_SCHEDULERS_MAX]
    __attribute__((visibility("hidden")));

/* The slow paths of the functions below. */
void esi_shard_admit_reader(struct esi_shard *shard, int scheduler);
void esi_shard_await_readers(struct esi_shard *shard);
void esi_shard_lock_unscheduled(struct esi_shard *shard);
void esi_shard_unlock_unscheduled(void);

/* `scheduler` is the index of the caller's. A reader with ESI_NO_SCHEDULER keeps `lock` while it reads. */
ESI_INLINE void esi_shard_read_lock(struct esi_shard *shard, int scheduler)
{
    if (__builtin_expect(scheduler == ESI_NO_SCHEDULER, 0)) {
        esi_shard_lock_unscheduled(shard);
        return;
    }
    atomic_store_explicit(&esi_shard_announcements[scheduler].shard, shard, memory_order_seq_cst);
    const uint64_t readers = atomic_load_explicit(&shard->readers, memory_order_seq_cst);
    if (__builtin_expect(!(readers & esi_shard_bit(scheduler)), 0))
        esi_shard_admit_reader(shard, scheduler);
}

/* release: pairs with the load in esi_shard_await_readers(). */
ESI_INLINE void esi_shard_read_unlock(int scheduler)
{
    if (__builtin_expect(scheduler == ESI_NO_SCHEDULER, 0))
        esi_shard_unlock_unscheduled();
    else
        atomic_store_explicit(&esi_shard_announcements[scheduler].shard, NULL, memory_order_release);
}

/* `own` is the bit of the caller's scheduler, which cannot read meanwhile, or 0. It counts only if no
 * schedulers share a bit. relaxed: I1. */
ESI_INLINE void esi_shard_lock(struct esi_shard *shard, uint64_t own)
{
    esi_spin_lock(&shard->lock);
    const uint64_t readers = atomic_load_explicit(&shard->readers, memory_order_relaxed);
    if (readers && (readers != own || esi_scheduler_count() > ESI_SHARD_READER_BITS))
        esi_shard_await_readers(shard);
}

ESI_INLINE void esi_shard_unlock(struct esi_shard *shard)
{
    esi_spin_unlock(&shard->lock);
}

#endif
