/* counter.c - the table of counter.h. Each change of an entry is atomic, even if its process crashes. */
#include "counter.h"

ES_ATOMS(counters, total);

int64_t counter_read_limit(void)
{
    return es_setting_int("my_app", "limit", 1, 1000000000);
}

/* Runs before this version serves anything. An invalid setting fails the start or the upgrade here. */
es_err counter_setup(void)
{
    counter_read_limit();
    return ES_OK;
}

int64_t counter_get(void)
{
    int64_t value;
    return es_table_lookup(counters, total, &value) ? value : 0;
}

bool counter_add(int64_t amount, int64_t limit, int64_t *out)
{
    es_err error;
    do {
        const int64_t old = counter_get();
        if (amount < 0 || amount > limit - old)
            return false;
        *out = old + amount;
        error = es_table_replace(counters, total, old, *out);
    } while (error == ES_ENOTFOUND); /* another connection has changed it meanwhile */
    es_must(error);
    return true;
}

/* After a restart the table still has its entries. No memory limit covers them, so bound what you store. */
static es_answer counter_init(char *unused, es_term args)
{
    const es_table_options options = {.name = counters, .access = ES_TABLE_PUBLIC, .survives_restart = true};
    es_must(es_table_new(&options, NULL));
    if (!es_table_lookup(counters, total, ES_ANY))
        es_must(es_table_insert(counters, total, 0));
    return es_ok();
}

ES_SERVER(counter_server, char, .init = counter_init);
