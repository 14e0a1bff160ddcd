/* store.c - the keys. Connections use the table directly; the server owns it, and removes what expires. */
#include "kv.h"
#include "resp.h"

ES_ATOMS(sweep);

enum { CREDIT_BYTES = 256 << 10, ENTRY_OVERHEAD_BYTES = 256 };
/* A sweep visits SWEEP_KEYS. If MANY_EXPIRED of them have expired, the pause before the next is short. */
enum { SWEEP_KEYS = 1000, MANY_EXPIRED = 10, SHORT_PAUSE_MS = 1, PAUSE_MS = 100 };

int64_t store_now_ms(void)
{
    return es_now_ns() / 1000000;
}

bool store_get(es_bin key, es_bin *value, int64_t *deadline)
{
    while (es_table_lookup(keys, key, ES_TUPLE(value, deadline))) {
        if (*deadline == 0 || *deadline > store_now_ms())
            return true;
        es_table_take(keys, key, ES_TUPLE(ES_ANY, *deadline)); /* unless it was just written */
    }
    return false;
}

static int64_t store_limit_bytes(void)
{
    return es_setting_int("kv", "store_bytes", 1, INT64_MAX);
}

static int64_t table_bytes(es_atom table)
{
    es_table_info info;
    return es_table_info_get(table, &info) ? info.memory_bytes : 0;
}

bool store_admits(int64_t *credit_bytes, size_t size_bytes)
{
    if (*credit_bytes <= 0) {
        if (table_bytes(keys) + table_bytes(lists) >= store_limit_bytes())
            return false;
        *credit_bytes = CREDIT_BYTES;
    }
    *credit_bytes -= (int64_t)size_bytes + ENTRY_OVERHEAD_BYTES;
    return true;
}

es_err store_increment(es_bin key, int64_t amount, int64_t *out)
{
    for (;;) { /* again if another connection has changed the key meanwhile */
        es_bin old;
        int64_t deadline, number = 0;
        bool exists = store_get(key, &old, &deadline);
        if (exists && !resp_integer(old, &number))
            return ES_ERANGE;
        if (__builtin_add_overflow(number, amount, out))
            return ES_ERANGE;
        es_bin text = DECIMAL(*out);
        es_err error = exists ? es_table_replace(keys, key, ES_TUPLE(old, deadline), ES_TUPLE(text, deadline))
                              : es_table_insert_new(keys, key, ES_TUPLE(text, 0));
        if (error != ES_ENOTFOUND && error != ES_EEXIST)
            return error;
    }
}

es_err store_expire(es_bin key, int64_t deadline)
{
    es_bin value;
    es_err error = ES_ENOTFOUND;
    for (int64_t old; error == ES_ENOTFOUND && store_get(key, &value, &old);)
        error = es_table_replace(keys, key, ES_TUPLE(value, old), ES_TUPLE(value, deadline));
    return error;
}

typedef struct {
    es_term last; /* the key at which the last sweep has stopped, or none */
    es_ref timer; /* not es_with_timeout(), which any message cancels */
} store;

static es_answer store_init(store *self, es_term args)
{
    (void)args;
    store_limit_bytes(); /* a wrong setting fails here, and not in each connection */
    es_table_options options = {.name = keys, .access = ES_TABLE_PUBLIC, .survives_restart = true};
    es_must(es_table_new(&options, NULL));
    lists_create();
    es_doctor_expect("table");         /* it may fill up to kv.store_bytes */
    es_set_priority(ES_PRIORITY_HIGH); /* it has to keep up with many connections */
    self->timer = es_start_timer(PAUSE_MS, es_self(), sweep);
    return es_ok();
}

/* Returns whether more expired keys are likely. */
static bool store_sweep(store *self)
{
    int expired = 0;
    for (int i = 0; i < SWEEP_KEYS; i++) {
        es_bin key, value;
        int64_t deadline = 0;
        es_literal after = es_is_none(self->last) ? ES_ANY : ES_T(self->last);
        bool has_next = es_table_next(keys, after, &key, ES_TUPLE(ES_ANY, &deadline));
        es_drop(self->last);
        self->last = has_next ? es_keep(key) : es_none();
        if (!es_get_bin(self->last, &key))
            break;
        expired += deadline != 0 && !store_get(key, &value, &deadline);
    }
    return expired >= MANY_EXPIRED;
}

static es_answer store_info(store *self, es_term message)
{
    if (!es_match(message, ES_TUPLE(es_am_timeout, self->timer, sweep)))
        return es_unknown(message);
    const bool has_more = store_sweep(self);
    self->timer = es_start_timer(has_more ? SHORT_PAUSE_MS : PAUSE_MS, es_self(), sweep);
    return es_ok();
}
ES_SERVER(store_server, store, .init = store_init, .info = store_info);
