/* wrapped.c - a store that wraps the connection of es_sqlite_store inherits functions that must reject the wrapper. */
#include <engset.h>
#include <engset/store.h>
#include <stdlib.h>

static void expect_rejection(es_err error)
{
    if (error != ES_EINVAL)
        es_exit(es_last_detail());
}

ES_MAIN(args)
{
    struct {
        char counters[4096];
        void *inner;
    } wrapper = {0};
    es_store_row row = {0};
    es_store_due due = {0};
    size_t count = 1;
    (void)args;
    es_must(es_sqlite_store.open(getenv("DATABASE"), "wrapped", 1, INT64_MAX, &wrapper.inner));
    expect_rejection(es_sqlite_store.list(&wrapper, row.key, &row, &count, INT64_MAX));
    expect_rejection(es_sqlite_store.migrate(&wrapper, INT64_MAX));
    expect_rejection(es_sqlite_store.list_due(&wrapper, 0, &due, &due, &count, INT64_MAX));
    es_must(es_sqlite_store.list(wrapper.inner, es_bytes("", 0), &row, &count, INT64_MAX));
    es_sqlite_store.close(wrapper.inner);
}
