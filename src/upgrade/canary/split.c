/* split.c - chooses the version for each client of a listener, and tracks the work of each.
 *
 * One lock guards all of the state; only the locks of memory are taken under it. A connection may be killed at any
 * point, so the record of its work is not in its own memory. */
#include "upgrade/canary/split.h"

#include <engset/metrics.h>
#include <stdio.h>
#include <string.h>
#include "base/alloc.h"
#include "base/fnv.h"
#include "base/map.h"
#include "base/random.h"
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "platform/random.h"
#include "proc/mailbox/block.h"
#include "proc/node/hooks.h"
#include "proc/process/exited.h"
#include "proc/process/memory.h"
#include "proc/schedule/active_time.h"
#include "proc/schedule/schedule.h"
#include "term/copy.h"
#include "upgrade/canary/series.h"
#include "upgrade/command/request.h"

enum { SWEEP_MAX = 1024 };

struct split_work {
    struct esi_map_node by_pid;
    struct esi_list in_order;
    struct esi_split_client client;
    enum esi_split_event kind;
    int64_t begun_ns;
};

#define WORK_OF(node) ESI_CONTAINER_OF((node), struct split_work, in_order)

struct split {
    const es_listener_spec *next;
    es_term args;
    char sticky[ESI_STICKY_BYTES];
    bool is_cookie;
    uint64_t salt; /* is the same on all nodes */
    struct esi_random random;
    int share, left, left_new; /* the last two: of the current 100 clients */
    struct esi_map work;
    struct esi_list order; /* the oldest work comes first */
    struct esi_tally kinds[ESI_SPLIT_KINDS];
    struct esi_canary_series series[ESI_SIDES];
};

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct split *split; /* NULL: none is open */
static uint32_t serial;

/* ---- the choice ---- */

/* Of each 100 clients the new version gets exactly its share. The order is random, since clients have patterns. */
static bool split_draw(void)
{
    if (split->left == 0) {
        split->left = ESI_SPLIT_ALL;
        split->left_new = split->share;
    }
    const bool is_new = (int)esi_random_below(&split->random, (uint64_t)split->left) < split->left_new;
    split->left--;
    split->left_new -= is_new;
    return is_new;
}

static struct esi_split_client split_assign(es_bin key)
{
    struct esi_split_client client = {.serial = serial, .share = (uint8_t)split->share};
    if (key.size > 0) {
        const uint64_t hash = esi_random_splitmix(&(uint64_t){esi_fnv_add(split->salt, key.data, key.size)});
        client.id = (uint32_t)(hash >> 32);
        client.is_sticky = true;
        client.is_new = hash % ESI_SPLIT_ALL < client.share;
    } else {
        client.id = (uint32_t)esi_random_next(&split->random);
        client.is_new = split_draw();
    }
    return client;
}

static const es_listener_spec *split_choose(es_bin head, esi_split_key_finder *find_key,
                                            struct esi_split_client *out)
{
    *out = (struct esi_split_client){0};
    const uint32_t before = esi_uninterrupted_lock(&lock);
    const bool is_sticky = split && find_key && *split->sticky;
    const es_listener_spec *next = split ? split->next : NULL;
    if (split)
        *out = split_assign(is_sticky ? find_key(head, split->sticky, split->is_cookie) : (es_bin){0});
    esi_uninterrupted_unlock(&lock, before);
    out->is_request = find_key != NULL;
    return out->is_new ? next : NULL;
}

static es_term split_new_args(void)
{
    struct esi_message *copy = NULL;
    struct esi_process *self = esi_enter();
    pthread_mutex_lock(&lock);
    es_term args = split ? split->args : es_none();
    if (!es_is_none(args) && !esi_term_is_word(args))
        args = esi_message_copy(args, &copy) == ES_OK ? copy->term : es_none();
    pthread_mutex_unlock(&lock);
    if (copy)
        esi_memory_hang(self, copy);
    esi_leave();
    return args;
}

/* ---- the outcomes; under the lock ---- */

/* `time_ns` -1: it is not known. */
static void split_count(const struct split_work *work, enum esi_split_event outcome, int64_t time_ns)
{
    const enum esi_side side = work->client.is_new ? ESI_NEW : ESI_OLD;
    esi_tally_add(&split->kinds[work->kind], &work->client, outcome, time_ns);
    es_counter_add(split->series[side].calls[outcome - ESI_SPLIT_OK], 1);
    if (time_ns >= 0)
        es_histogram_observe(split->series[side].seconds, (double)time_ns / ESI_NS_PER_S);
}

static void work_end(struct split_work *work, enum esi_split_event outcome, int64_t time_ns)
{
    if (outcome != ESI_SPLIT_CANCEL)
        split_count(work, outcome, time_ns);
    esi_map_remove(&split->work, &work->by_pid);
    esi_list_remove(&work->in_order);
    esi_free(work);
}

/* Without memory the work is not measured. */
static void work_begin(es_pid connection, const struct esi_split_client *client, enum esi_split_event kind)
{
    struct split_work *work = esi_alloc(sizeof *work);
    if (!work)
        return;
    *work = (struct split_work){.client = *client, .kind = kind, .begun_ns = esi_active_now_ns()};
    esi_map_insert(&split->work, &work->by_pid, (struct esi_key){connection.id, 0});
    esi_list_push_back(&split->order, &work->in_order);
}

