/* routes_ordinary.c - ordinary bugs and ordinary C, which test_routes.py puts into routes.c of the template http. */
#include <assert.h>
#include <pthread.h>
#include <sqlite3.h>
#include <unistd.h>

/* ---- bugs ---- */

static void *hide(void *pointer)
{
    void *volatile hidden = pointer;
    return hidden;
}

static int recurse(int depth)
{
    char buffer[1000];
    return *(char *)hide(buffer) + (depth >= 0 ? recurse(depth + 1) : 0);
}

static void bug_run(const char *name, char *block)
{
    volatile int zero = 0;
    char local[4];
    if (strcmp(name, "null") == 0)
        *(char *)hide(NULL) = 1;
    if (strcmp(name, "heap_overflow") == 0)
        strcpy(hide(malloc(4)), name);
    if (strcmp(name, "local_overflow") == 0)
        strcpy(hide(local), name);
    if (strcmp(name, "bad_free") == 0)
        free(hide(local));
    if (strcmp(name, "double_free") == 0)
        free(hide(block));
    if (strcmp(name, "use_after_free") == 0)
        zero = *block;
    if (strcmp(name, "assertion") == 0)
        assert(zero);
    if (strcmp(name, "division") == 0)
        zero = 10 / zero;
    if (strcmp(name, "recursion") == 0)
        recurse(0);
    while (strcmp(name, "endless_allocation") == 0)
        hide(malloc(1 << 20));
}

static void file_close(void *file)
{
    fclose(file);
}

/* Holds memory, a stream and a descriptor when the bug strikes. */
static void bug_get(es_http *request)
{
    char *memory = memset(hide(malloc(30000)), 1, 30000);
    FILE *file = fopen("/dev/null", "we");
    (void)fputs("output", file);
    es_must(es_own(memory, free));
    es_must(es_own(file, file_close));
    es_must(es_own_fd(open("/dev/null", O_RDONLY | O_CLOEXEC)));
    char *block = malloc(10);
    free(hide(block));
    bug_run(es_http_param(request, "name"), block);
    health_get(request);
}

/* ---- what outlives its request; each route responds with "kept" ---- */

static void cache_get(es_http *request)
{
    static char *cache;
    cache = cache ? cache : strdup("kept");
    api_reply(request, 200, cache);
}

static void stream_get(es_http *request)
{
    static FILE *file;
    char text[5] = "";
    file = file ? file : fopen("kept", "re");
    rewind(file);
    api_reply(request, 200, fgets(text, sizeof text, file));
}

static void descriptor_get(es_http *request)
{
    static int fd;
    char text[5] = "";
    fd = fd ? fd : open("kept", O_RDONLY | O_CLOEXEC);
    api_reply(request, 200, pread(fd, text, 4, 0) == 4 ? text : "lost");
}

static char *once_text;

static void once_init(void)
{
    once_text = strdup("kept");
}

static void once_get(es_http *request)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, once_init);
    api_reply(request, 200, once_text);
}

static void environment_get(es_http *request)
{
    if (!getenv("ORDINARY"))
        putenv(strdup("ORDINARY=kept"));
    api_reply(request, 200, getenv("ORDINARY"));
}

/* SQLite keeps the text of a parameter, and frees it when the next one is bound. */
static void library_get(es_http *request)
{
    static sqlite3 *db;
    static sqlite3_stmt *statement;
    if (!db) {
        sqlite3_open(":memory:", &db);
        sqlite3_prepare_v2(db, "SELECT lower(?)", -1, &statement, NULL);
        sqlite3_bind_text(statement, 1, strdup("kept"), -1, free);
    }
    sqlite3_step(statement);
    const char *text = strdup((const char *)sqlite3_column_text(statement, 0));
    sqlite3_reset(statement);
    if (es_http_query(request, "replace"))
        sqlite3_bind_text(statement, 1, "kept", -1, SQLITE_STATIC);
    api_reply(request, 200, text);
}
