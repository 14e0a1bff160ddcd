/* proc/libc/times.c - gives each process its own result of localtime(), gmtime(), asctime() and ctime(). */
#include "proc/libc/times.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include "proc/libc/results.h"

typedef struct tm *convert_function(const time_t *);
typedef struct tm *convert_r_function(const time_t *, struct tm *);
typedef char *asctime_function(const struct tm *);
typedef char *ctime_function(const time_t *);

static struct {
    esi_function *localtime, *gmtime, *localtime_r, *gmtime_r, *asctime, *ctime;
} original;

enum { FIRST_YEAR = 1900, DAYS = 7, MONTHS = 12 };

/* volatile: the load must not move behind a call of libc. */
static time_t time_read(const time_t *seconds)
{
    return *(const volatile time_t *)seconds;
}

/* localtime() reads TZ at each call, and localtime_r() only at the first. */
static struct tm *time_to_local(const time_t *seconds, struct esi_results *own)
{
    const time_t copy = time_read(seconds);
    (void)tzset(); /* it falls back to UTC */
    return localtime_r(&copy, &own->time);
}

/* As glibc's asctime(). asctime_r() refuses what needs more than 26 bytes, such as the year 10000. */
static char *time_to_text(const struct tm *time, struct esi_results *own)
{
    static const char days[DAYS][4] = {"Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"};
    static const char months[MONTHS][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                           "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    if (!time) {
        errno = EINVAL;
        return NULL;
    }
    if (time->tm_year > INT_MAX - FIRST_YEAR) {
        errno = EOVERFLOW;
        return NULL;
    }
    const char *day = (unsigned)time->tm_wday < DAYS ? days[time->tm_wday] : "???";
    const char *month = (unsigned)time->tm_mon < MONTHS ? months[time->tm_mon] : "???";
    snprintf(own->date, sizeof own->date, "%.3s %.3s%3d %.2d:%.2d:%.2d %d\n", day, month, time->tm_mday,
             time->tm_hour, time->tm_min, time->tm_sec, time->tm_year + FIRST_YEAR);
    return own->date;
}

static struct tm *time_localtime(const time_t *seconds)
{
    struct esi_results *own = esi_results_in_place_of(original.localtime);
    return own ? time_to_local(seconds, own) : ((convert_function *)original.localtime)(seconds);
}

static struct tm *time_gmtime(const time_t *seconds)
{
    struct esi_results *own = esi_results_in_place_of(original.gmtime);
    if (!own)
        return ((convert_function *)original.gmtime)(seconds);
    const time_t copy = time_read(seconds);
    return gmtime_r(&copy, &own->time);
}

static char *time_asctime(const struct tm *time)
{
    struct esi_results *own = esi_results_in_place_of(original.asctime);
    return own ? time_to_text(time, own) : ((asctime_function *)original.asctime)(time);
}

static char *time_ctime(const time_t *seconds)
{
    struct esi_results *own = esi_results_in_place_of(original.ctime);
    if (!own)
        return ((ctime_function *)original.ctime)(seconds);
    return time_to_text(time_to_local(seconds, own), own);
}

/* Writes the first and the last field of `result`, which the conversion overwrites anyway. */
static struct tm *time_convert_checked(esi_function *convert, const time_t *seconds, struct tm *result)
{
    const time_t copy = time_read(seconds);
    volatile struct tm *touched = result;
    touched->tm_sec = 0;
    touched->tm_zone = NULL;
    return ((convert_r_function *)convert)(&copy, result);
}

static struct tm *time_localtime_r(const time_t *seconds, struct tm *result)
{
    return time_convert_checked(original.localtime_r, seconds, result);
}

static struct tm *time_gmtime_r(const time_t *seconds, struct tm *result)
{
    return time_convert_checked(original.gmtime_r, seconds, result);
}

#define ROW(f)                                                                       \
    {                                                                                \
        .name = #f, .replacement = (esi_function *)time_##f, .original = &original.f \
    }
static const struct esi_import time_rows[] = {
    ROW(localtime), ROW(gmtime), ROW(asctime), ROW(ctime), ROW(localtime_r), ROW(gmtime_r), {.name = NULL},
};

const struct esi_layer esi_time_layer = {
    .purpose = "gives each process its own result",
    .scope = ESI_SCOPE_MARKED,
    .rows = time_rows,
};
