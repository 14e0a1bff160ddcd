/* logged.h - collects the lines of the log, for the tests of deadlocks. */
#ifndef TESTS_DEADLOCK_LOGGED_H
#define TESTS_DEADLOCK_LOGGED_H

#include <pthread.h>
#include <string.h>
#include "base/log.h"
#include "substring.h"

static pthread_mutex_t logged_lock = PTHREAD_MUTEX_INITIALIZER;
static char logged_bytes[1 << 16];
static struct esi_text logged;

static inline void logged_sink(int level, const char *line, size_t length)
{
    (void)level;
    pthread_mutex_lock(&logged_lock);
    esi_text_strn(&logged, line, length);
    esi_text_char(&logged, '\n');
    pthread_mutex_unlock(&logged_lock);
}

/* Call while no node runs. */
static inline void logged_begin(void)
{
    esi_text_init(&logged, logged_bytes, sizeof logged_bytes);
    esi_log_set_sink(logged_sink);
}

static inline int logged_count(const char *part)
{
    pthread_mutex_lock(&logged_lock);
    const int count = text_count(logged_bytes, part);
    pthread_mutex_unlock(&logged_lock);
    return count;
}

#endif
