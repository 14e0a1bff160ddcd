/* tests/support/real_node.h - plays a story on a real node with options of its own. */
#ifndef TESTS_SUPPORT_REAL_NODE_H
#define TESTS_SUPPORT_REAL_NODE_H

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

#endif