static void split_take_report(es_pid connection, const struct esi_split_client *client,
                              enum esi_split_event event)
{
    struct esi_map_node *node = esi_map_find(&split->work, (struct esi_key){connection.id, 0});
    const bool begins = event < ESI_SPLIT_OK;
    if (node) {
        struct split_work *work = ESI_CONTAINER_OF(node, struct split_work, by_pid);
        if (event == ESI_SPLIT_SHED)
            work_end(work, ESI_SPLIT_TIMEOUT, ESI_TRIAL_TIMEOUT_MS * (int64_t)ESI_NS_PER_MS);
        else
            work_end(work, begins ? ESI_SPLIT_CANCEL : event, esi_active_now_ns() - work->begun_ns);
    }
    if (client->serial != serial)
        return;
    const enum esi_split_event kind = client->is_request ? ESI_SPLIT_REQUEST : ESI_SPLIT_MESSAGE;
    if (begins)
        work_begin(connection, client, event);
    else if (!node && event == ESI_SPLIT_CRASH)
        split_count(&(struct split_work){.client = *client, .kind = kind}, event, -1);
}

static void split_report(struct esi_split_client *client, enum esi_split_event event)
{
    const es_pid connection = es_self();
    const uint32_t before = esi_uninterrupted_lock(&lock);
    if (split)
        split_take_report(connection, client, event);
    esi_uninterrupted_unlock(&lock, before);
}

static void split_sweep(void)
{
    const int64_t overdue_ns = esi_active_now_ns() - ESI_TRIAL_TIMEOUT_MS * (int64_t)ESI_NS_PER_MS;
    int left = SWEEP_MAX;
    ESI_LIST_EACH_SAFE(node, &split->order)
    {
        struct split_work *work = WORK_OF(node);
        if (esi_process_has_exited(work->by_pid.key.a))
            work_end(work, ESI_SPLIT_CRASH, -1);
        else if (work->begun_ns <= overdue_ns)
            work_end(work, ESI_SPLIT_TIMEOUT, -1);
        left--;
        if (left == 0)
            return;
    }
}

/* ---- for the handler ---- */

void esi_split_read(struct esi_tally_figures out[static ESI_SPLIT_KINDS])
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    split_sweep();
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        out[kind] = esi_tally_read(&split->kinds[kind]);
    esi_uninterrupted_unlock(&lock, before);
}

bool esi_split_has_work_from(int64_t time_ns)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    struct esi_list *node = split->order.next;
    while (node != &split->order && !WORK_OF(node)->client.is_new)
        node = node->next;
    const bool has_work = node != &split->order && WORK_OF(node)->begun_ns < time_ns;
    esi_uninterrupted_unlock(&lock, before);
    return has_work;
}

void esi_split_begin_step(int share)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    split->share = share;
    split->left = 0;
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        esi_tally_begin_step(&split->kinds[kind]);
    esi_uninterrupted_unlock(&lock, before);
}

static void split_init(struct split *s, const struct esi_split_options *options)
{
    s->next = options->specs[ESI_NEW];
    s->args = es_none();
    s->is_cookie = options->sticky_cookie != NULL;
    snprintf(s->sticky, sizeof s->sticky, "%s", options->sticky_cookie ?: options->sticky_header ?: "");
    s->salt = esi_fnv(options->versions[ESI_NEW], strlen(options->versions[ESI_NEW]));
    esi_random_seed(&s->random, esi_random_u64());
    for (int kind = 0; kind < ESI_SPLIT_KINDS; kind++)
        esi_tally_init(&s->kinds[kind]);
    for (enum esi_side side = 0; side < ESI_SIDES; side++)
        s->series[side] = esi_canary_series_get(options->versions[side]);
}

/* Takes ownership of the model's `args`. */
static es_err split_publish(const struct split *model)
{
    const uint32_t before = esi_uninterrupted_lock(&lock);
    esi_assert(!split);
    split = esi_alloc(sizeof *split);
    const es_err error = split ? ES_OK : ES_ENOMEM;
    if (split) {
        *split = *model;
        esi_list_init(&split->order);
        serial = serial % ((1 << ESI_SPLIT_SERIAL_BITS) - 1) + 1;
    } else {
        esi_drop_outside(model->args);
    }
    esi_uninterrupted_unlock(&lock, before);
    return error;
}

es_err esi_split_open(const struct esi_split_options *options)
{
    es_term args = es_none();
    struct split *model = esi_alloc_try(sizeof *model);
    es_err error = model ? ES_OK : ES_ENOMEM;
    if (error == ES_OK && options->args)
        error = es_parse_term(options->args, &args);
    if (error == ES_OK)
        split_init(model, options);
    if (error == ES_OK && options->args)
        error = esi_keep_outside(args, &model->args);
    if (error == ES_OK)
        error = split_publish(model);
    es_drop(args);
    es_free(model);
    if (error != ES_OK)
        return es_fail(error, "there is no memory");
    if (options->is_http)
        esi_split_hooks.by_request = options->specs[ESI_OLD];
    else
        esi_split_hooks.by_connection = options->specs[ESI_OLD];
    return ES_OK;
}

bool esi_split_is_open(void)
{
    return esi_split_hooks.by_connection || esi_split_hooks.by_request;
}

void esi_split_close(void)
{
    esi_split_hooks.by_connection = NULL;
    esi_split_hooks.by_request = NULL;
    const uint32_t before = esi_uninterrupted_lock(&lock);
    while (split && !esi_list_is_empty(&split->order))
        work_end(WORK_OF(split->order.next), ESI_SPLIT_CANCEL, -1);
    if (split)
        esi_drop_outside(split->args);
    esi_free(split);
    split = NULL;
    esi_uninterrupted_unlock(&lock, before);
}

__attribute__((constructor(150))) static void split_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = esi_split_close};
    esi_node_hooks_add(&hooks);
    esi_split_hooks.choose = split_choose;
    esi_split_hooks.new_args = split_new_args;
    esi_split_hooks.report = split_report;
}
