/* base/log_dates.c - finds out where a log's descriptor leads. */
#include "base/log_dates.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

bool esi_journal_is_behind(int descriptor, const char *stream)
{
    struct stat file;
    char own[48];
    if (!stream || fstat(descriptor, &file) != 0)
        return false;
    snprintf(own, sizeof own, "%llu:%llu", (unsigned long long)file.st_dev, (unsigned long long)file.st_ino);
    return strcmp(stream, own) == 0;
}

bool esi_log_has_dates(int descriptor)
{
    const char *format = getenv("ES_LOG");
    if (format && strcmp(format, "text") == 0)
        return false;
    if (format && strcmp(format, "dated") == 0)
        return true;
    const int saved_errno = errno;
    const bool has_dates =
        !isatty(descriptor) && !esi_journal_is_behind(descriptor, getenv("JOURNAL_STREAM"));
    errno = saved_errno;
    return has_dates;
}
