/* wallets.h - two services on the store of a simulated world, whose entities use alarms, posts and deletion. */
#ifndef TESTS_ENTITY_FEATURES_WALLETS_H
#define TESTS_ENTITY_FEATURES_WALLETS_H

#include <engset.h>
#include "entity/key.h"
#include "entity/server/route.h"
#include "cluster/store/choose.h"
#include "expect.h"
#include "ending.h"

ES_ATOMS(get, add, set_alarm, post, forget, crash, poison, gift, status, problem, pending, drop, tester, rang,
         novelty, careless, nap, increment, afterwards);
ES_ATOM(alarm_tag, "alarm");

enum { SHARDS = 2, SETTLE_MS = 3000 };

/* What the next commit with a changed extra meets. */
enum commit_fault { COMMIT_WORKS, COMMIT_IS_REFUSED, COMMIT_LOSES_ANSWER };

static struct {
    enum commit_fault fault;
    int commit_count, init_count, ring_count;
    int crashing_rings;  /* the next ones */
    int64_t again_ms;    /* not 0: the alarm sets itself again, once */
    int64_t again_at_ms; /* likewise, to this time */
    bool is_old;         /* it knows neither `novelty` nor the alarm */
    bool expires, is_poison_harmless;
    int64_t init_ms, ring_ms; /* how long those callbacks take */
    int64_t rang_ms[8];
    es_pid called; /* the entity that has handled the latest call */
    char detail[ESI_DETAIL_BYTES];
} world;

static es_store store;

static inline es_err store_commit(void *connection, es_store_row *rows, size_t count, int64_t deadline_ns)
{
    const enum commit_fault fault = rows[0].extra && rows[0].extra->has_changed ? world.fault : COMMIT_WORKS;
    world.commit_count++;
    if (fault != COMMIT_WORKS)
        world.fault = COMMIT_WORKS;
    for (size_t i = 0; i < count && fault == COMMIT_IS_REFUSED; i++)
        rows[i].result = ES_EINVAL;
    const es_err error = fault == COMMIT_IS_REFUSED
                             ? ES_OK
                             : esi_simulated_store->commit(connection, rows, count, deadline_ns);
    return fault == COMMIT_LOSES_ANSWER ? es_fail(ES_ECLOSED, "the answer is lost") : error;
}

typedef struct {
    int64_t digits;
} wallet;
ES_STRUCT(wallet, digits);

static inline es_answer wallet_init(wallet *self, es_term key)
{
    world.init_count++;
    if (world.init_ms)
        es_sleep(world.init_ms);
    if (es_is(key, gift) && self->digits == 0)
        self->digits = 7;
    if (es_is(key, forget))
        EXPECT_INT(es_entity_delete(), ES_EINVAL);
    return es_ok();
}

/* Keeps the last 18 digits. */
static inline int64_t digits_append(int64_t digits, int64_t digit)
{
    return digits % INT64_C(100000000000000000) * 10 + digit;
}

static inline es_err wallet_do(wallet *self, es_term step)
{
    int64_t number;
    es_term to, message;
    if (es_match(step, ES_TUPLE(add, &number)))
        self->digits = digits_append(self->digits, number);
    if (es_is(step, increment))
        self->digits++;
    if (es_match(step, ES_TUPLE(nap, &number)))
        es_sleep(number);
    if (es_is(step, crash) || (es_is(step, poison) && !world.is_poison_harmless))
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    if (es_match(step, ES_TUPLE(set_alarm, &number)))
        return es_entity_set_alarm(number);
    if (es_match(step, ES_TUPLE(post, &to, &message)))
        return es_entity_post(to, message);
    return es_is(step, forget) ? es_entity_delete() : ES_OK;
}

/* A request is `get`, or a tuple of steps. The reply is then the result of the last one. */
static inline es_answer wallet_call(wallet *self, es_term request, es_from from)
{
    es_err error = ES_OK;
    (void)from;
    world.called = es_self();
    for (size_t i = 0; i < es_tuple_size(request); i++)
        error = wallet_do(self, es_tuple_get(request, i));
    snprintf(world.detail, sizeof world.detail, "%s", es_last_detail());
    return es_reply(es_is(request, get) ? self->digits : (int64_t)error);
}

/* {First, afterwards, Second} takes the second step in a continuation. */
static inline es_answer wallet_cast(wallet *self, es_term step)
{
    es_term first, second;
    if (es_match(step, ES_TUPLE(&first, afterwards, &second)))
        return es_with_continue(wallet_cast(self, first), second);
    if (es_is(step, careless) || (es_is(step, novelty) && !world.is_old))
        self->digits = digits_append(self->digits, 5);
    if (world.is_old && (es_is(step, novelty) || es_is(step, careless)))
        return es_unknown(step);
    es_must(wallet_do(self, step));
    return es_ok();
}

