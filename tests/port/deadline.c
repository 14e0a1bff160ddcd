/* deadline.c - es_deadline_in_ms(), and a duration in place of a deadline. */
#include <engset/port.h>
#include "base/log.h"
#include "expect.h"

static char last_line[512];

static void keep_line(int level, const char *line, size_t length)
{
    (void)level, (void)length;
    snprintf(last_line, sizeof last_line, "%s", line);
}

/* Returns what the log says of a read that times out. */
static const char *log_of_read(int64_t deadline_ns)
{
    int fds[2];
    char byte;
    last_line[0] = '\0';
    esi_log_set_sink(keep_line);
    EXPECT(es_pipe(fds) == ES_OK && es_read(fds[0], &byte, 1, deadline_ns) == ES_ETIMEOUT);
    esi_log_set_sink(NULL);
    return last_line;
}

SIMULATED_STORY(a_deadline_is_so_many_milliseconds_from_now, "")
{
    const int64_t start_ns = es_now_ns();
    EXPECT_TEXT(log_of_read(es_deadline_in_ms(5000)), "");
    EXPECT_INT((es_now_ns() - start_ns) / 1000000000, 5);
    EXPECT_TEXT(log_of_read(start_ns), "");
    EXPECT_INT(es_deadline_in_ms(ES_INFINITY), ES_INFINITY);
    EXPECT_INT(es_deadline_in_ms(INT64_MAX), ES_INFINITY);
    EXPECT_INT(es_deadline_in_ms(-5), 0);
}

REAL_STORY(the_log_tells_of_a_duration, 1, "")
{
    EXPECT_TEXT(log_of_read(0), "");
    EXPECT(strstr(log_of_read(5000), "es_deadline_in_ms(5000)") != NULL);
    while (!log_of_read(200000000)[0]) /* one line a second */
        es_sleep(50);
    EXPECT(strstr(last_line, "es_deadline_in_ms(200)") != NULL);
}
