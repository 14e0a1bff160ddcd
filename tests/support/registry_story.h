/* tests/support/registry_story.h - stories that end by asking what is left of the registries.
 *
 * The story runs in a process of its own. When it has ended, the processes that it has started are killed. */
#ifndef TESTS_SUPPORT_REGISTRY_STORY_H
#define TESTS_SUPPORT_REGISTRY_STORY_H

#include "expect.h"
#include "leftovers.h"
#include "link/registry/store.h"

static inline void kill_and_wait(es_pid pid)
{
    es_send_exit(pid, es_am_kill);
    wait_for_end(pid);
}

/* Returns whether there was a process other than the caller. */
static inline bool registry_story_kill_others(void)
{
    bool has_found = false;
    uint64_t index = 0;
    for (struct esi_process *p; (p = esi_table_next(&index));) {
        const es_pid pid = esi_process_pid(p);
        if (es_pid_is_none(pid) || es_pid_equal(pid, es_self()))
            continue;
        es_send_exit(pid, es_am_kill);
        has_found = true;
    }
    return has_found;
}

static inline void registry_story_run(void (*body)(void))
{
    es_ref monitor;
    const struct leftovers before = leftovers_now();
    const es_pid pid = es_spawn_opt(ES_WITH(.monitor = &monitor), body);
    es_term reason;
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, pid, &reason))
            EXPECT_EQUAL(reason, es_am_normal);
    while (registry_story_kill_others())
        es_sleep(1);
    EXPECT_NO_LEFTOVERS(before);
    for (int i = 0; i < ESI_PARTITIONS; i++) {
        struct esi_registry_partition *keys = &esi_registries.partitions[i];
        struct esi_registry_index *index = &esi_registries.indexes[i];
        pthread_mutex_lock(&keys->lock);
        pthread_mutex_lock(&index->lock);
        EXPECT(!keys->by_hash.root); /* so there is no entry or waiter */
        EXPECT(!keys->by_registry.root);
        EXPECT(!index->by_process.root);
        EXPECT(!index->starts.root);
        pthread_mutex_unlock(&index->lock);
        pthread_mutex_unlock(&keys->lock);
    }
}

/* `player` is play, play_real or the like. */
#define REGISTRY_STORY(name, player)     \
    static void name##_main(void);       \
    STORY_WITH(name, 1, "", player)      \
    {                                    \
        registry_story_run(name##_main); \
    }                                    \
    static void name##_main(void)

#endif
