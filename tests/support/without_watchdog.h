/* tests/support/without_watchdog.h - plays a story on one real scheduler, in an order that load cannot change. */
#ifndef TESTS_SUPPORT_WITHOUT_WATCHDOG_H
#define TESTS_SUPPORT_WITHOUT_WATCHDOG_H

#include <unistd.h>
#include "proc/node/node.h"
#include "story.h"

/* No turn ends by time, and no second thread gets the scheduler. */
static inline void play_without_watchdog(void (*body)(void))
{
    story_begin(body);
    assert_int_equal(es_node_start(&(es_options){.schedulers = 1}), ES_OK);
    esi_watchdog_stop();
    es_spawn(story_first, (void *)NULL);
    while (!story_notes.is_told)
        usleep(1000);
    story_check(es_node_stop(STORY_PATIENCE_MS), "node without a watchdog", 0);
}

#endif
