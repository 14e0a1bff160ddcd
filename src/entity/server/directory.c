/* directory.c - finds the entry of a key, and queues its requests. directory.h has the invariants. */
#include "entity/server/directory.h"

#include "base/alloc.h"
#include "base/uninterrupted.h"
#include "proc/call/call.h"
#include "proc/call/deferred.h"
#include "proc/node/hooks.h"

ES_ATOM(wake, "$entity_request");
ES_ATOM(internal_label, "$entity_internal");

enum { ENTRY_BACKLOG_BYTES = 16 << 20, SHARD_BACKLOG_BYTES = 64 << 20 };

static pthread_mutex_t directories_lock = PTHREAD_MUTEX_INITIALIZER;
static struct esi_directory *directories;

es_term esi_entity_wake(void)
{
    return es_from_atom(wake);
}

es_term esi_entity_internal_label(void)
{
    return es_from_atom(internal_label);
}

static struct esi_directory *directory_new(int32_t shard_count)
{
    struct esi_directory *d = esi_alloc_zeroed(1, sizeof *d + (size_t)shard_count * sizeof *d->shards);
    if (!d)
        return NULL;
    d->shard_count = shard_count;
    pthread_mutex_init(&d->peers_lock, NULL);
    pthread_mutex_init(&d->hosting.lock, NULL);
    esi_idle_queue_init(&d->idle);
    for (int32_t i = 0; i < shard_count; i++) {
        pthread_mutex_init(&d->shards[i].lock, NULL);
        esi_list_init(&d->shards[i].pending);
    }
    d->next = directories;
    directories = d;
    return d;
}

struct esi_directory *esi_directory_open(struct esi_entities *service)
{
    pthread_mutex_lock(&directories_lock);
    if (!service->directory)
        service->directory = directory_new(service->shard_count);
    pthread_mutex_unlock(&directories_lock);
    return service->directory;
}

/* Each shard host has removed its entries. */
static void directories_free(void)
{
    while (directories) {
        struct esi_directory *d = directories;
        directories = d->next;
        for (int32_t i = 0; i < d->shard_count; i++)
            pthread_mutex_destroy(&d->shards[i].lock);
        pthread_mutex_destroy(&d->peers_lock);
        pthread_mutex_destroy(&d->hosting.lock);
        esi_idle_queue_fini(&d->idle);
        esi_free(d);
    }
}

__attribute__((constructor(150))) static void directories_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = directories_free};
    esi_node_hooks_add(&hooks);
}

/* ---- with the lock held ---- */

static struct esi_entry *entry_find(const struct esi_directory_shard *shard,
                                    const struct esi_entity_address *to)
{
    struct esi_map_node *node = esi_map_next_after(&shard->entries, (struct esi_key){to->hash, 0});
    for (; node && node->key.a == to->hash; node = esi_map_next_after(&shard->entries, node->key)) {
        struct esi_entry *entry = ESI_CONTAINER_OF(node, struct esi_entry, by_key);
        if (es_equal(entry->key->term, to->key))
            return entry;
    }
    return NULL;
}

static struct esi_entry *entry_add(struct esi_directory_shard *shard, const struct esi_entity_address *to)
{
    struct esi_entry *entry = esi_block_alloc_zeroed(sizeof *entry);
    if (!entry)
        return NULL;
    if (esi_message_copy(to->key, &entry->key) != ES_OK) {
        esi_block_free(entry, sizeof *entry);
        return NULL;
    }
    entry->shard = to->shard;
    entry->references = 1;
    esi_list_init(&entry->requests);
    esi_list_push_back(&shard->pending, &entry->in_pending);
    esi_map_insert(&shard->entries, &entry->by_key, (struct esi_key){to->hash, ++shard->serial});
    entry->calls_left_until = shard->serial; /* those of an earlier entry of this key */
    return entry;
}

static void entry_unref(struct esi_entry *entry)
{
    esi_assert(entry->references > 0);
    if (--entry->references == 0) {
        esi_message_free(entry->key);
        esi_block_free(entry, sizeof *entry);
    }
}

static struct esi_message *request_at(struct esi_list *node)
{
    return node ? ESI_CONTAINER_OF(node, struct esi_message, in_list) : NULL;
}

/* A receive in a callback may have taken a spare wake-up message too, on which the next request would rely. */
static void entry_update_hint(struct esi_entry *entry)
{
    const bool expects_wake = !esi_list_is_empty(&entry->requests) || entry->spare_wakes > 0;
    atomic_store_explicit(&entry->expects_wake, expects_wake, memory_order_relaxed);
}

static void request_unlink(struct esi_directory_shard *shard, struct esi_entry *entry,
                           struct esi_message *block)
{
    esi_list_remove(&block->in_list);
    entry_update_hint(entry);
    entry->backlog_bytes -= block->size_bytes;
    shard->backlog_bytes -= block->size_bytes;
}

/* While a block is queued, its `to` is its serial number. */
static void request_unlink_first(struct esi_directory_shard *shard, struct esi_entry *entry,
                                 struct esi_message *block)
{
    if (block->to > entry->calls_left_until)
        entry->calls_left_until = block->to;
    block->to = 0;
    request_unlink(shard, entry, block);
}

