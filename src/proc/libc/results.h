/* proc/libc/results.h - the memory in which a process gets the results that libc keeps in static variables.
 *
 * A result may be read after its process has ended, as libc's can. So a record is never freed or cleared: it
 * goes to the next process that needs one, and a field changes only when that process calls the function that
 * the field belongs to. There are as many records as processes have had one at the same time. */
#ifndef PROC_LIBC_RESULTS_H
#define PROC_LIBC_RESULTS_H

#include <netinet/in.h>
#include <time.h>
#include "platform/imports.h"

/* In glibc each of these functions has a result of its own. */
enum esi_lookup {
    ESI_GETPWNAM,
    ESI_GETPWUID,
    ESI_GETPWENT,
    ESI_GETGRNAM,
    ESI_GETGRGID,
    ESI_GETGRENT,
    ESI_GETHOSTBYNAME,
    ESI_GETHOSTBYNAME2,
    ESI_GETHOSTBYADDR,
    ESI_LOOKUP_COUNT
};

enum {
    ESI_DATE_BYTES = 72,   /* two names and five numbers of type int, with their separators */
    ESI_UNKNOWN_BYTES = 64 /* "Unknown error -2147483648", or a translation */
};

struct esi_results {
    struct esi_results *next_free;
    struct esi_results *older; /* chains all records, so that a leak checker finds them */
    char *token_position;      /* where strtok() goes on; NULL: the process has not begun a string */
    struct esi_lookup_entry *entries[ESI_LOOKUP_COUNT]; /* from malloc(), or NULL */
    struct tm time;                                     /* of localtime(), gmtime() and ctime() */
    char date[ESI_DATE_BYTES];                          /* of asctime() and ctime() */
    char address[INET_ADDRSTRLEN];
    char error[ESI_UNKNOWN_BYTES];
    char signal[ESI_UNKNOWN_BYTES];
};

/* Returns the record of the calling process, which gets one at the first call. NULL: the caller is no process,
 * or it has no record and cannot get one: without memory, in the runtime, or in the child of a fork(). Keeps
 * errno, and the caller stays on its thread. Any thread. */
struct esi_results *esi_results_get(void);

/* The same for a caller that will do the work of `original` itself. NULL also if `original` is not libc's: a
 * library that replaces the function must still be called. */
struct esi_results *esi_results_in_place_of(esi_function *original);

/* Takes the record of a process that has ended. In the runtime. */
void esi_results_give(struct esi_results *results);

#endif
