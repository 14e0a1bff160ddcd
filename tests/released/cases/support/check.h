/* check.h - what the cases share. It uses only what the last release has. The runner limits the time of each wait. */
#ifndef RELEASED_CHECK_H
#define RELEASED_CHECK_H

#include <engset.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>
#include "foreign.h"

#define CHECK(condition) ((condition) ? (void)0 : check_fail(__FILE__, __LINE__, #condition))

#define AWAIT(condition) \
    while (!(condition)) \
    es_sleep(5)

static inline ES_NORETURN void check_fail(const char *file, int line, const char *condition)
{
    dprintf(STDERR_FILENO, "%s:%d: not true: %s\n", file, line, condition);
    _exit(1);
}

/* The exit status alone is no proof: it is also 0 if a supervisor gives up. */
static inline void pass(void)
{
    FILE *file = fopen("passed", "w");
    CHECK(file && fclose(file) == 0);
}

static inline bool log_has(const char *text)
{
    char line[1000];
    bool is_found = false;
    FILE *log = fopen("log", "r");
    CHECK(log);
    while (!is_found && fgets(line, sizeof line, log))
        is_found = strstr(line, text);
    CHECK(fclose(log) == 0);
    return is_found;
}

#endif
