/* tests/surroundings/extremes.c - calls with the longest times and the largest sizes. */
#include <engset/blocking.h>
#include <engset/file.h>
#include <engset/logger.h>
#include <engset/port.h>
#include <poll.h>
#include "story.h"

static int ends[2];

static void writes_soon(void)
{
    es_sleep(2);
    es_write(ends[1], "x", 1, ES_INFINITY);
}

static void does_nothing(void *block)
{
    (void)block;
}

STORY(a_time_that_is_too_long_to_count_lasts_for_ever, "")
{
    static const int64_t deadlines[] = {INT64_MAX, INT64_MAX / 2, ES_INFINITY};
    char byte;
    EXPECT(es_pipe(ends) == ES_OK);
    for (int i = 0; i < 3; i++) {
        es_spawn(writes_soon);
        EXPECT(es_wait_fd(ends[0], POLLIN, deadlines[i]) == POLLIN);
        EXPECT(es_read(ends[0], &byte, 1, deadlines[i]) == 1);
        EXPECT(es_blocking(does_nothing, &byte, 1, deadlines[i]) == ES_OK);
        EXPECT(es_log_flush(deadlines[i]) == ES_OK);
    }
}

STORY(for_a_size_that_nothing_has_there_is_no_memory, "")
{
    char byte = 0;
    EXPECT(es_blocking(does_nothing, &byte, SIZE_MAX, ES_INFINITY) == ES_ENOMEM);
    EXPECT(es_blocking(does_nothing, &byte, SIZE_MAX - 40, ES_INFINITY) == ES_ENOMEM);
    EXPECT(es_file_write_all("/tmp/engset-extremes", es_bytes(&byte, SIZE_MAX)) == ES_ENOMEM);
}
