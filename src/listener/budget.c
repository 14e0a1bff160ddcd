/* budget.c - sums up the unsent output of each listener's connections. A sum lives as long as one of its shares, since
 * a connection may outlive its listener. */
#include "listener/budget.h"

#include <engset/memory.h>
#include "base/alloc.h"
#include "behaviour/say.h"
#include "proc/process/end.h"
#include "proc/schedule/schedule.h"

struct total {
    struct esi_map_node node; /* by the id of the listener */
    size_t bytes, share_count;
};

struct esi_budget {
    struct total *total; /* NULL: there was no memory */
    size_t bytes, limit_bytes;
};

/* Guards the totals. It is taken in the runtime, so that no kill leaves it locked. */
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
        const bool is_new = esi_map_insert(&totals, &total->node, key);
        esi_assert(is_new);
    }
    total->share_count++;
    return total;
}

static void budget_close(void *resource)
{
    const struct esi_budget *budget = resource;
    struct total *total = budget->total;
    if (!total)
        return;
    esi_enter();
    pthread_mutex_lock(&lock);
    total->bytes -= budget->bytes;
    total->share_count--;
    if (total->share_count == 0) {
        esi_assert(total->bytes == 0);
        esi_map_remove(&totals, &total->node);
        esi_free(total);
    }
    pthread_mutex_unlock(&lock);
    esi_leave();
}

struct esi_budget *esi_budget_open(uint64_t listener, size_t limit_bytes)
{
    struct esi_budget *budget = es_alloc(sizeof *budget);
    budget->limit_bytes = limit_bytes;
    const es_err error = es_own(budget, budget_close);
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&lock);
    budget->total = error == ES_OK ? total_ref(listener) : NULL;
    pthread_mutex_unlock(&lock);
    if (!budget->total)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    esi_leave();
    return budget;
}

bool esi_budget_set(struct esi_budget *budget, size_t queued_bytes)
{
    if (queued_bytes == budget->bytes)
        return true;
    esi_enter();
    pthread_mutex_lock(&lock);
    const size_t others = budget->total->bytes - budget->bytes;
    const bool fits = queued_bytes < budget->bytes || others + queued_bytes <= budget->limit_bytes;
    budget->bytes = fits ? queued_bytes : 0;
    budget->total->bytes = others + budget->bytes;
    pthread_mutex_unlock(&lock);
    esi_leave();
    return fits;
}

void esi_budget_warn(const struct esi_budget *budget, size_t queued_bytes, struct esi_client_address client)
{
    esi_enter();
    pthread_mutex_lock(&lock);
    const size_t others = budget->total->bytes;
    pthread_mutex_unlock(&lock);
    esi_log_limited(1, ESI_LOG_WARNING,
                    "a connection%s is closed: its %zu unsent bytes and the %zu of other connections exceed "
                    ".max_total_queued_bytes of their listener",
                    client.text, queued_bytes, others);
    esi_leave();
}
