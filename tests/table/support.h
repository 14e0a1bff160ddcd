/* support.h - what the tests of tables share. */
#ifndef TESTS_TABLE_SUPPORT_H
#define TESTS_TABLE_SUPPORT_H

#include <engset.h>
#include "bounds.h"
#include "ending.h"
#include "expect.h"
#include "leftovers.h"
#include "term/copy.h"

/* A story in a process of its own, after whose end nothing is left. `player`: see story.h. */
#define TABLE_STORY(name, player)    \
    static void name##_part(void);   \
    STORY_WITH(name, 1, "", player)  \
    {                                \
        leaves_nothing(name##_part); \
    }                                \
    static void name##_part(void)

static inline void leaves_nothing(void (*body)(void))
{
    const struct leftovers before = leftovers_now();
    const int64_t binaries = esi_shared_live();
    es_ref monitor;
    es_term reason;
    es_spawn_monitor(&monitor, body);
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            EXPECT_TERM(reason, "normal");
    }
    EXPECT_NO_LEFTOVERS(before);
    EXPECT_INT(es_tables(NULL, 0), 0);
    EXPECT_INT(esi_shared_live(), binaries);
}

#define new_table(...) table_with(&(es_table_options){__VA_ARGS__})
#define put(...)       EXPECT_COMPARE(es_table_insert(__VA_ARGS__), ==, ES_OK)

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

/* The caller's memory without its tables. */
static inline int64_t own_bytes(void)
{
    const es_info info = info_of(es_self());
    return info.memory_bytes - info.table_bytes;
}

enum { LARGE_BYTES = 160000 };

static inline es_term large_list(void)
{
    es_builder *list = es_builder_new();
    es_build_list(list);
    for (size_t i = 0; i < LARGE_BYTES / (2 * sizeof(es_term)); i++)
        es_build(list, i);
    es_build_end(list);
    return es_builder_finish(list);
}

/* Returns a monitor. */
static inline es_ref spawn_limited(size_t limit_bytes, void (*body)(es_term), es_table table)
{
    es_ref monitor;
    es_spawn_opt(ES_WITH(.monitor = &monitor, .memory_limit_bytes = limit_bytes), body, table);
    return monitor;
}

static inline void kill_and_wait(es_pid pid)
{
    const es_ref monitor = es_monitor(pid);
    es_send_exit(pid, es_am_kill);
    EXPECT(got_down(monitor, pid, ES_ANY));
}

#endif
