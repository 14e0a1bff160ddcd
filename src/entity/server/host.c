/* host.c - starts and stops the entities of one service on this node, as its shards open and close.
 *
 * A relay process carries out each call of another node (route.h), so the host waits for no entity and no store.
 * The shards that close share one limit: their entities may all wait in the queue of one server. */
#include "entity/server/host.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/request.h>
#include <stdio.h>
#include "behaviour/retry.h"
#include "cluster/signal/send.h"
#include "entity/server/entity.h"
#include "entity/server/listing.h"
#include "entity/server/migration.h"
#include "entity/server/route.h"
#include "entity/store/writer.h"
#include "platform/clock.h"
#include "proc/call/call.h"
#include "proc/mailbox/hand.h"
#include "proc/schedule/schedule.h"
#include "term/atom.h"
#include "term/compare.h"

ES_ATOMS(not_done, unknown, moved, hello, leave, reload, format, due);

enum {
    TICK_MS = 20, /* while a shard closes, or messages wait for a holder */
    DEFAULT_SHUTDOWN_MS = 3000,
    STOP_STEP_MS = 1000,
    LOG_MS = 1000,
    LOADING_MAX = 1024, /* each has a stack, as has a relay */
    RELAYS_MAX = 16384,
};

enum kill_cause { NOT_KILLED, KILLED_AT_LEASE_END, KILLED_WITHOUT_PROGRESS, KILLED_WITH_HOST, KILL_CAUSES };

struct shard {
    int64_t number;       /* of the lease of its entities; 0: none */
    int64_t next_number;  /* it opens with this one when it has closed; 0: none */
    uint64_t deadline_ns; /* it closes, and until then starts the entities that wait; 0: it does not close */
    uint64_t taken_count; /* the directory's, at the last tick */
    enum kill_cause kill_cause;
    int64_t running;
    bool must_report; /* the service waits for {closed, ...} */
    struct esi_list in_waiting;
};

struct host {
    struct esi_entities *service;
    struct esi_directory *directory;
    es_pid parent;
    struct esi_map entities; /* entries by pid */
    struct esi_map relays;   /* nodes of es_alloc() by pid */
    struct esi_map callers;  /* likewise, the nodes that have sent `hello`, by name */
    struct esi_list waiting; /* the shards whose pending entries may start */
    int64_t loading_count, relay_count, unlogged_count;
    int64_t killed_counts[KILL_CAUSES]; /* that are not yet in the log */
    uint64_t next_log_ns, stop_deadline_ns;
    uint32_t leaving_creation; /* of the node, when it last began to give up its name; 0: never */
    es_term leaver;            /* waits for the answer to `leave`; none: no process does */
    es_requests *notices;      /* {stopped, Pid} for it; NULL: they are not yet sent */
    bool has_tick, has_lost_relay;
    struct shard shards[];
};

#define MAP_EACH(node, map) \
    for (struct esi_map_node *node = esi_map_first(map); node; node = esi_map_next_after(map, node->key))

static struct esi_process *shard_lock(struct esi_directory_shard *shard)
{
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&shard->lock);
    return self;
}

static void shard_unlock(struct esi_directory_shard *shard)
{
    pthread_mutex_unlock(&shard->lock);
    esi_leave();
}

/* Only the host takes entries off that list. */
static struct esi_entry *shard_first_pending(struct esi_directory_shard *shard)
{
    shard_lock(shard);
    struct esi_list *node = esi_list_first(&shard->pending);
    shard_unlock(shard);
    return node ? ESI_CONTAINER_OF(node, struct esi_entry, in_pending) : NULL;
}

static void host_need_tick(struct host *h)
{
    if (!h->has_tick)
        es_send_after(TICK_MS, es_self(), es_am_tick);
    h->has_tick = true;
}

/* A store that is down fails many entities at once. */
static void host_log(struct host *h, const char *key, const char *text, int64_t dropped)
{
    if (esi_clock_now_ns() < h->next_log_ns) {
        h->unlogged_count++;
        return;
    }
    es_log(ES_LOG_WARNING,
           "entity %s of %s: %s (messages dropped: %lld; failures since the last such line: %lld)", key,
           es_atom_text(h->service->name), text, (long long)dropped, (long long)h->unlogged_count + 1);
    h->next_log_ns = esi_deadline_in_ms(LOG_MS);
    h->unlogged_count = 0;
}

