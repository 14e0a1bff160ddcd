/* relays.c - starts and counts the processes that carry out the calls of other nodes. relays.h has the invariant. */
#include "entity/server/relays.h"

#include <engset/link.h>
#include "behaviour/retry.h"
#include "entity/server/listing.h"
#include "entity/server/route.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(not_done, moved);

enum { RELAYS_MAX = 16384 }; /* each has a stack */

static void entity_relay_main(es_term start)
{
    uint64_t address = 0;
    es_term from = es_none(), request = es_none();
    const bool is_valid = es_match(start, ES_TUPLE(&address, &from, &request));
    esi_assert(is_valid);
    if (esi_listing_is_call(request))
        esi_listing_relay((struct esi_entities *)(uintptr_t)address, from, request);
    else
        esi_route_relay((struct esi_entities *)(uintptr_t)address, from, request);
}

/* A node that joins again has another creation, so its peers see another pid of this host. */
bool esi_relays_node_is_leaving(const struct esi_directory *directory)
{
    const uint32_t creation = directory->hosting.leaving_creation;
    return creation && creation == esi_node_creation();
}

static bool relays_are_refused(const struct esi_directory *directory)
{
    return directory->is_stopping || esi_relays_node_is_leaving(directory);
}

/* False: the limit is reached. */
static bool relays_count_up(struct esi_directory *directory)
{
    int64_t count = directory->hosting.relay_count;
    while (count < RELAYS_MAX) {
        if (atomic_compare_exchange_weak(&directory->hosting.relay_count, &count, count + 1))
            return true;
    }
    return false;
}

static void relays_count_down(struct esi_directory *directory)
{
    const int64_t before = atomic_fetch_sub(&directory->hosting.relay_count, 1);
    const es_pid host = {.id = directory->hosting.host};
    esi_assert(before > 0);
    if ((before == 1 || directory->hosting.has_lost_relay) && relays_are_refused(directory))
        ESI_RETRY(es_send(host, es_am_idle));
}

static bool relays_spawn(struct esi_relays *relays, es_term from, es_term request)
{
    struct esi_directory *directory = relays->service->directory;
    if (relays_are_refused(directory) || !relays_count_up(directory))
        return false;
    es_pid pid = ES_NO_PID;
    if (!relays_are_refused(directory)) /* I1 */
        pid = es_spawn_link(entity_relay_main, ES_TUPLE((uint64_t)(uintptr_t)relays->service, from, request));
    if (es_pid_is_none(pid)) {
        relays_count_down(directory);
        return false;
    }
    esi_map_insert(&relays->pids, es_alloc(sizeof(struct esi_map_node)), (struct esi_key){pid.id, 0});
    return true;
}

void esi_relays_start(struct esi_relays *relays, es_term from, es_term request)
{
    if (relays_spawn(relays, from, request))
        return;
    if (!relays_are_refused(relays->service->directory))
        es_reply_to(from, ES_TUPLE(not_done, "the entity's node has too many calls in progress"));
    else if (es_is(es_tuple_get(request, 0), es_am_call))
        es_reply_to(from, ES_TUPLE(not_done, "this node is stopping: call another one"));
    else
        es_reply_to(from, moved);
}

bool esi_relays_on_exit(struct esi_relays *relays, es_pid pid, es_term reason)
{
    struct esi_directory *directory = relays->service->directory;
    struct esi_map_node *node = pid.node ? NULL : esi_map_take(&relays->pids, (struct esi_key){pid.id, 0});
    if (!node)
        return false;
    es_free(node);
    if (!es_is(reason, es_am_normal))
        directory->hosting.has_lost_relay = true;
    relays_count_down(directory);
    return true;
}
