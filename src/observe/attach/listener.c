/* listener.c - serves the watchers that attach by pid.
 *
 * One thread accepts, and each connection has a thread that moves its packets.
 *
 * These threads have a descriptor table of their own. So they work when the program has used up its
 * descriptors, and a forked child inherits no socket. For the same reason they must not log or send, and no
 * descriptor of the node can wake them: they check for its stop every TICK_MS. They also end when a function of
 * es_in_all_threads() has failed in them. The next listener inherits the new rights from the watchdog.
 *
 * If the OS refuses a thread for a connection, the listener serves that connection itself. If it refuses the
 * listener's, the main thread is the listener, with the node's descriptors, and also runs the queries. */
#include "observe/attach/listener.h"

#include <endian.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>
#include "observe/attach/peer.h"
#include "observe/attach/protocol.h"
#include "observe/attach/session.h"
#include "observe/query.h"
#include "platform/all_threads.h"
#include "platform/clock.h"
#include "platform/random.h"
#include "platform/sanitize.h"
#include "platform/thread.h"
#include "platform/thread_clock.h"
#include "platform/valgrind.h"
#include "proc/node/attach.h"
#include "proc/node/main_thread.h"
#include "term/external.h"

enum { TICK_MS = 100, LINGER_MS = 2000, PACKET_MS = 30000, BACKLOG = 64 };

struct attached {
    int fd;
    struct esi_session *session; /* NULL: the slot is free */
    struct esi_thread thread;
};

static struct esi_thread listener_thread;
static bool has_thread;
static _Atomic(bool) has_main_thread, is_stopping;

static bool listener_must_end(void)
{
    return is_stopping || esi_all_threads_dismisses || (has_main_thread && esi_main_thread_is_needed());
}

static uint64_t deadline_after(uint64_t ms)
{
    return esi_clock_now_ns() + ms * ESI_NS_PER_MS;
}

static bool socket_is_ready(int fd, short events, int timeout_ms)
{
    return poll(&(struct pollfd){.fd = fd, .events = events}, 1, timeout_ms) > 0;
}

/* Reads (POLLIN) or writes (POLLOUT) all bytes. While the node stops it does not wait. */
static bool socket_transfer(int fd, short direction, void *bytes, size_t size, uint64_t deadline_ns)
{
    for (char *at = bytes; size > 0;) {
        const ssize_t count = direction == POLLIN ? recv(fd, at, size, 0) : send(fd, at, size, MSG_NOSIGNAL);
        if (count > 0) {
            at += count;
            size -= (size_t)count;
        } else if (count == 0 || errno != EAGAIN || listener_must_end() ||
                   esi_clock_now_ns() >= deadline_ns) {
            return false;
        } else {
            socket_is_ready(fd, direction, TICK_MS);
        }
    }
    return true;
}

static bool socket_send(int fd, struct esi_etf_packet packet)
{
    uint32_t head = htobe32((uint32_t)packet.size);
    const uint64_t deadline_ns = deadline_after(PACKET_MS);
    return socket_transfer(fd, POLLOUT, &head, sizeof head, deadline_ns) &&
           socket_transfer(fd, POLLOUT, packet.bytes, packet.size, deadline_ns);
}

static void socket_refuse(int fd, const char *reason)
{
    const struct esi_etf_packet error = esi_etf_error(reason);
    socket_send(fd, error);
    free(error.bytes);
}

/* ---- one connection ---- */

static bool attached_receive(int fd, struct esi_etf_packet *out)
{
    uint32_t head;
    if (!socket_transfer(fd, POLLIN, &head, sizeof head, ESI_NO_DEADLINE))
        return false;
    out->size = be32toh(head);
    if (out->size > ESI_REQUEST_BYTES_MAX) {
        socket_refuse(fd, "the request is larger than 1 MiB");
        return false;
    }
    out->bytes = malloc(out->size + 1);
    if (out->bytes && socket_transfer(fd, POLLIN, out->bytes, out->size, deadline_after(PACKET_MS)))
        return true;
    free(out->bytes);
    return false;
}

static bool attached_serve_one(const struct attached *a)
{
    struct esi_etf_packet packet;
    if (!attached_receive(a->fd, &packet))
        return false;
    esi_session_ask(a->session, packet, esi_attach_restriction());
    while (!esi_session_take(a->session, TICK_MS, &packet))
        if (esi_all_threads_dismisses || socket_is_ready(a->fd, POLLHUP, 0))
            return false;
    const bool is_sent = socket_send(a->fd, packet);
    free(packet.bytes);
    return is_sent;
}

/* `counted_ns` belongs to the calling thread: esi_query_count_cpu(). */
static void attached_serve(const struct attached *a, int64_t *counted_ns)
{
    uint8_t empty_map[] = {ESI_EXTERNAL_VERSION, ESI_EXT_MAP, 0, 0, 0, 0};
    if (socket_send(a->fd, (struct esi_etf_packet){empty_map, sizeof empty_map}))
        while (!listener_must_end() && attached_serve_one(a))
            esi_query_count_cpu(counted_ns);
    if (esi_all_threads_dismisses)
        socket_refuse(a->fd, "the node has dropped privileges: attach again");
    esi_session_close(a->session);
    close(a->fd);
}

static void attached_main(void *argument)
{
    int64_t counted_ns = 0;
    attached_serve(argument, &counted_ns);
}