static int64_t host_shutdown_ms(const struct host *h)
{
    const int64_t time_ms = atomic_load(&h->service->spec)->shutdown_ms;
    return time_ms ? time_ms : DEFAULT_SHUTDOWN_MS;
}

static void host_note_progress(const struct host *h)
{
    h->service->stalled_ns = esi_deadline_in_ms(host_shutdown_ms(h));
}

static void host_log_kills(struct host *h)
{
    static const char *const causes[KILL_CAUSES] = {
        [KILLED_AT_LEASE_END] = "their leases have ended. Check the network and the load, or raise lease_ms",
        [KILLED_WITHOUT_PROGRESS] =
            "they did not stop, and made no progress. Shorten their callbacks, or raise "
            ".shutdown_ms of ES_ENTITIES()",
        [KILLED_WITH_HOST] =
            "the service has crashed, or was killed. If its stop was cut short, allow more with "
            ".shutdown_ms of its child specification, and with ES_STOP_MS",
    };
    for (int cause = NOT_KILLED + 1; cause < KILL_CAUSES; cause++) {
        if (h->killed_counts[cause] > 0)
            es_log(ES_LOG_WARNING, "service %s: %lld entities were killed before the end of terminate: %s",
                   es_atom_text(h->service->name), (long long)h->killed_counts[cause], causes[cause]);
        h->killed_counts[cause] = 0;
    }
}

static void shard_check(const struct shard *s) /* after each event of the shard */
{
    esi_check(s->running >= 0);
    esi_check(s->number || s->running == 0);
    esi_check(s->deadline_ns || !s->next_number);
    esi_check(s->deadline_ns || !s->must_report);
    esi_check(s->deadline_ns || s->kill_cause == NOT_KILLED);
}

static void host_check(const struct host *h) /* after each event */
{
    esi_check(h->loading_count >= 0);
    esi_check(h->loading_count <= h->service->active);
    esi_check(h->loading_count <= LOADING_MAX);
    esi_check(h->loading_count == LOADING_MAX || esi_list_is_empty(&h->waiting));
    esi_check((h->service->active > 0) == (h->entities.root != NULL));
    esi_check((h->relay_count > 0) == (h->relays.root != NULL));
    esi_check(h->relay_count <= RELAYS_MAX);
    esi_check(!h->notices || !es_is_none(h->leaver));
}

/* ---- entities ---- */

enum { KEY_TEXT_BYTES = 48 };

static void host_fail_entry(struct host *h, struct esi_entry *entry, const char *text)
{
    struct esi_directory_shard *shard = &h->directory->shards[entry->shard];
    char key[KEY_TEXT_BYTES];
    es_print(key, sizeof key, entry->key->term);
    struct esi_process *self = shard_lock(shard);
    esi_entry_refuse_calls(shard, entry, self, entry->start_has_signalled ? unknown : not_done, text);
    const int64_t dropped = esi_entry_remove(shard, entry);
    shard_unlock(shard);
    host_log(h, key, text, dropped);
}

static void host_start_entity(struct host *h, struct esi_entry *entry)
{
    struct esi_directory_shard *shard = &h->directory->shards[entry->shard];
    shard_lock(shard);
    esi_list_remove(&entry->in_pending);
    const bool is_needed = !esi_list_is_empty(&entry->requests);
    if (!is_needed)
        esi_entry_remove(shard, entry);
    shard_unlock(shard);
    if (!is_needed)
        return;
    const es_pid pid = esi_entity_spawn(h->service, entry, h->shards[entry->shard].number);
    if (es_pid_is_none(pid)) {
        char text[ESI_DETAIL_BYTES];
        snprintf(text, sizeof text, "%s", es_last_detail());
        host_fail_entry(h, entry, text);
        return;
    }
    esi_map_insert(&h->entities, &entry->by_pid, (struct esi_key){pid.id, 0});
    entry->is_loading = true;
    h->loading_count++;
    h->shards[entry->shard].running++;
    h->service->active++;
}

static struct esi_entry *host_find_entity(const struct host *h, es_pid pid)
{
    struct esi_map_node *node = pid.node ? NULL : esi_map_find(&h->entities, (struct esi_key){pid.id, 0});
    return node ? ESI_CONTAINER_OF(node, struct esi_entry, by_pid) : NULL;
}

