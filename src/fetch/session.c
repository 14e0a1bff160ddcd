/* session.c - creates sessions, and keeps the idle ones. */
#include "fetch/session.h"

#include <errno.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

enum { IDLE_MAX = 64 };

static struct {
    pthread_mutex_t lock;                    /* guards the other fields; no other lock is taken under it */
    struct esi_fetch_session *all[IDLE_MAX]; /* the oldest first */
    size_t count;
} idle = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct pollfd *session_find_socket(struct esi_fetch_session *session, int fd)
{
    for (size_t i = 0; i < ESI_FETCH_SOCKETS_MAX; i++) {
        if (session->sockets[i].fd == fd)
            return &session->sockets[i];
    }
    return NULL;
}

/* libcurl's CURLMOPT_SOCKETFUNCTION. The result -1 fails the transfer. */
static int session_watch(CURL *, curl_socket_t fd, int what, void *argument, void *)
{
    struct pollfd *entry = session_find_socket(argument, fd) ?: session_find_socket(argument, -1);
    if (!entry)
        return -1;
    *entry = (struct pollfd){.fd = -1};
    if (what == CURL_POLL_REMOVE || what == CURL_POLL_NONE)
        return 0;
    entry->fd = fd;
    if (what & CURL_POLL_IN)
        entry->events |= POLLIN;
    if (what & CURL_POLL_OUT)
        entry->events |= POLLOUT;
    return 0;
}

static struct esi_fetch_session *session_open(const char *origin)
{
    const size_t origin_bytes = strlen(origin) + 1;
    struct esi_fetch_session *session = malloc(sizeof *session + origin_bytes);
    if (!session)
        return NULL;
    session->multi = curl_multi_init();
    if (!session->multi) {
        free(session);
        return NULL;
    }
    memcpy(session->origin, origin, origin_bytes);
    for (size_t i = 0; i < ESI_FETCH_SOCKETS_MAX; i++)
        session->sockets[i] = (struct pollfd){.fd = -1};
    curl_multi_setopt(session->multi, CURLMOPT_SOCKETFUNCTION, session_watch);
    curl_multi_setopt(session->multi, CURLMOPT_SOCKETDATA, session);
    return session;
}

void esi_fetch_session_close(struct esi_fetch_session *session)
{
    curl_multi_cleanup(session->multi);
    free(session);
}

/* With the lock. */
static struct esi_fetch_session *idle_remove(size_t index)
{
    struct esi_fetch_session *session = idle.all[index];
    idle.count--;
    for (size_t i = index; i < idle.count; i++)
        idle.all[i] = idle.all[i + 1];
    return session;
}

static struct esi_fetch_session *idle_take(const char *origin)
{
    struct esi_fetch_session *session = NULL;
    pthread_mutex_lock(&idle.lock);
    for (size_t i = idle.count; i > 0; i--) {
        if (strcmp(idle.all[i - 1]->origin, origin) == 0) {
            session = idle_remove(i - 1);
            break;
        }
    }
    pthread_mutex_unlock(&idle.lock);
    return session;
}

/* A server that ends an idle connection may first send a 408, or the alert of TLS. libcurl 7.88 then takes the connection
 * for alive, and those bytes for the response to the next request. */
struct esi_fetch_session *esi_fetch_session_take(const char *origin)
{
    struct esi_fetch_session *session;
    while ((session = idle_take(origin))) {
        char byte;
        if (recv(session->idle_fd, &byte, 1, MSG_PEEK | MSG_DONTWAIT) < 0 && errno == EAGAIN)
            return session;
        esi_fetch_session_close(session);
    }
    return session_open(origin);
}

void esi_fetch_session_give(struct esi_fetch_session *session, curl_socket_t fd)
{
    session->idle_fd = fd;
    pthread_mutex_lock(&idle.lock);
    struct esi_fetch_session *oldest = idle.count == IDLE_MAX ? idle_remove(0) : NULL;
    idle.all[idle.count++] = session;
    pthread_mutex_unlock(&idle.lock);
    if (oldest)
        esi_fetch_session_close(oldest);
}