static bool attached_open_thread(struct attached *a)
{
    esi_all_threads_lock();
    const es_err error = esi_thread_open(attached_main, a, "engset-socket", NULL, &a->thread);
    esi_all_threads_unlock();
    return error == ES_OK;
}

/* Returns NULL, or why the peer is refused. */
static const char *attached_start(struct attached all[ESI_WATCHERS_MAX], int fd, int64_t *counted_ns)
{
    char name[64];
    struct ucred peer;
    if (getsockopt(fd, SOL_SOCKET, SO_PEERCRED, &peer, &(socklen_t){sizeof peer}) != 0)
        return "the node cannot read the watcher's credentials";
    const char *refusal = esi_attach_refusal(&peer);
    if (refusal)
        return refusal;
    struct attached *a = all;
    while (a < all + ESI_WATCHERS_MAX && a->session)
        a++;
    if (a == all + ESI_WATCHERS_MAX)
        return ESI_TOO_MANY_WATCHERS;
    (void)snprintf(name, sizeof name, "user %u, OS process %d", (unsigned)peer.uid, (int)peer.pid);
    a->fd = fd;
    refusal = has_main_thread ? esi_session_open_here(name, fd, &a->session)
                              : esi_session_open(name, ES_NO_PID, &a->session);
    if (refusal)
        return refusal;
    if (has_main_thread || !attached_open_thread(a)) {
        attached_serve(a, counted_ns);
        a->session = NULL;
    }
    return NULL;
}

/* ---- the listener ---- */

/* The address is published after bind(), so that no other user can take it first. */
static int listener_open(void)
{
    char name[ESI_THREAD_NAME_BYTES];
    struct sockaddr_un address;
    /* These tools assume that all threads have one descriptor table. */
    if (!has_main_thread && !ESI_TSAN && !esi_valgrind_is_running()) {
        esi_all_threads_lock();
        (void)esi_thread_unshare_descriptors(); /* else the table stays shared */
        esi_all_threads_unlock();
    }
    (void)snprintf(name, sizeof name, ESI_ATTACH_LISTENER "%08x", (unsigned)esi_random_u64());
    const socklen_t size = esi_attach_address(name, &address);
    const int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0 || (bind(fd, (struct sockaddr *)&address, size) == 0 && listen(fd, BACKLOG) == 0 &&
                   pthread_setname_np(pthread_self(), name) == 0))
        return fd;
    close(fd);
    return -1;
}

static void listener_accept(int listener, struct attached all[ESI_WATCHERS_MAX], int64_t *counted_ns)
{
    const int fd = accept4(listener, NULL, NULL, SOCK_CLOEXEC | SOCK_NONBLOCK);
    if (fd < 0) {
        socket_is_ready(-1, 0, TICK_MS); /* pauses, since the listener stays ready */
        return;
    }
    const char *refusal = attached_start(all, fd, counted_ns);
    if (refusal) {
        socket_refuse(fd, refusal); /* it fits into the buffer of a new socket */
        close(fd);
    }
}

static bool listener_has_watchers(const struct attached all[ESI_WATCHERS_MAX])
{
    for (int i = 0; i < ESI_WATCHERS_MAX; i++)
        if (all[i].session)
            return true;
    return false;
}

static void listener_main(void *unused)
{
    struct attached all[ESI_WATCHERS_MAX] = {0};
    int64_t counted_ns = has_main_thread ? esi_thread_cpu_ns(esi_thread_id()) : 0;
    (void)unused;
    const int fd = listener_open();
    if (fd < 0)
        return;
    for (uint64_t end_ns = deadline_after(LINGER_MS); !listener_must_end();) {
        const bool is_called = socket_is_ready(fd, POLLIN, TICK_MS);
        for (int i = 0; i < ESI_WATCHERS_MAX; i++)
            if (all[i].session && pthread_tryjoin_np(all[i].thread.handle, NULL) == 0)
                all[i].session = NULL;
        if (is_called)
            listener_accept(fd, all, &counted_ns);
        esi_query_count_cpu(&counted_ns);
        if (listener_has_watchers(all))
            end_ns = deadline_after(LINGER_MS);
        else if (esi_clock_now_ns() >= end_ns)
            break;
    }
    close(fd);
    for (int i = 0; i < ESI_WATCHERS_MAX; i++)
        if (all[i].session)
            esi_thread_join(&all[i].thread);
    esi_watchdog_request_update(); /* frees the sessions */
}

/* The thread's name, which shows the address meanwhile, is also that of the OS process. */
static void listener_main_borrowed(void *unused)
{
    char name[ESI_THREAD_NAME_BYTES];
    if (prctl(PR_GET_NAME, name) == 0) {
        listener_main(unused);
        (void)prctl(PR_SET_NAME, name); /* it has had that name */
    }
    has_main_thread = false;
}

void esi_attach_listener_start(void)
{
    if (has_main_thread || (has_thread && pthread_tryjoin_np(listener_thread.handle, NULL) != 0))
        return;
    esi_all_threads_dismisses = false;
    has_thread = esi_thread_open(listener_main, NULL, "engset-listen", NULL, &listener_thread) == ES_OK;
    if (has_thread)
        return;
    has_main_thread = true; /* before that thread reads it */
    if (!esi_main_thread_lend(listener_main_borrowed, NULL))
        has_main_thread = false;
}

void esi_attach_listener_stop(void)
{
    is_stopping = true;
    if (has_thread)
        esi_thread_join(&listener_thread);
    has_thread = false;
    is_stopping = false;
}
