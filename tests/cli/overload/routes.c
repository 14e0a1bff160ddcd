/* routes.c - correct routes that shop.py adds to a new project. Each holds one kind of resource while it works.
 *
 *   ?port=N       the work is a call of the backend at that port
 *   ?ms=N         the work is a sleep
 *   ?check=1      a late handler skips the work
 *   ?limit_ms=N   the time limit of this request */
#include <arpa/inet.h>
#include <curl/curl.h>
#include <pthread.h>
#include <semaphore.h>
#include <unistd.h>

enum { PERMITS = 4, HANDLES = 4, CALL_MS = 5000 };

static sem_t permits;
static _Atomic bool skips_work;

__attribute__((constructor)) static void routes_init(void)
{
    sem_init(&permits, 0, PERMITS);
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

static int query_number(es_http *request, const char *name)
{
    return atoi(es_http_query(request, name) ?: "0");
}

static void request_set_limit(es_http *request)
{
    const int limit_ms = query_number(request, "limit_ms");
    if (limit_ms)
        es_http_configure(request, .request_ms = limit_ms);
}

static void request_finish(es_http *request, bool has_worked)
{
    es_http_respond(request, has_worked ? 204 : 502, NULL, "");
}

/* ---- the work ---- */

static bool backend_read(int port)
{
    const struct sockaddr_in address = {
        .sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int fd = socket(AF_INET, SOCK_STREAM, 0);
    if (fd < 0)
        return false;
    char response[100];
    ssize_t size = -1;
    if (connect(fd, (const struct sockaddr *)&address, sizeof address) == 0)
        size = read(fd, response, sizeof response);
    close(fd);
    return size > 0;
}

static bool backend_curl(int port)
{
    char url[sizeof "http://127.0.0.1:65535/"];
    snprintf(url, sizeof url, "http://127.0.0.1:%d/", port);
    CURL *curl = curl_easy_init();
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(curl, CURLOPT_PROXY, "");
    const CURLcode result = curl_easy_perform(curl);
    curl_easy_cleanup(curl);
    return result == CURLE_OK;
}

static bool work_run(bool (*call)(int port), int port, int sleep_ms)
{
    if (skips_work)
        return true;
    if (sleep_ms)
        es_sleep(sleep_ms);
    return port == 0 || call(port);
}

static bool request_work(es_http *request, bool (*call)(int port))
{
    if (query_number(request, "check") && es_http_is_late(request))
        return false;
    return work_run(call, query_number(request, "port"), query_number(request, "ms"));
}

/* ---- the resources ---- */

static void read_get(es_http *request)
{
    request_finish(request, request_work(request, backend_read));
}

static void curl_get(es_http *request)
{
    request_finish(request, request_work(request, backend_curl));
}

static void mutex_get(es_http *request)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    request_set_limit(request);
    pthread_mutex_lock(&mutex);
    const bool has_worked = request_work(request, backend_read);
    pthread_mutex_unlock(&mutex);
    request_finish(request, has_worked);
}

static void es_mutex_get(es_http *request)
{
    static es_mutex mutex;
    const es_err error = es_mutex_lock(&mutex);
    (void)error; /* the lock guards no data, so the exit of an owner does no harm */
    const bool has_worked = request_work(request, backend_read);
    es_mutex_unlock(&mutex);
    request_finish(request, has_worked);
}

static void semaphore_get(es_http *request)
{
    request_set_limit(request);
    while (sem_wait(&permits) != 0)
        continue;
    const bool has_worked = request_work(request, backend_read);
    sem_post(&permits);
    request_finish(request, has_worked);
}

static struct {
    pthread_mutex_t mutex;
    pthread_cond_t has_handle;
    _Atomic int handles;
} pool = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, HANDLES};

static void pool_get(es_http *request)
{
    request_set_limit(request);
    pthread_mutex_lock(&pool.mutex);
    while (pool.handles == 0)
        pthread_cond_wait(&pool.has_handle, &pool.mutex);
    pool.handles--;
    pthread_mutex_unlock(&pool.mutex);

    const bool has_worked = request_work(request, backend_read);

    pthread_mutex_lock(&pool.mutex);
    pool.handles++;
    pthread_cond_signal(&pool.has_handle);
    pthread_mutex_unlock(&pool.mutex);
    request_finish(request, has_worked);
}

typedef struct {
    int unused;
} clerk;

static es_answer clerk_call(clerk *self, es_term call, es_from from)
{
    int64_t port, sleep_ms;
    if (!es_match(call, ES_TUPLE(&port, &sleep_ms)))
        return es_unknown(call);
    const bool has_worked = work_run(backend_read, (int)port, (int)sleep_ms);
    return es_reply(has_worked);
}

ES_SERVER(clerk_server, clerk, .call = clerk_call);
ES_ATOM(clerk_name, "clerk");

/* The server cannot ask whether its caller is late, so ?check=1 has no effect. */
static void mailbox_get(es_http *request)
{
    es_term reply;
    const es_err error = es_try_call(
        clerk_name, ES_TUPLE(query_number(request, "port"), query_number(request, "ms")), CALL_MS, &reply);
    request_finish(request, error == ES_OK && es_is(reply, es_am_true));
}

static void sql_get(es_http *request)
{
    if (!api_query(request, "BEGIN"))
        return;
    request_set_limit(request);
    if (!request_work(request, backend_read))
        request_finish(request, false);
    else if (api_query(request, "COMMIT"))
        request_finish(request, true);
}

/* ---- after a cell ---- */

/* Lets each backlog drain immediately. */
static void drain_get(es_http *request)
{
    skips_work = true;
    request_finish(request, true);
}

/* Succeeds if no permit or handle is taken, or lost. */
static void intact_get(es_http *request)
{
    int permit_count;
    sem_getvalue(&permits, &permit_count);
    request_finish(request, permit_count == PERMITS && pool.handles == HANDLES);
}
