/* application.c - in place of src/application.c: kv as a service that runs on one node of several.
 *
 * The node that runs it sends a snapshot of all keys to each node from time to time. A successor starts from
 * the state that is handed over, or else from the newest snapshot. A snapshot is [{Key, Value, RemainingMs}],
 * since the clocks of nodes differ, and has {Key, Value} for each item of a list. Its version is {FencingNumber, Time}. */
#include "kv.h"

ES_ATOMS(backup, nodes, save, version, fetch, infinity);

enum { ASK_MS = 1000, FETCH_MS = 30000 };

static es_term snapshot_take(void)
{
    es_term key, value;
    int64_t deadline, now = store_now_ms();
    es_builder *list = es_builder_new();
    es_build_list(list);
    es_table_each(keys, &key, ES_TUPLE(&value, &deadline))
        es_build(list, ES_TUPLE(key, value, deadline ? ES_T(deadline - now) : ES_T(infinity)));
    es_table_each(lists, ES_TUPLE(&key, ES_ANY), &value)
        es_build(list, ES_TUPLE(key, value));
    es_build_end(list);
    return es_builder_finish(list);
}

static void snapshot_load(es_term snapshot, int64_t age_ms)
{
    es_term key, value, remaining;
    while (es_match(snapshot, ES_CONS(ES_TUPLE(&key, &value, &remaining), &snapshot))) {
        int64_t ms = 0;
        bool expires = es_match(remaining, &ms);
        if (expires && ms <= age_ms)
            continue;
        es_must(es_table_insert(keys, key, ES_TUPLE(value, expires ? store_now_ms() + ms - age_ms : 0)));
    }
    es_table_clear(lists); /* an earlier load may have crashed */
    for (es_bin list, item; es_match(snapshot, ES_CONS(ES_TUPLE(&list, &item), &snapshot));)
        list_push(list, item);
}

/* ---- on each node: keeps the newest snapshot ---- */

typedef struct {
    es_term saved; /* {save, Version, Snapshot} */
    int64_t saved_ms;
} backup_state;

static es_answer backup_init(backup_state *self, es_term args)
{
    (void)args;
    self->saved = es_keep(ES_TUPLE(save, ES_TUPLE(0, 0), ES_NIL));
    return es_ok();
}

/* A holder that was paused has a lower fencing number than its successor, so its snapshot is refused. */
static es_answer backup_info(backup_state *self, es_term message)
{
    es_term offered;
    if (!es_match(message, ES_TUPLE(save, &offered, ES_ANY)))
        return es_unknown(message);
    if (es_compare(offered, es_tuple_get(self->saved, 1)) > 0) {
        es_drop(self->saved);
        *self = (backup_state){es_keep(message), store_now_ms()};
    }
    return es_ok();
}

static es_answer backup_call(backup_state *self, es_term request, es_from from)
{
    (void)from;
    if (es_is(request, version))
        return es_reply(es_tuple_get(self->saved, 1));
    if (es_is(request, fetch))
        return es_reply(ES_TUPLE(es_tuple_get(self->saved, 2), store_now_ms() - self->saved_ms));
    return es_unknown(request);
}
ES_SERVER(backup_server, backup_state, .init = backup_init, .info = backup_info, .call = backup_call);

/* ---- in the service: loads the keys before the listener starts, and saves them ---- */

typedef struct {
    es_term nodes;
    int64_t number, interval_ms;
    es_ref timer;
} replicator;

/* A node whose connection stays busy for `wait_ms` misses this snapshot. */
static void replicator_send(replicator *self, int64_t wait_ms)
{
    es_atom node;
    es_term snapshot = snapshot_take();
    es_literal message = ES_TUPLE(save, ES_TUPLE(self->number, es_now_ns()), snapshot);
    for (es_term rest = self->nodes; es_match(rest, ES_CONS(&node, &rest));)
        es_send_wait(ES_AT(backup, node), message, wait_ms);
    es_drop(snapshot);
}

static es_answer replicator_save(replicator *self)
{
    replicator_send(self, 0);
    self->timer = es_start_timer(self->interval_ms, es_self(), save);
    return es_ok();
}

static es_answer replicator_info(replicator *self, es_term message)
{
    if (!es_match(message, ES_TUPLE(es_am_timeout, self->timer, save)))
        return es_unknown(message);
    return replicator_save(self);
}

static void replicator_restore(replicator *self)
{
    es_term answers = es_multi_call(self->nodes, backup, version, ASK_MS), rest = es_tuple_get(answers, 0);
    es_term newest = es_lend(ES_TUPLE(0, 0)), offered, snapshot;
    es_atom node, source = {0};
    while (es_match(rest, ES_CONS(ES_TUPLE(&node, &offered), &rest)))
        if (es_compare(offered, newest) > 0) {
            newest = offered;
            source = node;
        }
    /* With its own number only the replicator was restarted, and the table is newer than any snapshot. */
    if (source.w && !es_match(newest, ES_TUPLE(self->number, ES_ANY))) {
        int64_t age_ms;
        es_term answer = es_call(ES_AT(backup, source), fetch, FETCH_MS);
        if (es_match(answer, ES_TUPLE(&snapshot, &age_ms)))
            snapshot_load(snapshot, age_ms);
        es_drop(answer);
    }
    es_drop(answers);
}

static es_answer replicator_init(replicator *self, es_term args)
{
    es_term state = es_none();
    (void)args;
    es_trap_exit(true);
    self->number = es_service_number("kv_service");
    self->interval_ms = es_setting_int("kv", "snapshot_ms", 1, INT32_MAX);
    if (self->number < 0 || es_application_env("kv", nodes, &self->nodes) != ES_OK)
        return es_stop(es_last_detail());
    if (es_service_take_state("kv_service", &state) == ES_OK)
        snapshot_load(state, 0);
    else
        replicator_restore(self);
    es_drop(state);
    return replicator_save(self);
}

/* The listener has stopped before, so no write is missed. */
static void replicator_terminate(replicator *self, es_term reason)
{
    (void)reason;
    if (es_service_is_moving("kv_service") && es_service_hand_over("kv_service", snapshot_take()) == ES_OK)
        return;
    replicator_send(self, ASK_MS);
    es_drop(es_multi_call(self->nodes, backup, version, ASK_MS)); /* answered when the snapshot has arrived */
}
ES_SERVER(replicator_server, replicator, .init = replicator_init, .info = replicator_info,
          .terminate = replicator_terminate);

ES_SUPERVISOR(kv_sup, .intensity = 10,
              ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")},
                          {.id = "replicator", ES_START(replicator_server, .name = "replicator")},
                          {.id = "listener", ES_START(kv_listener, .name = "listener")}));
ES_SERVICE(kv_service, ES_START(kv_sup), .settings = "kv", .lease_ms = 2000);
ES_SUPERVISOR(root, .intensity = 10,
              ES_CHILDREN({.id = "backup", ES_START(backup_server, .name = "backup")},
                          {.id = "service", ES_START(kv_service)}));
ES_APPLICATION(kv, .version = VERSION, .supervisor = &root,
               .env = "#{snapshot_ms => 1000, store_bytes => 1073741824}");