static void host_on_loaded(struct host *h, es_pid pid)
{
    struct esi_entry *entry = host_find_entity(h, pid);
    if (!entry || !entry->is_loading)
        return;
    entry->is_loading = false;
    h->loading_count--;
    if (h->shards[entry->shard].deadline_ns)
        esi_entity_stop(pid);
}

/* ---- shards ---- */

static bool host_has_lease(const struct host *h, int32_t index)
{
    return esi_shard_is_held(h->service, index, h->shards[index].number);
}

/* The number 0 also sends the callers that wait elsewhere. */
static void host_admit_calls(struct host *h, int32_t index, int64_t number)
{
    struct esi_directory_shard *shard = &h->directory->shards[index];
    struct esi_process *self = shard_lock(shard);
    if (shard->number && !number) {
        MAP_EACH(node, &shard->entries)
        {
            esi_entry_refuse_calls(shard, ESI_CONTAINER_OF(node, struct esi_entry, by_key), self, moved, "");
        }
    }
    shard->number = number;
    shard_unlock(shard);
    const es_pid alarms = {.id = h->service->alarms};
    if (number && alarms.id) /* its alarms may be due */
        ESI_RETRY(es_send(alarms, ES_TUPLE(due, index, 0)));
}

/* An entity that loads is asked when it has loaded, so that it first handles the casts that wait. */
static void host_stop_entities(struct host *h, int32_t index, bool kills)
{
    struct esi_directory_shard *shard = &h->directory->shards[index];
    for (struct esi_key key = {0};;) {
        shard_lock(shard);
        struct esi_map_node *node = esi_map_next_after(&shard->entries, key);
        shard_unlock(shard);
        if (!node)
            return;
        key = node->key;
        const struct esi_entry *entry = ESI_CONTAINER_OF(node, struct esi_entry, by_key);
        const es_pid pid = {.id = entry->by_pid.key.a};
        if (pid.id && kills)
            ESI_RETRY(es_send_exit(pid, es_am_kill));
        else if (pid.id && !entry->is_loading)
            esi_entity_stop(pid);
    }
}

/* The entry stays until its last message is sent, so that no later one overtakes it. */
static void host_forward(struct host *h, struct esi_entry *entry, es_atom holder)
{
    struct esi_directory_shard *shard = &h->directory->shards[entry->shard];
    for (;;) {
        struct esi_process *self = shard_lock(shard);
        struct esi_message *block = esi_entry_pop(shard, entry);
        if (block) {
            self->memory_bytes += (int64_t)block->size_bytes;
            esi_message_hold(self, block);
        } else {
            esi_entry_remove(shard, entry);
        }
        shard_unlock(shard);
        if (!block)
            return;
        esi_assert(!esi_request_of(block)->reference); /* I3 */
        ESI_RETRY(esi_remote_send_exempt(ES_AT(h->service->host, holder),
                                         es_lend(ES_TUPLE(es_am_send, entry->key->term, block->term))));
        esi_message_release(esi_enter(), block);
        esi_leave();
    }
}

/* Takes the next step for a shard after any event. */
static void host_update(struct host *h, int32_t index)
{
    struct shard *s = &h->shards[index];
    if (s->deadline_ns && s->running == 0 && !esi_list_is_linked(&s->in_waiting)) {
        if (s->must_report)
            ESI_RETRY(es_send(h->parent, ES_TUPLE(es_am_closed, index, s->number)));
        s->number = s->next_number;
        s->next_number = 0;
        s->deadline_ns = 0;
        s->must_report = false;
        s->kill_cause = NOT_KILLED;
        host_admit_calls(h, index, s->number);
    }
    shard_check(s);
    const bool has_pending = shard_first_pending(&h->directory->shards[index]);
    if (s->deadline_ns || (has_pending && !host_has_lease(h, index)))
        host_need_tick(h);
    else if (has_pending && !esi_list_is_linked(&s->in_waiting))
        esi_list_push_back(&h->waiting, &s->in_waiting);
}

