/* fixture.h - an account, and a store whose commits the test delays, refuses and loses. The test's process stands
 * for the service: it holds the one shard. */
#ifndef TESTS_ENTITY_SERVER_FIXTURE_H
#define TESTS_ENTITY_SERVER_FIXTURE_H

#include <engset.h>
#include <engset/entity.h>
#include "entity/server/directory.h"
#include "entity/server/host.h"
#include "entity/store/writer.h"
#include "expect.h"

ES_ATOMS(add, get, note, notes, crash, later, release, last, now, then, pause_, paused, who, itself, tester,
         commits, unknown, gift, refuses, answered, next, swallow, fault, remind);

/* ---- the store; only its one writer and a test that waits for it use `rows` ---- */

enum outcome { COMMITTED, REFUSED, LOST_BEFORE, LOST_AFTER };

static struct row {
    uint8_t key[32], state[256];
    size_t key_size, state_size;
    int64_t version;
} rows[8];
static _Atomic(bool) is_gated, is_down;
static _Atomic(int) write_count, change_count, shard_fence;

static struct row *row_find(es_bin key)
{
    struct row *row = rows;
    while (row->version && (row->key_size != key.size || memcmp(row->key, key.data, key.size) != 0))
        row++;
    return row;
}

static es_err store_check(void)
{
    return is_down ? es_fail(ES_EBUSY, "the test's store is down") : ES_OK;
}

static es_err store_open(const char *address, const char *name, int32_t shards, int64_t deadline_ns,
                         void **connection)
{
    (void)address, (void)name, (void)shards, (void)deadline_ns;
    *connection = rows;
    return store_check();
}

static void store_close(void *connection)
{
    (void)connection;
}

static es_err store_raise(void *connection, const int32_t *shards, size_t count, int64_t deadline_ns,
                          int64_t *fences)
{
    (void)connection, (void)deadline_ns;
    for (size_t i = 0; i < count; i++)
        fences[i] = shards[i] < 0 || is_down ? 1 : ++shard_fence;
    return store_check();
}

static es_err store_load(void *connection, es_store_row *loads, size_t count, int64_t deadline_ns)
{
    (void)connection, (void)deadline_ns;
    for (size_t i = 0; i < count; i++) {
        const struct row *row = row_find(loads[i].key);
        loads[i].state = es_bytes(row->state, row->state_size);
        loads[i].version = row->version;
    }
    return store_check();
}

static es_err store_commit(void *connection, es_store_row *writes, size_t count, int64_t deadline_ns)
{
    int outcome = COMMITTED;
    (void)connection, (void)deadline_ns;
    if (is_down)
        return store_check();
    if (atomic_exchange(&is_gated, false))
        es_ask(tester, commits, ES_INFINITY, &outcome);
    for (es_store_row *w = writes; w < writes + count && outcome != LOST_BEFORE; w++) {
        struct row *row = row_find(w->key);
        EXPECT_INT(w->version, row->version);
        w->result = outcome == REFUSED ? ES_EINVAL : ES_OK;
        if (outcome == REFUSED)
            continue;
        *row = (struct row){.key_size = w->key.size, .state_size = w->state.size, .version = w->version + 1};
        memcpy(row->key, w->key.data, w->key.size);
        memcpy(row->state, w->state.data, w->state.size);
        write_count++;
    }
    return outcome >= LOST_BEFORE ? es_fail(ES_ECLOSED, "the answer was lost") : ES_OK;
}

static const es_store store = {.is_shared = true,
                               .connections = 1,
                               .open = store_open,
                               .close = store_close,
                               .raise_fences = store_raise,
                               .load = store_load,
                               .commit = store_commit};

/* ---- the account ---- */

typedef struct {
    int64_t balance;
    es_term text;
} account;
ES_STRUCT(account, balance, text);

static es_term kept_from;

static es_answer account_init(account *self, es_term key)
{
    if (es_is(key, gift))
        self->balance += 100;
    return es_is(key, refuses) || es_is(key, es_am_idle) ? es_stop(ES_TUPLE(es_am_shutdown, key)) : es_ok();
}

