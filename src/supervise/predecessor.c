/* predecessor.c - keeps, for a limited time, which zombies each former child has left behind. */
#include "supervise/predecessor.h"

#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "proc/node/hooks.h"
#include "proc/process/borrowers.h"
#include "proc/process/end_state.h"

enum { PENDING_MS = 30000 };

struct record {
    struct esi_map_node by_process; /* {the process that has left it, the zombie} */
    struct esi_list by_age;
    uint64_t until_ns;
};

/* Guards the records. Only the allocator's lock is taken under it. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_map records;
static struct esi_list oldest_first = {&oldest_first, &oldest_first};

/* relaxed: a record's writer has exited before the supervisor above it asks. */
static _Atomic(int64_t) record_count;

static bool process_is_zombie(uint64_t id)
{
    struct esi_process *p = esi_process_slot(id);
    return p && esi_is_zombie(p) && esi_process_is(p, id);
}

static bool records_exist(void)
{
    return atomic_load_explicit(&record_count, memory_order_relaxed) > 0;
}

static void records_expire(uint64_t now_ns)
{
    for (struct esi_list *node; (node = esi_list_first(&oldest_first));) {
        struct record *record = ESI_CONTAINER_OF(node, struct record, by_age);
        if (record->until_ns > now_ns)
            return;
        esi_list_remove(node);
        esi_map_remove(&records, &record->by_process);
        esi_free(record);
        record_count--;
    }
}

static void record_add(uint64_t process, uint64_t zombie, uint64_t now_ns)
{
    const struct esi_key key = {process, zombie};
    struct record *record = esi_map_find(&records, key) ? NULL : esi_alloc(sizeof *record);
    if (!record)
        return;
    record->until_ns = now_ns + PENDING_MS * ESI_NS_PER_MS;
    esi_map_insert(&records, &record->by_process, key);
    esi_list_push_back(&oldest_first, &record->by_age);
    record_count++;
}

/* Returns the first zombie of `process` whose id is above `after`, or 0. */
static uint64_t records_next_zombie(uint64_t process, uint64_t after)
{
    const struct esi_map_node *node = esi_map_next_after(&records, (struct esi_key){process, after});
    while (node && node->key.a == process && !process_is_zombie(node->key.b))
        node = esi_map_next_after(&records, node->key);
    return node && node->key.a == process ? node->key.b : 0;
}

void esi_predecessor_note(es_pid child)
{
    const bool is_zombie = process_is_zombie(child.id);
    if (!is_zombie && !records_exist())
        return;
    const es_pid self = es_self();
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const uint64_t now_ns = esi_clock_now_ns();
    records_expire(now_ns);
    if (is_zombie)
        record_add(child.id, child.id, now_ns);
    for (uint64_t zombie = 0; (zombie = records_next_zombie(child.id, zombie));)
        record_add(self.id, zombie, now_ns);
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_predecessor_note_failed(es_pid failed, es_pid child)
{
    if (es_pid_is_none(failed))
        return false;
    esi_predecessor_note(failed);
    if (!records_exist())
        return false;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool has_zombie = records_next_zombie(failed.id, 0) != 0;
    for (uint64_t zombie = 0; child.id && (zombie = records_next_zombie(failed.id, zombie));)
        record_add(child.id, zombie, esi_clock_now_ns());
    esi_uninterrupted_unlock(&lock, before);
    return has_zombie;
}

bool esi_predecessor_is_pending(es_pid child)
{
    if (!records_exist())
        return false;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    records_expire(esi_clock_now_ns());
    const bool is_pending = records_next_zombie(child.id, 0) != 0;
    esi_uninterrupted_unlock(&lock, before);
    return is_pending;
}

static void records_clear(void)
{
    pthread_mutex_lock(&lock);
    records_expire(UINT64_MAX);
    pthread_mutex_unlock(&lock);
}

__attribute__((constructor(150))) static void predecessor_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = records_clear};
    esi_node_hooks_add(&hooks);
}
