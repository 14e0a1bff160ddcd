/* logger.h - a log file for the tests logger_*.c. */
#ifndef STORY_LOGGER_H
#define STORY_LOGGER_H

#include <engset.h>
#include <fcntl.h>
#include "story.h"
#include "substring.h"

static char path[64];
static char content[1 << 16];

static inline void make_file(void)
{
    snprintf(path, sizeof path, "/tmp/engset-log-XXXXXX");
    int descriptor = mkstemp(path);
    EXPECT(descriptor >= 0);
    close(descriptor);
}

/* Returns the content of the file when all events are written. */
static inline const char *written(void)
{
    EXPECT(es_log_flush(STORY_PATIENCE_MS) == ES_OK);
    int descriptor = open(path, O_RDONLY);
    ssize_t length = read(descriptor, content, sizeof content - 1);
    content[length > 0 ? length : 0] = '\0';
    close(descriptor);
    return content;
}

static inline bool has(const char *what)
{
    return text_has(content, what);
}

static inline int times(const char *what)
{
    return text_count(content, what);
}

static inline void open_file(es_log_level level, es_log_format format)
{
    make_file();
    EXPECT(es_log_add_file("file", level, format, path) == ES_OK);
}

static inline void close_file(void)
{
    EXPECT(es_log_remove_handler("file") == ES_OK);
    unlink(path);
}

/* Waits until the file holds `what`. A crash report is written when the supervisor has decided. */
static inline bool comes(const char *what)
{
    for (int i = 0; i < STORY_PATIENCE_MS && !strstr(written(), what); i++)
        es_sleep(1);
    return has(what);
}

#endif
