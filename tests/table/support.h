/* support.h - what the tests of tables share. */
#ifndef TESTS_TABLE_SUPPORT_H
#define TESTS_TABLE_SUPPORT_H

#include <engset.h>
#include "ending.h"
#include "expect.h"

#define new_table(...) table_with(&(es_table_options){__VA_ARGS__})
#define put(...)       EXPECT(es_table_insert(__VA_ARGS__) == ES_OK)

static inline es_table table_with(const es_table_options *options)
{
    es_table table = es_none();
    EXPECT_INT(es_table_new(options, &table), ES_OK);
    return table;
}

/* All zero if it does not exist. */
static inline es_table_info described(es_table table)
{
    es_table_info info = {0};
    es_table_info_get(table, &info);
    return info;
}

static inline void kill_and_wait(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, ES_ANY));
}

#endif
