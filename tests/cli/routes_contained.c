/* routes_contained.c - routes that test_routes.py adds to a new project: bugs in a library call and under a
 * mutex, stuck requests, and a leak. */
#include <pthread.h>

static void library_get(es_http *request)
{
    const size_t size =
        json_dumpb(json_null(), (char *)es_http_query(request, "to"), 9, JSON_ENCODE_ANY); /* bug */
    es_http_reply(request, size ? 204 : 400, NULL, "");
}

static void locked_get(es_http *request)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    const size_t length = strlen(es_http_query(request, "name"));
    pthread_mutex_unlock(&lock);
    es_http_reply(request, length ? 204 : 400, NULL, "");
}

static pthread_rwlock_t gate = PTHREAD_RWLOCK_INITIALIZER;
static _Atomic bool is_open;

static void gate_keep(void)
{
    pthread_rwlock_rdlock(&gate);
    while (!is_open)
        es_sleep(10);
    pthread_rwlock_unlock(&gate);
}

/* ?close keeps all requests waiting, until ?open. */
static void gate_get(es_http *request)
{
    is_open |= es_http_query(request, "open") != NULL;
    if (es_http_query(request, "close")) {
        es_spawn(gate_keep);
        while (pthread_rwlock_trywrlock(&gate) == 0) {
            pthread_rwlock_unlock(&gate);
            es_sleep(1);
        }
    } else if (!is_open) {
        es_http_configure(request, .request_ms = 100);
        pthread_rwlock_wrlock(&gate);
        pthread_rwlock_unlock(&gate);
    }
    es_http_reply(request, 204, NULL, "");
}

/* Crashes with a block of 2 MB, unless it frees the last one. */
static void leak_get(es_http *request)
{
    static void *volatile block;
    if (!es_http_query(request, "free")) {
        block = malloc(2000000);
        abort();
    }
    free(block);
    es_http_reply(request, 204, NULL, "");
}
