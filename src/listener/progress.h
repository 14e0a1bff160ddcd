/* listener/progress.h - measures for how long a client has taken no output.
 *
 * A socket accepts more output only when a third of its buffer is free, and that buffer may have megabytes. So a
 * write does not show the progress of a slow client, and the length of the socket's send queue does. */
#ifndef LISTENER_PROGRESS_H
#define LISTENER_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

/* All zero at first. */
struct esi_progress {
    int64_t written_bytes;   /* to the socket; the writer adds to it */
    int64_t delivered_bytes; /* at the last check */
    int64_t since_ns;        /* the first check that has found this number */
    bool is_checked;
};

/* The output in the socket that the peer has not acknowledged. 0 in a simulated world. */
int64_t esi_progress_undelivered(int fd);

/* Returns a number that changes when the client takes output. */
int64_t esi_progress_delivered(const struct esi_progress *p, int fd);

/* Returns the time since the last call that has found progress. */
int64_t esi_progress_stalled_ms(struct esi_progress *p, int fd);

/* The time between two such calls that suits a limit of `timeout_ms`. */
int64_t esi_progress_interval_ms(int64_t timeout_ms);

/* Makes the close of `fd` a reset: the system frees the output, and the client sees that it is incomplete. */
void esi_progress_abort(int fd);
void esi_progress_revoke_abort(int fd);

#endif
