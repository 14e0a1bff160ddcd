/* routes_hanging.c - routes that test_routes.py adds to a new project: a backend that hangs, a lock in front
 * of it, and a lock that is never released. */
#include <errno.h>
#include <pthread.h>
#include <sys/eventfd.h>
#include <unistd.h>

static int backend;
static _Atomic int waiting_count;

/* Makes the backend hang, until DELETE. */
static void backend_put(es_http *request)
{
    backend = eventfd(0, EFD_SEMAPHORE);
    es_http_respond(request, 204, NULL, "");
}

static void backend_delete(es_http *request)
{
    es_http_respond(request, eventfd_write(backend, INT32_MAX) == 0 ? 204 : 500, NULL, "");
}

/* A destructor, since a kill may find the handler in its own code, just after read() has returned. */
static void waiting_end(void *count)
{
    --*(_Atomic int *)count;
}

static void backend_get(es_http *request)
{
    eventfd_t count;
    es_http_configure(request, .request_ms = atoi(es_http_query(request, "limit_ms")));
    es_must(es_own((void *)&waiting_count, waiting_end));
    waiting_count++;
    ssize_t size;
    do /* as a library would, so that a kill strands the handler */
        size = read(backend, &count, sizeof count);
    while (size < 0 && errno == EINTR);
    es_http_respond(request, size > 0 ? 204 : 500, NULL, "");
}

static void waiting_get(es_http *request)
{
    api_reply(request, 200, (int)waiting_count);
}

static void locked_backend_get(es_http *request)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    es_http_configure(request, .request_ms = atoi(es_http_query(request, "limit_ms")));
    pthread_mutex_lock(&lock);
    backend_get(request);
    pthread_mutex_unlock(&lock);
}

static pthread_rwlock_t gate = PTHREAD_RWLOCK_INITIALIZER;

/* Forgets the unlock, which DELETE makes up for. */
static void gate_put(es_http *request)
{
    pthread_rwlock_rdlock(&gate);
    es_http_respond(request, 204, NULL, "");
}

static void gate_delete(es_http *request)
{
    pthread_rwlock_unlock(&gate);
    es_http_respond(request, 204, NULL, "");
}

static void gate_get(es_http *request)
{
    es_http_configure(request, .request_ms = 100);
    pthread_rwlock_wrlock(&gate);
    pthread_rwlock_unlock(&gate);
    es_http_respond(request, 204, NULL, "");
}