/* The shards take turns. */
static void host_start_pending(struct host *h)
{
    while (h->loading_count < LOADING_MAX && !esi_list_is_empty(&h->waiting)) {
        struct shard *s = ESI_CONTAINER_OF(esi_list_pop_front(&h->waiting), struct shard, in_waiting);
        const int32_t index = (int32_t)(s - h->shards);
        struct esi_entry *entry = shard_first_pending(&h->directory->shards[index]);
        if (entry && host_has_lease(h, index)) {
            host_start_entity(h, entry);
            esi_list_push_back(&h->waiting, &s->in_waiting);
        } else {
            host_update(h, index);
        }
    }
}

static void host_kill_entities(struct host *h, int32_t index, enum kill_cause cause)
{
    struct shard *s = &h->shards[index];
    esi_list_remove(&s->in_waiting);
    if (s->kill_cause != NOT_KILLED)
        return;
    s->kill_cause = cause;
    host_stop_entities(h, index, true);
}

static void host_begin_close(struct host *h, int32_t index)
{
    if (h->shards[index].deadline_ns)
        return;
    h->shards[index].deadline_ns = esi_deadline_in_ms(host_shutdown_ms(h));
    host_admit_calls(h, index, 0);
    if (host_has_lease(h, index)) {
        host_stop_entities(h, index, false);
        host_note_progress(h);
    } else {
        host_kill_entities(h, index, KILLED_AT_LEASE_END);
    }
}

static void host_open(struct host *h, int32_t index, int64_t number)
{
    h->shards[index].next_number = number;
    host_begin_close(h, index);
    host_update(h, index);
}

/* The calls that wait go to the entities that start next. */
static void host_reload(struct host *h, int32_t index)
{
    const struct shard *s = &h->shards[index];
    if (s->number && !s->deadline_ns)
        host_open(h, index, s->number);
}

static void host_close(struct host *h, int32_t index, int64_t number)
{
    struct shard *s = &h->shards[index];
    if (number == s->next_number)
        s->next_number = 0;
    if (number != s->number) {
        ESI_RETRY(es_send(h->parent, ES_TUPLE(es_am_closed, index, number)));
        return;
    }
    s->must_report = true;
    host_begin_close(h, index);
    host_update(h, index);
}

/* A request that is taken counts as progress. An entity takes only those that waited when it was asked to stop. */
static void host_watch_closing(struct host *h)
{
    bool is_killing = false;
    for (int32_t i = 0; i < h->service->shard_count; i++) {
        struct shard *s = &h->shards[i];
        struct esi_directory_shard *shard = &h->directory->shards[i];
        if (!s->deadline_ns)
            continue;
        shard_lock(shard);
        const uint64_t taken_count = shard->taken_count;
        shard_unlock(shard);
        if (taken_count != s->taken_count)
            host_note_progress(h);
        s->taken_count = taken_count;
        is_killing |= s->kill_cause != NOT_KILLED;
    }
    if (!is_killing)
        host_log_kills(h);
}

/* Messages are forwarded only here, so two nodes that take each other for the holder do not spin. */
static void host_tick(struct host *h)
{
    h->has_tick = false;
    host_watch_closing(h);
    for (int32_t i = 0; i < h->service->shard_count; i++) {
        struct shard *s = &h->shards[i];
        if (s->deadline_ns && !host_has_lease(h, i))
            host_kill_entities(h, i, KILLED_AT_LEASE_END);
        else if (s->deadline_ns && esi_clock_now_ns() >= h->service->stalled_ns)
            host_kill_entities(h, i, KILLED_WITHOUT_PROGRESS);
        else if (s->deadline_ns && esi_clock_now_ns() >= s->deadline_ns)
            esi_list_remove(&s->in_waiting);
        const es_atom holder = s->number ? (es_atom){0} : esi_route_holder(h->service, i);
        for (struct esi_entry *entry; holder.w && (entry = shard_first_pending(&h->directory->shards[i]));)
            host_forward(h, entry, holder);
        host_update(h, i);
    }
}

/* Returns whether the cause is a failure of the store. */
static bool reason_describe(es_term reason, char text[ESI_DETAIL_BYTES])
{
    es_bin cause;
    if (es_match(reason, ES_TUPLE(es_am_shutdown, ES_TUPLE(unknown, &cause)))) {
        snprintf(text, ESI_DETAIL_BYTES, "%.*s", (int)cause.size, (const char *)cause.data);
        return true;
    }
    const int length = snprintf(text, ESI_DETAIL_BYTES, "it has ended at its start: ");
    es_print(text + length, ESI_DETAIL_BYTES - (size_t)length, reason);
    return false;
}

