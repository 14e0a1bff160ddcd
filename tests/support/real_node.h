/* tests/support/real_node.h - plays a story on a real node with options of its own. */
#ifndef TESTS_SUPPORT_REAL_NODE_H
#define TESTS_SUPPORT_REAL_NODE_H

#include <errno.h>
#include "story.h"

static inline void play_with(void (*body)(void), const es_options *options)
{
    story_begin(body);
    story_check(es_run(story_first, NULL, options), "real node", 0);
}

static inline void play_on_one_scheduler(void (*body)(void))
{
    play_with(body, &(es_options){.schedulers = 1});
}

static inline es_node_info node_info(void)
{
    es_node_info info;
    es_node_info_get(&info);
    return info;
}

/* ---- past the limit of dedicated threads, where processes share threads ---- */

/* The process stays on its thread until the end of the block, but may share it: it keeps the address of errno. */
#define KEEP_THREAD() \
    int *volatile kept_errno __attribute__((cleanup(errno_keep), unused)) = __errno_location()

static inline void errno_keep(int *volatile *address)
{
    (void)*address;
}

static inline void keeps_a_thread(void)
{
    es_pin();
    waits();
}

/* For a node with one scheduler and a limit of one dedicated thread. */
static inline void use_up_dedicated_threads(void)
{
    es_spawn(keeps_a_thread);
    while (node_info().dedicated_threads == 0)
        es_sleep(1);
}

static inline void story_first_past_limit(void *unused)
{
    use_up_dedicated_threads();
    story_first(unused);
}

static inline void play_past_limit(void (*body)(void))
{
    const es_options options = {.schedulers = 1, .dedicated_thread_limit = 1};
    story_begin(body);
    story_check(es_run(story_first_past_limit, NULL, &options), "real node", 0);
}

#endif
