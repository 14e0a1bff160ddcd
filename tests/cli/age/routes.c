/* routes.c - what shop.py adds to the routes of the template http: bugs, loads, and a measurement. */
#include <malloc.h>
#include <poll.h>
#include <pthread.h>

ES_ATOMS(ready, stop, only_consumer);

/* ---- the heap ---- */

static void blocks_free(int count, size_t size)
{
    for (int i = 0; i < count; i++) {
        void *volatile block = malloc(size);
        free(block);
    }
}

/* Small and large blocks have their own queues. Each gets more than it holds. */
static void *quarantine_fill(void *unused)
{
    blocks_free(512, 4096);
    blocks_free(3, 4 << 20);
    return unused;
}

/* Threads take the 16 quarantines of the guarded build in turn. One that fills slowly looks like a leak. */
static void quarantines_fill(void)
{
    enum { THREADS = 32 };
    for (int i = 0; i < THREADS; i++) {
        pthread_t thread;
        if (pthread_create(&thread, NULL, quarantine_fill, NULL) != 0)
            abort();
        pthread_join(thread, NULL);
    }
}

/* Responds with the bytes in use. It trims now, so that the resident size does not depend on the node's last trim. */
static void heap_get(es_http *request)
{
    quarantines_fill();
    malloc_trim(0);
    const struct mallinfo2 heap = mallinfo2();
    api_reply(request, 200, (int64_t)(heap.uordblks + heap.hblkhd));
}

/* ---- crashes ---- */

static void crash_post(es_http *request)
{
    const char *how = es_http_param(request, "how");
    char *volatile block = strcmp(how, "null") == 0 ? NULL : es_alloc(1);
    if (!api_query(request, "BEGIN"))
        return;
    if (strcmp(how, "abort") == 0)
        abort();
    block[1] = 1;
    es_http_respond(request, 204, NULL, "");
}

static es_answer counter_call(int64_t *count, es_term request, es_from from)
{
    return es_reply(++*count);
}

static es_answer counter_info(int64_t *count, es_term message)
{
    return es_ok();
}

ES_SERVER(counter, int64_t, .call = counter_call, .info = counter_info);

/* ---- SQLite ---- */

static void document_put(es_http *request)
{
    const int64_t bytes = strtol(es_http_param(request, "bytes"), NULL, 10);
    if (api_query(request, "REPLACE INTO items VALUES (1, hex(randomblob($1 / 2)), 0)", bytes))
        es_http_respond(request, 204, NULL, "");
}

/* Keeps its snapshot for some tens of milliseconds. */
static void report_get(es_http *request)
{
    const char *sql = "WITH RECURSIVE n(i) AS (SELECT count(*) FROM items UNION ALL"
                      " SELECT i + 1 FROM n WHERE i < 20000) SELECT count(*) FROM n";
    if (api_query(request, sql))
        es_http_respond(request, 204, NULL, "");
}

/* ---- a process that the node cannot search for pointers ---- */

static void consumer(void)
{
    if (es_register(only_consumer, es_self()) != ES_OK)
        return;
    for (;;)
        poll(NULL, 0, -1);
}

static void consumer_post(es_http *request)
{
    es_spawn(consumer);
    es_http_respond(request, 204, NULL, "");
}

/* ---- a daily peak ---- */

enum { SESSIONS = 1000, LASTING = 10, LASTING_DAYS = 10, BLOCKS_PER_SESSION = 4, SIZE_MAX_BYTES = 17000 };

/* Each power of two from 16 to 16,384 is equally likely. */
static size_t size_draw(unsigned *seed)
{
    const size_t power = (size_t)16 << rand_r(seed) % 11;
    return power + rand_r(seed) % 512;
}

static void session(es_term args)
{
    static const char zeros[SIZE_MAX_BYTES];
    es_pid parent;
    int64_t number;
    if (!es_match(args, ES_TUPLE(&parent, &number)))
        abort();
    unsigned seed = (unsigned)number;
    void *volatile blocks[BLOCKS_PER_SESSION];
    for (int i = 0; i < BLOCKS_PER_SESSION; i++) {
        const size_t size = size_draw(&seed);
        blocks[i] = memset(malloc(size), 1, size);
        memset(es_alloc(size), 1, size);
        es_send(es_self(), es_bytes(zeros, size_draw(&seed)));
    }
    es_send(parent, ready);
    es_receive
        es_case(stop) {
        }
    for (int i = 0; i < BLOCKS_PER_SESSION; i++)
        free(blocks[i]);
}

static void session_stop(es_pid pid)
{
    if (es_pid_is_none(pid))
        return;
    es_monitor(pid);
    es_send(pid, stop);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ES_ANY, ES_ANY, pid, ES_ANY)) {
        }
}

/* The sessions take about 50 MB. A few of them last for days, and so fragment the heap. */
static void peak_post(es_http *request)
{
    static es_pid sessions[SESSIONS], lasting[LASTING_DAYS][LASTING];
    static int64_t day;
    day++;
    for (int i = 0; i < SESSIONS; i++)
        sessions[i] = es_spawn(session, ES_TUPLE(es_self(), day * SESSIONS + i));
    for (int i = 0; i < SESSIONS; i++)
        es_receive
            es_case(ready) {
            }
    for (int i = 0; i < LASTING; i++) {
        es_pid *kept = &lasting[day % LASTING_DAYS][i];
        es_pid *chosen = &sessions[i * (SESSIONS / LASTING)];
        const es_pid oldest = *kept;
        *kept = *chosen;
        *chosen = oldest;
    }
    for (int i = 0; i < SESSIONS; i++)
        session_stop(sessions[i]);
    es_http_respond(request, 204, NULL, "");
}
