/* listener/response_counts.h - counts the responses of each ES_HTTP(), for the trials of its versions. Any thread.
 *
 * A probe's successes must not hide the errors of other requests. So a server has several *views* of its responses.
 * View 0 omits all probes, and each other view adds one of them. A view that has no probe yet equals view 0. */
#ifndef LISTENER_RESPONSE_COUNTS_H
#define LISTENER_RESPONSE_COUNTS_H

#include <stdbool.h>
#include <stdint.h>

/* All further servers, or probes of a server, count with the last. */
enum { ESI_COUNTED_SERVERS_MAX = 32, ESI_COUNTED_VIEWS = 5, ESI_COUNTED_NAME_BYTES = 64 };

/* Returns the index of the server with that C name, which is the same in all versions. Process only. */
int esi_response_counts_find_server(const char *server);

/* Returns the view of that server's probe with the route `pattern`. Process only. */
int esi_response_counts_find_probe(const char *server, const char *pattern);

/* `view` is that of the request's probe, or 0. Process only. */
void esi_response_counts_add(const char *server, int view, bool is_error);

/* Returns the name of the server for view 0, and otherwise the pattern of the probe. NULL: there is none yet. */
const char *esi_response_counts_name(int index, int view);

struct esi_response_counts {
    int64_t successes, errors;
};

/* Reads the counts since the OS process began. */
struct esi_response_counts esi_response_counts_read(int index, int view);

#endif
