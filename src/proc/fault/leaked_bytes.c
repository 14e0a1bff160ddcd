/* proc/fault/leaked_bytes.c - keeps the entries of leaked_bytes.h in a map, for the life of the OS process.
 *
 * I1  `total` is the sum of the entries, and each entry has more than 0 bytes.
 * I2  A charge moves under the lock. So a free() that finds no charge and then takes the lock finds the entry. */
#include "proc/fault/leaked_bytes.h"

#include <sys/param.h>
#include "base/shadow.h"
#include "base/uninterrupted.h"
#include "platform/quota.h"
#include "proc/node/fork.h"
#include "proc/process/charge.h"

struct entry {
    struct esi_map_node node; /* by the id of the process */
    int64_t bytes;
};

static struct {
    pthread_mutex_t lock; /* guards the writes of the rest. No other lock is taken under it */
    struct esi_map entries;
    _Atomic(int64_t) total;
    _Atomic(bool) is_used; /* seq_cst: it is set before a charge moves, and read after a charge was missed */
} leaked = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct entry *entry_find(uint64_t process)
{
    struct esi_map_node *node = esi_map_find(&leaked.entries, (struct esi_key){process, 0});
    return node ? ESI_CONTAINER_OF(node, struct entry, node) : NULL;
}

void esi_leaked_bytes_adopt(uint64_t process)
{
    struct entry *entry = esi_shadow.alloc_unchecked(sizeof *entry);
    if (!entry)
        return;
    leaked.is_used = true;
    pthread_mutex_lock(&leaked.lock);
    const int64_t bytes = (int64_t)esi_memory_credit(process, ESI_CHARGE_UNOWNED, SIZE_MAX);
    *entry = (struct entry){.bytes = bytes};
    const bool is_added =
        bytes > 0 && esi_map_insert(&leaked.entries, &entry->node, (struct esi_key){process, 0});
    if (is_added)
        leaked.total += bytes;
    pthread_mutex_unlock(&leaked.lock);
    if (!is_added)
        esi_shadow.free_unchecked(entry);
}

/* In a child of fork(), a thread that is gone may hold the lock. */
void esi_leaked_bytes_credit(uint64_t process, size_t bytes)
{
    if (!leaked.is_used || esi_fork_is_copy())
        return;
    const uint32_t before = esi_uninterrupted_begin();
    pthread_mutex_lock(&leaked.lock);
    struct entry *entry = entry_find(process);
    if (entry) {
        const int64_t freed_bytes = MIN((int64_t)bytes, entry->bytes);
        entry->bytes -= freed_bytes;
        leaked.total -= freed_bytes;
        esi_assert(leaked.total >= 0); /* I1 */
    }
    const bool is_empty = entry && entry->bytes == 0;
    if (is_empty)
        esi_map_remove(&leaked.entries, &entry->node);
    pthread_mutex_unlock(&leaked.lock);
    if (is_empty)
        esi_shadow.free_unchecked(entry);
    esi_uninterrupted_end(before);
}

int64_t esi_leaked_bytes_of(uint64_t process)
{
    const uint32_t before = esi_uninterrupted_lock(&leaked.lock);
    const struct entry *entry = entry_find(process);
    const int64_t bytes = entry ? entry->bytes : 0;
    esi_uninterrupted_unlock(&leaked.lock, before);
    return bytes;
}

int64_t esi_leaked_bytes_total(void)
{
    return leaked.total;
}

enum { TOLERATED_BYTES_MIN = 64 << 20, TOLERATED_BYTES_MAX = 1 << 30 };

int64_t esi_leaked_bytes_max(int64_t memory_limit_bytes)
{
    if (memory_limit_bytes == 0)
        return TOLERATED_BYTES_MAX;
    return MIN(MAX(memory_limit_bytes / 2, TOLERATED_BYTES_MIN), TOLERATED_BYTES_MAX);
}

bool esi_leaked_bytes_are_too_many(void)
{
    const int64_t bytes = esi_leaked_bytes_total();
    if (bytes <= TOLERATED_BYTES_MIN)
        return false;
    const struct esi_quota_source source = esi_quota_system();
    return bytes > esi_leaked_bytes_max(esi_quota_memory(&source).limit_bytes);
}
