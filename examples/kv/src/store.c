/* store.c - the keys. Connections use the table directly; the server owns it, and removes what expires. */
#include "kv.h"
#include "resp.h"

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

es_err store_increment(es_bin key, int64_t *out)
{
    for (;;) { /* again if another connection has changed the key meanwhile */
        es_bin old;
        int64_t deadline, number = 0;
        bool exists = store_get(key, &old, &deadline);
        if (exists && (!resp_integer(old, &number) || number == INT64_MAX))
            return ES_ERANGE;
        *out = number + 1;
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

static es_answer store_init(es_term *last, es_term args)
{
    (void)last, (void)args;
    es_table_options options = {.name = keys, .access = ES_TABLE_PUBLIC, .survives_restart = true};
    return es_table_new(&options, NULL) == ES_OK ? es_with_timeout(es_ok(), 100) : es_stop(es_last_detail());
}

/* Visits the keys behind `*last`: 100 that live, or 10,000 that have expired. */
static es_answer store_sweep(es_term *last)
{
    es_bin key, value;
    for (int64_t work = 0, deadline; work < 10000; work += store_get(key, &value, &deadline) ? 100 : 1) {
        bool has_next = es_table_next(keys, es_is_none(*last) ? ES_ANY : ES_T(*last), &key, ES_ANY);
        es_drop(*last);
        *last = has_next ? es_keep(key) : es_none();
        if (!es_get_bin(*last, &key))
            break;
    }
    return es_with_timeout(es_ok(), 100);
}
ES_SERVER(store_server, es_term, .init = store_init, .timeout = store_sweep);