struct esi_message *esi_entry_pop(struct esi_directory_shard *shard, struct esi_entry *entry)
{
    struct esi_message *block = request_at(esi_list_first(&entry->requests));
    if (block)
        request_unlink_first(shard, entry, block);
    return block;
}

void esi_entry_refuse_calls(struct esi_directory_shard *shard, struct esi_entry *entry,
                            struct esi_process *self, es_atom outcome, const char *text)
{
    entry->calls_left_until = shard->serial;
    ESI_LIST_EACH_SAFE(it, &entry->requests)
    {
        struct esi_message *block = request_at(it);
        const struct esi_entity_request call = *esi_request_of(block);
        if (!call.reference)
            continue;
        request_unlink(shard, entry, block);
        const es_term reason = es_lend(ES_TUPLE(outcome, text, call.reference));
        if (esi_call_answer(self, call.caller, call.reference, reason, true) == ES_OK)
            esi_message_free(block);
        else /* the caller must not wait for its timeout, which is ten minutes for an alarm */
            esi_call_refuse_without_memory(self, block);
    }
}

int64_t esi_entry_remove(struct esi_directory_shard *shard, struct esi_entry *entry)
{
    int64_t dropped = 0;
    for (struct esi_message *block; (block = esi_entry_pop(shard, entry)); dropped++) {
        esi_assert(!esi_request_of(block)->reference);
        esi_message_free(block);
    }
    esi_list_remove(&entry->in_pending);
    esi_map_remove(&shard->entries, &entry->by_key);
    entry_unref(entry);
    return dropped;
}

static es_err shard_admit(const struct esi_directory_shard *shard, const struct esi_entry *entry,
                          uint64_t caller, bool may_leave)
{
    if (!shard->host)
        return ES_ECLOSED;
    if (caller && entry && entry->pid == caller)
        return ES_EDEADLK;
    if (!shard->number && !entry && may_leave)
        return ES_ENOTFOUND;
    if (!shard->number && caller)
        return ES_EBUSY;
    if (shard->backlog_bytes >= SHARD_BACKLOG_BYTES || (entry && entry->backlog_bytes >= ENTRY_BACKLOG_BYTES))
        return ES_ELIMIT;
    return ES_OK;
}

/* `*note` becomes the message for the server, if it needs one; also after an error. */
static es_err shard_enqueue(struct esi_directory_shard *shard, struct esi_entry *entry,
                            const struct esi_entity_address *to, struct esi_message *block,
                            struct esi_entity_receipt *receipt, struct esi_message **note)
{
    es_err error = ES_OK;
    receipt->server = entry && entry->pid ? entry->pid : shard->host;
    if (!entry && esi_list_is_empty(&shard->pending))
        error = esi_message_copy(es_from_atom(es_am_start), note);
    else if (entry && entry->spare_wakes > 0)
        entry->spare_wakes--;
    else if (entry && entry->pid)
        error = esi_message_copy(es_from_atom(wake), note);
    if (error != ES_OK)
        return error;
    if (!entry)
        entry = entry_add(shard, to);
    if (!entry)
        return ES_ENOMEM;
    block->to = ++shard->serial;
    receipt->serial = block->to;
    receipt->block = block;
    receipt->store_total_ns = esi_store_wait_total_ns(&entry->store_wait);
    esi_list_push_back(&entry->requests, &block->in_list);
    entry_update_hint(entry);
    entry->backlog_bytes += block->size_bytes;
    shard->backlog_bytes += block->size_bytes;
    return ES_OK;
}

/* ---- callers ---- */

es_err esi_directory_submit(const struct esi_entity_address *to, struct esi_entity_request request,
                            es_term message, bool may_leave, struct esi_entity_receipt *out)
{
    struct esi_directory_shard *shard = &to->directory->shards[to->shard];
    struct esi_message *block, *note = NULL;
    es_err error = esi_message_copy_behind(sizeof request, message, &block);
    if (error != ES_OK)
        return error;
    *esi_request_of(block) = request;

    pthread_mutex_lock(&shard->lock);
    struct esi_entry *entry = entry_find(shard, to);
    error = shard_admit(shard, entry, request.caller, may_leave);
    if (error == ES_OK)
        error = shard_enqueue(shard, entry, to, block, out, &note);
    pthread_mutex_unlock(&shard->lock);

    if (note && !esi_signal_push(out->server, note))
        esi_message_free(note); /* the shard host finds the request when it learns of that end */
    if (error != ES_OK)
        esi_message_free(block);
    return error;
}

bool esi_directory_withdraw(const struct esi_entity_address *to, const struct esi_entity_receipt *call)
{
    struct esi_directory_shard *shard = &to->directory->shards[to->shard];
    pthread_mutex_lock(&shard->lock);
    struct esi_entry *entry = entry_find(shard, to);
    struct esi_message *block = entry && call->serial > entry->calls_left_until ? call->block : NULL;
    if (block) {
        entry->spare_wakes++;
        request_unlink(shard, entry, block);
    }
    pthread_mutex_unlock(&shard->lock);
    if (!block)
        return false;
    esi_message_free(block);
    return true;
}

