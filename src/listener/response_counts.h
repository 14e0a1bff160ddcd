/* listener/response_counts.h - counts the responses of each ES_HTTP(), for the trials of its versions. Any thread. */
#ifndef LISTENER_RESPONSE_COUNTS_H
#define LISTENER_RESPONSE_COUNTS_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_COUNTED_SERVERS_MAX = 32 }; /* all further ones count with the last */

/* Counts for the server with that C name, which is the same in all versions. Process only. */
void esi_response_counts_add(const char *server, bool is_error);

struct esi_response_counts {
    int64_t successes, errors;
};

/* Reads the counts since the OS process began. A server keeps its `index`. */
struct esi_response_counts esi_response_counts_read(int index);

#endif