/* A new process takes the requests that wait, unless the start itself has failed: that would repeat for ever. */
static void host_on_entity_exit(struct host *h, struct esi_entry *entry, es_term reason)
{
    const int32_t index = entry->shard;
    struct esi_directory_shard *shard = &h->directory->shards[index];
    char text[ESI_DETAIL_BYTES], key[KEY_TEXT_BYTES];
    esi_map_remove(&h->entities, &entry->by_pid);
    entry->by_pid.key.a = 0;
    h->loading_count -= entry->is_loading;
    entry->is_loading = false;
    h->shards[index].running--;
    h->service->active--;
    const enum kill_cause cause = h->shards[index].kill_cause;
    if (cause != NOT_KILLED)
        h->killed_counts[cause] += es_is(reason, es_am_killed);
    else if (h->shards[index].deadline_ns)
        host_note_progress(h);

    shard_lock(shard);
    const bool has_served = entry->has_served;
    entry->has_served = false;
    entry->pid = 0;
    esi_list_push_back(&shard->pending, &entry->in_pending);
    shard_unlock(shard);

    const bool is_planned = esi_entity_end_is_planned(reason) || !host_has_lease(h, index);
    const bool is_of_store = !is_planned && reason_describe(reason, text);
    if (!is_planned && !has_served) {
        host_fail_entry(h, entry, text);
    } else {
        if (is_of_store) {
            es_print(key, sizeof key, entry->key->term);
            host_log(h, key, text, 0);
        }
        entry->start_has_signalled = false;
        shard_lock(shard);
        if (esi_list_is_empty(&entry->requests))
            esi_entry_remove(shard, entry);
        shard_unlock(shard);
    }
    host_update(h, index);
}

/* ---- other nodes ---- */

static void set_add(struct esi_map *set, uint64_t member)
{
    const struct esi_key key = {member, 0};
    if (!esi_map_find(set, key))
        esi_map_insert(set, es_alloc(sizeof(struct esi_map_node)), key);
}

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
static bool host_is_leaving(const struct host *h)
{
    return h->leaving_creation && h->leaving_creation == esi_node_creation();
}

static void host_relay(struct host *h, es_term from, es_term request)
{
    const bool refuses = h->stop_deadline_ns || host_is_leaving(h);
    es_pid pid = ES_NO_PID;
    if (!refuses && h->relay_count < RELAYS_MAX)
        pid = es_spawn_link(entity_relay_main, ES_TUPLE((uint64_t)(uintptr_t)h->service, from, request));
    if (!es_pid_is_none(pid)) {
        set_add(&h->relays, pid.id);
        h->relay_count++;
    } else if (!refuses) {
        es_reply_to(from, ES_TUPLE(not_done, "the entity's node has too many calls under way"));
    } else if (es_is(es_tuple_get(request, 0), es_am_call)) {
        es_reply_to(from, ES_TUPLE(not_done, "this node stops: call another one"));
    } else {
        es_reply_to(from, moved);
    }
}

static void host_answer_leaver(struct host *h)
{
    if (es_is_none(h->leaver))
        return;
    ESI_RETRY(es_reply_to(h->leaver, ES_TUPLE(es_am_ok, es_am_ok)));
    es_drop(h->leaver);
    es_requests_free(h->notices);
    h->leaver = es_none();
    h->notices = NULL;
}

static void host_on_call(struct host *h, es_term from, es_term request)
{
    es_pid caller, pid;
    if (!es_match(from, ES_TUPLE(&caller, ES_ANY)))
        return;
    if (esi_route_is_relayed(request) || esi_listing_is_call(request)) {
        host_relay(h, from, request);
    } else if (es_is(request, format)) {
        es_reply_to(from, esi_writers_can_migrate(h->service) ? ESI_ENTITIES_FORMAT : 1);
    } else if (es_is(request, leave) && !caller.node) {
        host_answer_leaver(h);
        h->leaver = es_keep(from);
        h->leaving_creation = esi_node_creation();
    } else if (es_is(request, hello) && host_is_leaving(h)) {
        es_reply_to(from, moved);
    } else if (es_is(request, hello) && caller.node) {
        set_add(&h->callers, esi_atom_of_index(caller.node).w);
        es_reply_to(from, es_self());
    } else if (es_match(request, ES_TUPLE(es_am_stopped, &pid)) && pid.node) {
        esi_route_note_stopped(h->directory, pid);
        es_reply_to(from, es_am_ok);
    } else {
        es_reply_to(from, ES_TUPLE(not_done, "the request must be {call, Key, Request, Timeout}"));
    }
}

