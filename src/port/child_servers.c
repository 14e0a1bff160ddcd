/* child_servers.c - selects the server that starts the next child, and replaces it when needed. */
#include "port/child_servers.h"

#include <errno.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>
#include "base/alloc.h"
#include "base/log.h"
#include "platform/os.h"
#include "platform/thread.h"
#include "proc/node/hooks.h"
#include "proc/process/process.h"

struct server {
    struct server *next; /* next replaced server */
    int socket, pid;
    struct esi_inherited inherited;
    /* A server may end at any time, and is not to stay as a zombie. Without this thread it stays until the next
     * child starts. */
    struct esi_thread reaper;
    bool has_reaper;
    bool has_left_one; /* written by the reaper */
    _Atomic(bool) is_reaped;
};

static struct {
    pthread_mutex_t lock; /* guards this struct; no other lock is taken under it */
    struct server *current;
    struct server *replaced;
    /* Holds a descriptor for the first server, so that the first child leaves the node with as many as it had.
     * -1: none. */
    int reserved;
} servers = {.lock = PTHREAD_MUTEX_INITIALIZER, .reserved = -1};

/* ---------------------------------------------------------------- starting and replacing servers */

static void server_reap(void *server)
{
    struct server *s = server;
    s->has_left_one = !esi_child_server_wait(s->pid);
    s->is_reaped = true;
}

/* The caller of this function and of those below holds the lock, or the node has no threads. */
static void child_servers_release_reserved(void)
{
    if (servers.reserved >= 0)
        close(servers.reserved);
    servers.reserved = -1;
}

static es_err child_servers_begin(const struct esi_inherited *now)
{
    struct server *s = esi_alloc_zeroed(1, sizeof *s);
    if (!s)
        return ES_ENOMEM;
    child_servers_release_reserved();
    es_err error = esi_child_server_begin(&s->socket, &s->pid);
    if (error != ES_OK) {
        int code = *es_errno();
        esi_free(s);
        *es_errno() = code;
        return error;
    }
    s->has_reaper = esi_thread_open(server_reap, s, "engset-reaper", NULL, &s->reaper) == ES_OK;
    s->inherited = *now;
    servers.current = s;
    return ES_OK;
}

/* Shuts down sending to the current server, in every OS process that has the socket. The socket stays open,
 * since the server stops its children when it is closed. */
static void replace_current(void)
{
    struct server *s = servers.current;
    (void)shutdown(s->socket, SHUT_WR); /* fails if the server has ended */
    s->next = servers.replaced;
    servers.replaced = s;
    servers.current = NULL;
}

static bool server_has_ended(struct server *s)
{
    return s->has_reaper ? s->is_reaped : waitpid(s->pid, NULL, __WALL | WNOHANG) != 0;
}

static void forget_ended(void)
{
    if (servers.current && servers.current->is_reaped)
        replace_current();
    for (struct server **at = &servers.replaced; *at;) {
        struct server *s = *at;
        if (!server_has_ended(s)) {
            at = &s->next;
            continue;
        }
        *at = s->next;
        if (s->has_reaper)
            esi_thread_join(&s->reaper);
        close(s->socket);
        esi_free(s);
    }
}

void esi_child_servers_replace(void)
{
    pthread_mutex_lock(&servers.lock);
    if (servers.current)
        replace_current();
    pthread_mutex_unlock(&servers.lock);
}

/* ---------------------------------------------------------------- asking */

es_err esi_child_servers_ask(const struct esi_inherited *now, const int fds[ESI_CHILD_FDS])
{
    enum { TRIES = 4 }; /* the server may have been killed, and the next one, too */
    es_err error = ES_EOS;
    pthread_mutex_lock(&servers.lock);
    forget_ended();
    if (servers.current && !esi_inherit_suffices(&servers.current->inherited, now))
        replace_current();
    for (int i = 0; i < TRIES && error == ES_EOS; i++) {
        error = servers.current ? ES_OK : child_servers_begin(now);
        if (error != ES_OK)
            break;
        error = esi_child_server_ask(servers.current->socket, fds);
        if (error == ES_ECLOSED) {
            replace_current();
            error = ES_EOS;
        } else if (error == ES_EOS) {
            break;
        }
    }
    pthread_mutex_unlock(&servers.lock);
    return error;
}

/* ---------------------------------------------------------------- starting and ending with the node */

static void child_servers_before_threads(void)
{
    esi_os_keep_standard(); /* the node opens its first descriptor here */
    servers.reserved = eventfd(0, EFD_CLOEXEC);
}

static void child_servers_after_threads(void)
{
    pthread_mutex_lock(&servers.lock);
    child_servers_release_reserved();
    if (servers.current)
        replace_current();
    struct server *all = servers.replaced;
    servers.replaced = NULL;
    pthread_mutex_unlock(&servers.lock);
    for (struct server *s = all; s; s = s->next)
        close(s->socket); /* close all sockets first, so that the grace times run at the same time */
    while (all) {
        struct server *s = all;
        all = s->next;
        if (s->has_reaper)
            esi_thread_join(&s->reaper);
        else
            server_reap(s);
        if (s->has_left_one)
            esi_log(ESI_LOG_WARNING, "a child program was left running: it now belongs to another user, and "
                                     "the node may not signal it (CAP_KILL)");
        esi_free(s);
    }
}

static struct esi_node_hooks hooks = {.before_threads = child_servers_before_threads,
                                      .after_threads = child_servers_after_threads};

__attribute__((constructor(150))) static void child_servers_register(void)
{
    esi_node_hooks_add(&hooks);
}