static es_answer account_call(account *self, es_term request, es_from from)
{
    es_term value;
    if (es_is(request, get) || es_match(request, ES_TUPLE(get, ES_ANY)))
        return es_reply(self->balance);
    if (es_is(request, who))
        return es_reply(es_self());
    if (es_is(request, notes))
        return es_reply(self->text);
    if (es_match(request, ES_TUPLE(note, &value))) {
        es_drop(self->text);
        self->text = es_keep(value);
        return es_reply(0);
    }
    if (es_is(request, pause_) || es_is(request, swallow)) {
        es_ask(tester, paused, ES_INFINITY, ES_ANY);
        if (es_is(request, swallow))
            EXPECT(there_is(ES_ANY));
        return es_reply(self->balance);
    }
    if (es_is(request, remind))
        return es_with_timeout(es_reply(0), 40000);
    if (es_is(request, later)) {
        kept_from = es_keep(from);
        es_send(tester, ES_TUPLE(later, from));
        return es_noreply();
    }
    if (es_is(request, itself)) {
        EXPECT_INT(es_try_call(ES_ENTITY("bank", 1), get, ES_INFINITY, &value), ES_ECLOSED);
        return es_reply(value);
    }
    if (!es_is_atom(request))
        return es_unknown(request);

    self->balance++;
    if (es_is(request, last))
        return es_stop_reply(es_am_normal, self->balance);
    if (es_is(request, release))
        es_reply_to(kept_from, self->balance);
    const es_answer answer = es_reply(self->balance);
    if (es_is(request, crash))
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    if (es_is(request, fault))
        __builtin_trap();
    if (es_is(request, now))
        es_answer_now(es_with_continue(answer, 0));
    if (es_is(request, next))
        return es_with_timeout(answer, 0);
    return es_is(request, then) ? es_with_continue(answer, crash) : answer;
}

/* Appends a digit. */
static es_answer account_cast(account *self, es_term what)
{
    int64_t digit = 9;
    es_get_int64(what, &digit);
    self->balance = self->balance * 10 + digit;
    if (es_is(what, crash))
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    return es_noreply();
}

static es_err account_change(account *self, es_term old, es_term fields)
{
    EXPECT(es_match(old, 1));
    EXPECT(es_is_map(fields));
    (void)self;
    change_count++;
    return ES_OK;
}

#define CALLBACKS                                                                           \
    .init = account_init, .call = account_call, .cast = account_cast, .info = account_cast, \
    .continued = account_cast, .code_change = account_change, .state = ES_STATE(account)
ES_SERVER(account_server, account, CALLBACKS);
ES_SERVER(blocking_server, account, CALLBACKS, .blocks = true);

/* ---- the service ---- */

#define ONE ES_ENTITY("bank", 1)

static es_entities_spec spec;
static struct esi_entities *service;
static es_pid host;
static int64_t lease_number;

static inline void shard_open(void)
{
    service->shards[0].expires_ns = INT64_MAX;
    service->shards[0].number = ++lease_number;
    es_send(host, ES_TUPLE(es_am_open, 0, lease_number));
}

static inline void shard_await_closed(void)
{
    EXPECT(got(ES_TUPLE(es_am_closed, 0, lease_number)));
    EXPECT_INT(service->active, 0);
    service->shards[0].number = 0;
}

static inline void shard_close(void)
{
    es_send(host, ES_TUPLE(es_am_close, 0, lease_number));
    shard_await_closed();
}

static inline void bank_start(void)
{
    memset(rows, 0, sizeof rows);
    is_gated = is_down = false;
    write_count = change_count = shard_fence = 0;
    spec = (es_entities_spec){.server = &account_server, .stored_version = 1, .store = &store};
    es_must(es_register(tester, es_self()));
    es_must(esi_entities_open("bank", 1, &service));
    service->spec = &spec;
    es_must(esi_writers_start(service, "test", 1));
    es_must(esi_host_start(service, &host));
    shard_open();
}

static inline int64_t number_of(es_term entity, es_atom request)
{
    int64_t number = -1;
    EXPECT_INT(es_try_ask(entity, request, STORY_PATIENCE_MS, &number), ES_OK);
    return number;
}

static inline int64_t stored_balance(es_term entity)
{
    shard_close();
    shard_open();
    return number_of(entity, get);
}

static inline void caller_main(es_term start)
{
    es_term answer;
    const es_term request = es_tuple_get(start, 1);
    const es_err error = es_try_call(es_tuple_get(start, 0), request, ES_INFINITY, &answer);
    es_send(tester, ES_TUPLE(answered, request, (int)error, es_is_none(answer) ? es_nil() : answer));
}

#define call_begin(request)                es_spawn(caller_main, ES_TUPLE(ONE, request))
#define call_ended(request, error, answer) got(ES_TUPLE(answered, request, (int)(error), answer))

/* Returns the From of the store or the entity, which waits for the test. */
static inline es_term await_call(es_atom request)
{
    es_term from = es_none();
    es_receive
        es_case_call(from, request)
            from = es_keep(from);
    return from;
}

static inline void await_backlog(void)
{
    struct esi_directory_shard *shard = ((struct esi_directory *)service->directory)->shards;
    for (size_t bytes = 0; bytes == 0; es_sleep(1)) {
        pthread_mutex_lock(&shard->lock);
        bytes = shard->backlog_bytes;
        pthread_mutex_unlock(&shard->lock);
    }
}

#endif
