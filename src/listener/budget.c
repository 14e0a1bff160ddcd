/* budget.c - sums up the unsent output of each listener's connections. A sum lives as long as one of its shares, since
 * a connection may outlive its listener. */
#include "listener/budget.h"

#include <engset/memory.h>
#include <sys/param.h>
#include <unistd.h>
#include "base/alloc.h"
#include "behaviour/say.h"
#include "listener/notifier.h"
#include "platform/platform.h"
#include "platform/quota.h"
#include "proc/mailbox/block.h"
#include "proc/mailbox/send.h"
#include "proc/process/end.h"
#include "proc/schedule/schedule.h"

enum { MEMORY_SHARE = 4, SIMULATED_MEMORY_BYTES = 1 << 30 };

struct total {
    struct esi_map_node node; /* by the id of the listener */
    struct esi_list waiting;  /* the shares that have bytes, from the earliest progress to the latest */
    size_t bytes, share_count;
};

struct esi_budget {
    struct total *total; /* NULL: it is closed, or there was no memory */
    struct esi_list in_waiting;
    size_t bytes; /* its part of the total */
    uint64_t owner;
    _Atomic(bool) is_evicted; /* seq_cst; the owner also reads it without the lock */
    /* Only the owner uses the rest. */
    size_t queued_bytes; /* of its last call */
    size_t limit_bytes;
    size_t counted_bytes_max;
};

_Atomic(size_t) esi_budget_default_bytes;

/* Guards the totals and their shares. It is taken in the runtime,
 * so that no kill leaves it locked. Its holder sends messages. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_map totals;

/* NULL: there is no memory. */
static struct total *total_ref(uint64_t listener)
{
    const struct esi_key key = {listener, 0};
    struct esi_map_node *node = esi_map_find(&totals, key);
    struct total *total = node ? ESI_CONTAINER_OF(node, struct total, node) : esi_alloc(sizeof *total);
    if (!total)
        return NULL;
    if (!node) {
        *total = (struct total){0};
        esi_list_init(&total->waiting);
        const bool is_new = esi_map_insert(&totals, &total->node, key);
        esi_assert(is_new);
    }
    total->share_count++;
    return total;
}

/* With the lock held. A share that begins to wait is the last to be evicted. */
static void budget_resize(struct esi_budget *budget, size_t bytes)
{
    if (budget->bytes == 0 && bytes > 0)
        esi_list_push_back(&budget->total->waiting, &budget->in_waiting);
    if (budget->bytes > 0 && bytes == 0)
        esi_list_remove(&budget->in_waiting);
    budget->total->bytes = budget->total->bytes - budget->bytes + bytes;
    budget->bytes = bytes;
}

static void budget_close(void *resource)
{
    struct esi_budget *budget = resource;
    struct total *total = budget->total;
    if (!total)
        return;
    esi_enter();
    pthread_mutex_lock(&lock);
    budget_resize(budget, 0);
    budget->total = NULL; /* an older destructor may still send */
    total->share_count--;
    if (total->share_count == 0) {
        esi_assert(total->bytes == 0);
        esi_map_remove(&totals, &total->node);
        esi_free(total);
    }
    pthread_mutex_unlock(&lock);
    esi_leave();
}

static int64_t node_memory_bytes(void)
{
    if (esi_platform_is_sim())
        return SIMULATED_MEMORY_BYTES;
    const struct esi_quota_source groups = esi_quota_system();
    const int64_t machine_bytes = (int64_t)sysconf(_SC_PHYS_PAGES) * sysconf(_SC_PAGESIZE);
    const int64_t group_bytes = esi_quota_memory(&groups).limit_bytes ?: INT64_MAX;
    return machine_bytes > 0 ? MIN(machine_bytes, group_bytes) : group_bytes;
}

void esi_budget_update_default(void)
{
    esi_enter(); /* no kill while a file is open */
    esi_budget_default_bytes = (size_t)(node_memory_bytes() / MEMORY_SHARE);
    esi_leave();
}

/* In a small container, one HTTP response may exceed the default. It has passed its own limits, and must get through. */
struct esi_budget *esi_budget_open(size_t limit_bytes)
{
    struct esi_budget *budget = es_alloc(sizeof *budget);
    esi_list_init(&budget->in_waiting);
    budget->limit_bytes = limit_bytes ?: esi_budget_default_bytes;
    budget->counted_bytes_max = limit_bytes ? SIZE_MAX : budget->limit_bytes / 2;
    const es_err error = es_own(budget, budget_close);
    struct esi_process *self = esi_enter();
    budget->owner = self->id;
    pthread_mutex_lock(&lock);
    budget->total = error == ES_OK ? total_ref(self->parent) : NULL;
    pthread_mutex_unlock(&lock);
    if (!budget->total)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave();
    return budget;
}

/* Without memory, the owner notices its eviction at its next write or check of progress. */
static void budget_notify(const struct esi_budget *budget)
{
    struct esi_message *message;
    if (esi_message_copy(esi_notification(), &message) != ES_OK)
        return;
    message->to = budget->owner;
    esi_send_uncounted(budget->owner, message);
}

/* With the lock held: evicts shares until the total fits, after `grown` has grown. If that one alone is too large, no
 * other pays for it. */
static void budget_enforce(struct esi_budget *grown)
{
    const struct total *total = grown->total;
    while (total->bytes > grown->limit_bytes && !grown->is_evicted) {
        struct esi_budget *oldest = ESI_CONTAINER_OF(total->waiting.next, struct esi_budget, in_waiting);
        struct esi_budget *victim = grown->bytes > grown->limit_bytes ? grown : oldest;
        budget_resize(victim, 0);
        victim->is_evicted = true;
        if (victim != grown)
            budget_notify(victim);
    }
}

bool esi_budget_set(struct esi_budget *budget, size_t queued_bytes)
{
    if (!budget->total || queued_bytes == budget->queued_bytes)
        return !budget->is_evicted;
    esi_enter();
    pthread_mutex_lock(&lock);
    if (queued_bytes == 0) /* it has nothing left to drop */
        budget->is_evicted = false;
    if (!budget->is_evicted)
        budget_resize(budget, MIN(queued_bytes, budget->counted_bytes_max));
    if (queued_bytes > budget->queued_bytes)
        budget_enforce(budget);
    budget->queued_bytes = queued_bytes;
    pthread_mutex_unlock(&lock);
    esi_leave();
    return !budget->is_evicted;
}

void esi_budget_note_progress(struct esi_budget *budget)
{
    if (budget->queued_bytes == 0)
        return;
    esi_enter();
    pthread_mutex_lock(&lock);
    if (budget->bytes > 0) {
        esi_list_remove(&budget->in_waiting);
        esi_list_push_back(&budget->total->waiting, &budget->in_waiting);
    }
    pthread_mutex_unlock(&lock);
    esi_leave();
}

void esi_budget_warn(const struct esi_budget *budget, size_t queued_bytes, struct esi_client_address client)
{
    esi_enter();
    esi_log_limited(1, ESI_LOG_WARNING,
                    "a connection%s is closed: its %zu unsent bytes and those of other connections exceed "
                    ".max_total_queued_bytes of their listener, which is %zu",
                    client.text, queued_bytes, budget->limit_bytes);
    esi_leave();
}