/* The alarm appends a 9. */
static inline es_answer wallet_info(wallet *self, es_term message)
{
    EXPECT_EQUAL(message, alarm_tag);
    if (world.is_old)
        return es_unknown(message);
    world.rang_ms[world.ring_count++ % 8] = es_wall_ms();
    if (world.ring_ms)
        es_sleep(world.ring_ms);
    self->digits = digits_append(self->digits, 9);
    if (world.crashing_rings > 0) {
        world.crashing_rings--;
        es_exit(ES_TUPLE(es_am_shutdown, crash));
    }
    if (world.again_ms)
        es_must(es_entity_set_alarm(es_wall_ms() + world.again_ms));
    if (world.again_at_ms)
        es_must(es_entity_set_alarm(world.again_at_ms));
    world.again_ms = world.again_at_ms = 0;
    if (world.expires)
        es_must(es_entity_delete());
    return es_ok();
}

static inline void wallet_terminate(wallet *self, es_term reason)
{
    (void)reason;
    self->digits = -1;
    EXPECT_INT(es_entity_set_alarm(1), ES_ENOPROC);
}

ES_SERVER(wallet_server, wallet, .init = wallet_init, .call = wallet_call, .cast = wallet_cast,
          .continued = wallet_cast, .info = wallet_info, .terminate = wallet_terminate,
          .state = ES_STATE(wallet));
ES_ENTITIES(payers, .server = &wallet_server, .stored_version = 1, .shards = SHARDS, .store = &store);
ES_ENTITIES(payees, .server = &wallet_server, .stored_version = 1, .shards = SHARDS, .store = &store);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "payees", ES_START(payees)}, {.id = "payers", ES_START(payers)}));

#define PAYER(key) ES_ENTITY("payers", key)
#define PAYEE(key) ES_ENTITY("payees", key)

static es_pid supervisor;

static inline void wallets_restart(void)
{
    supervisor = es_start(&root, 0);
}

static inline void wallets_set_up(void)
{
    memset(&world, 0, sizeof world);
    store = *esi_simulated_store;
    store.commit = store_commit;
}

static inline void wallets_start(void)
{
    wallets_set_up();
    wallets_restart();
}

static inline void wallets_stop(void)
{
    es_stop_process(supervisor, es_am_shutdown, ES_INFINITY);
}

static inline struct esi_entities *record_of(const char *service)
{
    return esi_entities_find(es_bytes(service, strlen(service)));
}

/* Returns the reply, or the error of the call less 1,000. */
static inline int64_t wallet_ask(es_term entity, es_literal request)
{
    int64_t reply = 0;
    const es_err error = es_try_ask(entity, request, STORY_PATIENCE_MS, &reply);
    return error == ES_OK ? reply : error - 1000;
}

#define DO(entity, ...) wallet_ask(entity, ES_TUPLE(__VA_ARGS__))
#define DIGITS(entity)  wallet_ask(entity, ES_T(get))

/* What the store has, read without an entity. */
struct stored {
    int64_t version;
    int format; /* of the row */
    bool has_extra, is_migrated;
};

static inline struct stored stored_of(const char *service, es_literal key)
{
    enum { FORMAT_OFFSET = 4 };
    uint8_t bytes[ESI_KEY_BYTES_MAX];
    es_store_extra extra = {0};
    es_store_row row = {.key = es_bytes(bytes, (size_t)esi_entity_key_encode(es_lend(key), bytes)),
                        .extra = &extra};
    void *connection;
    es_must(esi_simulated_store->open("", service, SHARDS, INT64_MAX, &connection));
    es_must(esi_simulated_store->load(connection, &row, 1, INT64_MAX));
    const struct stored stored = {row.version, row.version ? row.state.data[FORMAT_OFFSET] : 0,
                                  extra.data.size > 0, extra.is_migrated};
    esi_simulated_store->close(connection);
    return stored;
}

/* Another node raises all fences, as one does that takes the shards. */
static inline void rival_raises(const char *service)
{
    int64_t fences[SHARDS];
    void *connection;
    es_must(esi_simulated_store->open("", service, SHARDS, INT64_MAX, &connection));
    es_must(esi_simulated_store->raise_fences(connection, (int32_t[]){0, 1}, SHARDS, INT64_MAX, fences));
    esi_simulated_store->close(connection);
}

/* "" if there is none. */
static inline const char *problem_of(const char *service)
{
    static char text[1024];
    es_bin bytes = es_bytes("", 0);
    const es_term answer = es_call(record_of(service)->process, status, STORY_PATIENCE_MS);
    es_match(answer, ES_TUPLE(es_am_ok, ES_MAP(problem, &bytes)));
    snprintf(text, sizeof text, "%.*s", (int)bytes.size, (const char *)bytes.data);
    return text;
}

#endif