static void host_on_message(struct host *h, es_term key, es_term message)
{
    char text[KEY_TEXT_BYTES];
    const es_err error = esi_route_accept(h->service, key, message);
    if (error == ES_OK)
        return;
    es_print(text, sizeof text, key);
    host_log(h, text, error == ES_EBUSY ? "its backlog is full" : es_strerror(error), 1);
}

/* Each answer is ahead of this request on its connection. So the callers that still wait may repeat their calls,
 * however they learn of the end. */
static es_requests *host_notify_callers(struct host *h)
{
    es_requests *requests = es_requests_new();
    MAP_EACH(node, &h->callers)
    {
        const es_name peer = ES_AT(h->service->host, (es_atom){node->key.a});
        const es_term notice = es_lend(ES_TUPLE(es_am_stopped, es_self()));
        es_requests_add(requests, esi_remote_request_exempt(peer, notice), 0);
    }
    return requests;
}

/* As host_announce_stop(), but the host goes on with its other work. `message` is the one just handled. */
static void host_continue_leave(struct host *h, es_term message)
{
    es_response response;
    if (!host_is_leaving(h) || h->has_lost_relay) {
        host_answer_leaver(h);
        return;
    }
    if (h->notices && es_requests_check(h->notices, message, true, &response) != ES_ENOTFOUND)
        es_drop(response.answer);
    if (!h->notices && h->relay_count == 0)
        h->notices = host_notify_callers(h);
    if (h->notices && es_requests_size(h->notices) == 0)
        host_answer_leaver(h);
}

static void host_announce_stop(struct host *h)
{
    const uint64_t deadline_ns = esi_deadline_in_ms(STOP_STEP_MS);
    es_requests *requests = host_notify_callers(h);
    while (es_requests_size(requests) > 0 && esi_clock_now_ns() < deadline_ns) {
        es_term from, message;
        es_response response;
        es_receive {
            es_case_call(from, hello) {
            }
            es_case_call(from, &message)
                host_on_call(h, from, message);
            es_case(&message)
                es_requests_check(requests, message, true, &response);
            es_after(esi_ms_until(deadline_ns)) {
            }
        }
    }
}

/* ---- the process ---- */

static void host_on_exit(struct host *h, es_pid pid, es_term reason)
{
    if (es_pid_equal(pid, h->parent))
        es_exit(es_am_shutdown);
    struct esi_entry *entry = host_find_entity(h, pid);
    struct esi_map_node *relay = pid.node ? NULL : esi_map_take(&h->relays, (struct esi_key){pid.id, 0});
    if (entry)
        host_on_entity_exit(h, entry, reason);
    if (relay) {
        es_free(relay);
        h->relay_count--;
        h->has_lost_relay |= !es_is(reason, es_am_normal);
    }
}

static void host_handle(struct host *h, es_term message)
{
    const uint32_t shard_count = (uint32_t)h->service->shard_count;
    int32_t index;
    int64_t number;
    es_pid pid;
    es_term a, b;
    if (es_match(message, &index) && (uint32_t)index < shard_count) {
        host_update(h, index);
    } else if (es_match(message, ES_TUPLE(es_am_gen_call, &a, &b))) {
        host_on_call(h, a, b);
    } else if (es_match(message, ES_TUPLE(es_am_send, &a, &b))) {
        host_on_message(h, a, b);
    } else if (es_match(message, ES_TUPLE(es_am_loaded, &pid))) {
        host_on_loaded(h, pid);
    } else if (es_match(message, ES_TUPLE(es_am_EXIT, &pid, &a))) {
        host_on_exit(h, pid, a);
    } else if (es_match(message, ES_TUPLE(es_am_open, &index, &number)) && (uint32_t)index < shard_count) {
        host_open(h, index, number);
    } else if (es_match(message, ES_TUPLE(es_am_close, &index, &number)) && (uint32_t)index < shard_count) {
        host_close(h, index, number);
    } else if (es_match(message, ES_TUPLE(reload, &index)) && (uint32_t)index < shard_count) {
        host_reload(h, index);
    } else if (es_is(message, es_am_tick)) {
        host_tick(h);
    } else if (es_match(message, ES_TUPLE(es_am_stop, h->parent))) {
        h->stop_deadline_ns = esi_deadline_in_ms(STOP_STEP_MS);
        h->directory->is_stopping = true;
        es_send_after(STOP_STEP_MS, es_self(), es_am_tick);
    }
    if (!es_is_none(h->leaver))
        host_continue_leave(h, message);
    host_start_pending(h);
    host_check(h);
}

