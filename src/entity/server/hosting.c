/* hosting.c - keeps the limits and counts that hold for all shards of a service. hosting.h has the invariants. */
#include "entity/server/hosting.h"

#include <engset/link.h>
#include <engset/logger.h>
#include "behaviour/retry.h"
#include "platform/clock.h"
#include "proc/schedule/schedule.h"

enum { LOG_MS = 1000 };

static struct esi_process *hosting_lock(struct esi_hosting *hosting)
{
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&hosting->lock);
    return self;
}

static void hosting_unlock(struct esi_hosting *hosting)
{
    pthread_mutex_unlock(&hosting->lock);
    esi_leave();
}

static struct esi_hosting *hosting_of(const struct esi_entities *service)
{
    struct esi_directory *directory = service->directory;
    return &directory->hosting;
}

/* ---- members ---- */

/* They end by themselves, unless they are suspended. */
static void hosting_kill_members(struct esi_directory *directory)
{
    for (int32_t i = 0; i < directory->shard_count; i++) {
        const es_pid pid = esi_directory_shard_host(directory, i);
        if (pid.id)
            ESI_RETRY(es_send_exit(pid, es_am_kill));
    }
}

void esi_hosting_begin(struct esi_directory *directory, bool *is_member)
{
    struct esi_hosting *hosting = &directory->hosting;
    for (;;) {
        const struct esi_process *self = hosting_lock(hosting);
        hosting->host = self->id;
        if (hosting->member_count == 0)
            break;
        hosting_unlock(hosting);
        hosting_kill_members(directory);
        es_sleep(1);
    }
    hosting->member_count = 1;
    *is_member = true;
    hosting->first_waiter = NULL;
    hosting->spare_permits = 0;
    hosting->load_demand = 0;
    hosting->relay_count = 0;
    hosting->killing_count = 0;
    hosting->leaving_creation = 0;
    hosting->has_lost_relay = false;
    hosting->next_log_ns = 0;
    hosting->unlogged_count = 0;
    directory->is_stopping = false;
    hosting_unlock(hosting);
}

void esi_hosting_join(struct esi_directory *directory, bool *is_member)
{
    struct esi_hosting *hosting = &directory->hosting;
    const struct esi_process *self = hosting_lock(hosting);
    *is_member = hosting->host == self->parent;
    if (*is_member)
        hosting->member_count++;
    hosting_unlock(hosting);
}

void esi_hosting_leave(struct esi_entities *service)
{
    struct esi_hosting *hosting = hosting_of(service);
    hosting_lock(hosting);
    esi_assert(hosting->member_count > 0);
    hosting->member_count--;
    const bool is_last = hosting->member_count == 0;
    hosting_unlock(hosting);
    if (!is_last)
        return;
    esi_hosting_log_kills(service);
    const int64_t dropped = atomic_exchange(&hosting->dropped_count, 0);
    if (dropped > 0)
        es_log(ES_LOG_WARNING, "%s stops, and drops %lld messages that no entity has taken",
               es_atom_text(service->name), (long long)dropped);
}

/* ---- permits ---- */

bool esi_hosting_take_permit(struct esi_hosting *hosting, struct esi_permit_waiter *waiter)
{
    if (atomic_fetch_add(&hosting->load_demand, 1) < ESI_LOADING_MAX)
        return true;
    const struct esi_process *self = hosting_lock(hosting);
    const bool has_permit = hosting->spare_permits > 0;
    if (has_permit) {
        hosting->spare_permits--;
    } else {
        *waiter = (struct esi_permit_waiter){.pid = self->id};
        if (hosting->first_waiter)
            hosting->last_waiter->next = waiter;
        else
            hosting->first_waiter = waiter;
        hosting->last_waiter = waiter;
    }
    hosting_unlock(hosting);
    return has_permit;
}

void esi_hosting_return_permit(struct esi_hosting *hosting)
{
    const int64_t demand = atomic_fetch_sub(&hosting->load_demand, 1);
    esi_assert(demand > 0);
    if (demand <= ESI_LOADING_MAX)
        return;
    es_pid waiter = ES_NO_PID;
    hosting_lock(hosting);
    if (hosting->first_waiter) {
        waiter.id = hosting->first_waiter->pid;
        hosting->first_waiter = hosting->first_waiter->next;
    } else {
        hosting->spare_permits++;
    }
    hosting_unlock(hosting);
    if (waiter.id)
        ESI_RETRY(es_send(waiter, esi_load_permit));
}

/* ---- the log ---- */

void esi_hosting_log(struct esi_entities *service, const char *key, const char *text, int64_t dropped)
{
    struct esi_hosting *hosting = hosting_of(service);
    uint64_t next_ns = hosting->next_log_ns;
    hosting->unlogged_count++;
    if (esi_clock_now_ns() < next_ns)
        return;
    if (!atomic_compare_exchange_strong(&hosting->next_log_ns, &next_ns, esi_deadline_in_ms(LOG_MS)))
        return;
    const int64_t failures = atomic_exchange(&hosting->unlogged_count, 0);
    es_log(ES_LOG_WARNING,
           "entity %s of %s: %s (messages dropped: %lld; failures since the last such line: %lld)", key,
           es_atom_text(service->name), text, (long long)dropped, (long long)failures);
}

void esi_hosting_log_kills(struct esi_entities *service)
{
    static const char *const causes[ESI_KILL_CAUSES] = {
        [ESI_KILLED_AT_LEASE_END] =
            "their leases have expired. Check the network and the load, or raise lease_ms",
        [ESI_KILLED_WITHOUT_PROGRESS] =
            "they did not stop, and made no progress. Shorten their callbacks, or raise "
            ".shutdown_ms of ES_ENTITIES()",
        [ESI_KILLED_WITH_HOST] =
            "the service has crashed, or was killed. If its stop was cut short, allow more with "
            ".shutdown_ms of its child specification, and with ES_STOP_MS",
    };
    for (int cause = ESI_NOT_KILLED + 1; cause < ESI_KILL_CAUSES; cause++) {
        const int64_t count = atomic_exchange(&hosting_of(service)->killed_counts[cause], 0);
        if (count > 0)
            es_log(ES_LOG_WARNING, "service %s: %lld %s killed before terminate returned: %s",
                   es_atom_text(service->name), (long long)count, count == 1 ? "entity was" : "entities were",
                   causes[cause]);
    }
}
