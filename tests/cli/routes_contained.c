/* routes_contained.c - routes that test_routes.py adds to a new project: bugs in a library call and under a
 * mutex, and a leak. */
#include <pthread.h>

static void library_get(es_http *request)
{
    const size_t size =
        json_dumpb(json_null(), (char *)es_http_query(request, "to"), 9, JSON_ENCODE_ANY); /* bug */
    es_http_respond(request, size ? 204 : 400, NULL, "");
}

static void locked_get(es_http *request)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    pthread_mutex_lock(&lock);
    const size_t length = strlen(es_http_query(request, "name"));
    pthread_mutex_unlock(&lock);
    es_http_respond(request, length ? 204 : 400, NULL, "");
}

/* Crashes with a block of 200 MiB, unless it frees the last one. */
static void leak_get(es_http *request)
{
    static void *volatile blocks[10];
    static int count;
    if (!es_http_query(request, "free")) {
        blocks[count++] = malloc(200 << 20);
        abort();
    }
    free(blocks[--count]);
    es_http_respond(request, 204, NULL, "");
}