uint64_t esi_directory_whereis(const struct esi_entity_address *to)
{
    struct esi_directory_shard *shard = &to->directory->shards[to->shard];
    pthread_mutex_lock(&shard->lock);
    const struct esi_entry *entry = entry_find(shard, to);
    const uint64_t pid = entry ? entry->pid : 0;
    pthread_mutex_unlock(&shard->lock);
    return pid;
}

uint64_t esi_directory_try_whereis(const struct esi_entity_address *to)
{
    struct esi_directory_shard *shard = &to->directory->shards[to->shard];
    if (pthread_mutex_trylock(&shard->lock) != 0)
        return 0;
    const struct esi_entry *entry = entry_find(shard, to);
    const uint64_t pid = entry ? entry->pid : 0;
    pthread_mutex_unlock(&shard->lock);
    return pid;
}

struct esi_timeout esi_directory_describe_timeout(const struct esi_entity_address *to, int64_t since_ns,
                                                  int64_t store_total_ns)
{
    struct esi_directory_shard *shard = &to->directory->shards[to->shard];
    struct esi_timeout timeout = {0};
    pthread_mutex_lock(&shard->lock);
    const struct esi_entry *entry = entry_find(shard, to);
    if (entry) {
        timeout.server = entry->pid;
        timeout.is_excused = !esi_store_wait_is_minor(&entry->store_wait, since_ns, store_total_ns);
    }
    pthread_mutex_unlock(&shard->lock);
    return timeout;
}

es_pid esi_directory_shard_host(struct esi_directory *directory, int32_t shard)
{
    const uint32_t before = esi_uninterrupted_lock(&directory->shards[shard].lock);
    const es_pid pid = {.id = directory->shards[shard].host};
    esi_uninterrupted_unlock(&directory->shards[shard].lock, before);
    return pid;
}

/* ---- entities ---- */

/* With the lock held. An entity takes only the requests that waited when it was asked to stop. */
static void shard_note_progress(const struct esi_directory_shard *shard)
{
    if (shard->has_progress && !*shard->has_progress)
        *shard->has_progress = true;
}

struct esi_entry *esi_entry_attach(struct esi_directory_shard *shard, struct esi_key id, uint64_t pid,
                                   int64_t *wakes)
{
    pthread_mutex_lock(&shard->lock);
    struct esi_map_node *node = esi_map_find(&shard->entries, id);
    struct esi_entry *entry = node ? ESI_CONTAINER_OF(node, struct esi_entry, by_key) : NULL;
    *wakes = 0;
    if (entry) {
        esi_assert(!entry->pid); /* I1 */
        entry->pid = pid;
        esi_store_wait_start_process(&entry->store_wait);
        entry->references++;
        entry->spare_wakes = 0;
        ESI_LIST_EACH(it, &entry->requests)
        {
            ++*wakes;
        }
    }
    pthread_mutex_unlock(&shard->lock);
    return entry;
}

void esi_entry_unref(struct esi_directory_shard *shard, struct esi_entry *entry)
{
    pthread_mutex_lock(&shard->lock);
    shard_note_progress(shard);
    entry_unref(entry);
    pthread_mutex_unlock(&shard->lock);
}

struct esi_message *esi_entry_take(struct esi_directory_shard *shard, struct esi_entry *entry,
                                   struct esi_process *self, const struct esi_request_filter *filter,
                                   uint64_t last_serial)
{
    pthread_mutex_lock(&shard->lock);
    struct esi_message *block = request_at(esi_list_first(&entry->requests));
    const bool is_rejected = block && filter && !filter->accepts(block->term, filter->context);
    if (is_rejected || (block && block->to > last_serial)) {
        pthread_mutex_unlock(&shard->lock);
        return NULL;
    }
    const struct esi_entity_request *request = block ? esi_request_of(block) : NULL;
    const es_err error =
        request && request->reference ? esi_call_serve(self, request->caller, request->reference) : ES_OK;
    if (!block) {
        entry->spare_wakes = 0;
        entry_update_hint(entry);
    } else if (error == ES_OK) {
        request_unlink_first(shard, entry, block);
        entry->has_served = true;
        shard_note_progress(shard);
    }
    pthread_mutex_unlock(&shard->lock);
    if (error != ES_OK)
        esi_end_with(self, es_from_atom(es_am_system_limit));
    return block;
}

struct esi_serials esi_entry_serials(struct esi_directory_shard *shard, struct esi_entry *entry)
{
    struct esi_serials serials = {0};
    pthread_mutex_lock(&shard->lock);
    if (!esi_list_is_empty(&entry->requests)) {
        serials.oldest = request_at(entry->requests.next)->to;
        serials.newest = request_at(entry->requests.prev)->to;
    }
    pthread_mutex_unlock(&shard->lock);
    return serials;
}

void esi_entry_note_served(struct esi_directory_shard *shard, struct esi_entry *entry)
{
    pthread_mutex_lock(&shard->lock);
    entry->has_served = true;
    pthread_mutex_unlock(&shard->lock);
}
