/* routes_failing.c - correct routes that a client or the database makes fail, for test_routes.py. Each holds a block
 * and a stream meanwhile. */
#include <malloc.h>

enum { HELD_BYTES = 100000 };

static _Atomic(int64_t) held_count, stored_count;

static void holding(es_http *request, void (*route)(es_http *request))
{
    char *volatile block = memset(malloc(HELD_BYTES), 1, HELD_BYTES);
    FILE *file = route ? fopen("/dev/null", "we") : NULL;
    held_count++;
    json_t *name;
    if (route)
        route(request);
    else if (api_field(request, "name", JSON_STRING, &name))
        abort();
    held_count--;
    if (file)
        fclose(file);
    free(block);
}

static void upload(es_http *request)
{
    char chunk[4096];
    int64_t size;
    while ((size = es_http_try_read(request, chunk, sizeof chunk)) > 0)
        continue;
    if (size < 0)
        return;
    stored_count++;
    es_http_respond(request, 204, NULL, "");
}

static void download(es_http *request)
{
    const es_bin chunk = es_bytes(es_alloc(HELD_BYTES), HELD_BYTES);
    es_err error = es_http_try_begin(request, 200, NULL);
    while (error == ES_OK)
        error = es_http_try_write(request, chunk);
}

static void failing_post(es_http *request)
{
    const char *how = es_http_param(request, "how");
    if (strcmp(how, "create") == 0)
        holding(request, items_create);
    else if (strcmp(how, "upload") == 0)
        holding(request, upload);
    else if (strcmp(how, "download") == 0)
        holding(request, download);
    else
        holding(request, NULL);
}

/* Only the template's own functions have allocated when this crashes. */
static void crash_post(es_http *request)
{
    json_t *name;
    if (api_field(request, "name", JSON_STRING, &name) && api_query(request, "SELECT 1"))
        abort();
}

static void held_get(es_http *request)
{
    const struct mallinfo2 heap = mallinfo2();
    api_reply(request, 200,
              ES_MAP("held", (int64_t)held_count, "stored", (int64_t)stored_count, "heap_kib",
                     (heap.uordblks + heap.hblkhd) >> 10));
}
