/* fetch/session.h - a multi handle of libcurl, with its connection to one server.
 *
 * Only one thread at a time may use a multi handle. So each request has a session of its own, and the node keeps the
 * idle ones for further requests to the same server. Call these functions in es_uninterrupted(). Any thread. */
#ifndef FETCH_SESSION_H
#define FETCH_SESSION_H

#include <curl/curl.h>
#include <poll.h>

/* libcurl tries a few addresses at a time, and waits for its resolver by a socket. */
enum { ESI_FETCH_SOCKETS_MAX = 16 };

struct esi_fetch_session {
    CURLM *multi;
    curl_socket_t idle_fd;                        /* of its connection, between two transfers */
    struct pollfd sockets[ESI_FETCH_SOCKETS_MAX]; /* what libcurl waits for; a free entry has the fd -1 */
    char origin[];                                /* scheme://host:port */
};

/* Returns the newest idle session for `origin`, or a new one. NULL: there is no memory or no descriptor. */
struct esi_fetch_session *esi_fetch_session_take(const char *origin);

/* Keeps a session whose transfer has left the connection `fd` open, and closes the oldest one if too many are idle. */
void esi_fetch_session_give(struct esi_fetch_session *session, curl_socket_t fd);

void esi_fetch_session_close(struct esi_fetch_session *session);

#endif