/* The destructor. The callers that wait try again. */
static void host_clear(void *host)
{
    struct host *h = host;
    int64_t dropped = 0;
    MAP_EACH(node, &h->entities)
    {
        es_send_exit((es_pid){.id = node->key.a}, es_am_kill);
    }
    for (int32_t i = 0; i < h->service->shard_count; i++) {
        struct esi_directory_shard *shard = &h->directory->shards[i];
        host_admit_calls(h, i, 0);
        shard_lock(shard);
        shard->host = 0;
        while (shard->entries.root)
            dropped +=
                esi_entry_remove(shard, ESI_CONTAINER_OF(shard->entries.root, struct esi_entry, by_key));
        shard_unlock(shard);
    }
    h->killed_counts[KILLED_WITH_HOST] = h->service->active;
    host_log_kills(h);
    h->service->active = 0;
    if (dropped > 0)
        es_log(ES_LOG_WARNING, "%s stops, and drops %lld messages that no entity has taken",
               es_atom_text(h->service->name), (long long)dropped);
}

static struct host *host_new(struct esi_entities *service)
{
    struct host *h = es_alloc(sizeof *h + (size_t)service->shard_count * sizeof *h->shards);
    h->service = service;
    h->leaver = es_none();
    h->parent.id = esi_enter()->parent;
    h->directory = esi_directory_open(service);
    esi_leave();
    if (!h->directory)
        es_exit(es_am_system_limit);
    es_must(es_own(h, host_clear));
    h->directory->is_stopping = false;
    esi_list_init(&h->waiting);
    for (int32_t i = 0; i < service->shard_count; i++) {
        struct esi_directory_shard *shard = &h->directory->shards[i];
        esi_list_init(&h->shards[i].in_waiting);
        const struct esi_process *self = shard_lock(shard);
        shard->host = self->id;
        shard_unlock(shard);
    }
    return h;
}

static void entity_host_main(es_term start)
{
    uint64_t address = 0;
    const bool is_valid = es_match(start, &address);
    esi_assert(is_valid);
    es_trap_exit(true);
    struct host *h = host_new((struct esi_entities *)(uintptr_t)address);
    es_init_ack(es_self());
    while (!h->stop_deadline_ns || (h->relay_count > 0 && esi_clock_now_ns() < h->stop_deadline_ns)) {
        es_term message;
        es_receive
            es_case(&message)
                host_handle(h, message);
    }
    host_tick(h);
    if (h->relay_count == 0 && !h->has_lost_relay)
        host_announce_stop(h);
    es_exit(es_am_shutdown);
}

static void host_await_end(es_pid host, int64_t patience_ms)
{
    const es_ref monitor = es_monitor(host);
    for (;; patience_ms = ES_INFINITY) {
        es_receive {
            es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
                return;
            es_after(patience_ms)
                ESI_RETRY(es_send_exit(host, es_am_kill));
        }
    }
}

es_err esi_host_start(struct esi_entities *service, es_pid *out)
{
    es_term answer = es_none();
    const bool did_mark = esi_start_marks(true);
    const es_err error = es_start_function(ES_WITH(.link = true, .name = es_atom_text(service->host)),
                                           entity_host_main, (uint64_t)(uintptr_t)service, &answer);
    esi_start_marks(did_mark);
    if (error == ES_OK)
        es_get_pid(answer, out);
    es_drop(answer);
    return error;
}

void esi_host_stop(es_pid host)
{
    ESI_RETRY(es_send(host, ES_TUPLE(es_am_stop, es_self())));
    ESI_RETRY(es_unlink(host));
    host_await_end(host, 3 * (int64_t)STOP_STEP_MS);
}
