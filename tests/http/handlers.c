/* handlers.c - the application of test_handlers.py: forms, proxies, files and errors. */
#include <engset.h>
#include <engset/http.h>
#include <stdio.h>
#include <unistd.h>

enum { PIECE_BYTES = 64 << 10, SHORT_MS = 100, LARGE_BYTES = 50000000 };

static void values_write(es_http *request, const char *const *values)
{
    for (; *values; values++) {
        if (es_http_try_write(request, ES_BINARY(*values, "|")) != ES_OK)
            return;
    }
}

static void fields_any(es_http *request)
{
    const char *const *values;
    if (es_http_try_form_values(request, "a", &values) != ES_OK)
        return;
    if (es_http_try_begin(request, 200, NULL) != ES_OK)
        return;
    values_write(request, es_http_query_values(request, "a"));
    values_write(request, values);
}

static void upload_store(es_http *request, const char *path)
{
    char piece[PIECE_BYTES];
    const int fd = es_must(es_file_open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600));
    for (int64_t size; (size = es_http_try_read(request, piece, sizeof piece)) > 0;)
        es_must(es_file_write(fd, piece, (size_t)size));
}

/* Returns the field `a`, or "-". */
static const char *field_get(es_http *request)
{
    const char *value = NULL;
    return es_http_try_form(request, "a", &value) == ES_OK && value ? value : "-";
}

/* Responds with a line for each file, and one for the end. Each shows what is known of the field `a`. */
static void upload_post(es_http *request)
{
    char text[1000], *to = text;
    const es_http_upload *file;
    if (es_http_query(request, "whole"))
        field_get(request);
    while (es_http_try_next_upload(request, &file) == ES_OK && file) {
        to += snprintf(to, sizeof text / 4, "%s %s %s %s\n", file->name, file->filename, file->type,
                       field_get(request));
        if (strcmp(file->name, "skipped") != 0)
            upload_store(request, file->filename);
    }
    snprintf(to, sizeof text / 4, "end %s", field_get(request));
    es_http_respond(request, 200, "text/plain; charset=utf-8", text);
}

static void page_get(es_http *request)
{
    es_http_respond(request, 200, "text/html; charset=utf-8",
                    "<form method=post action=/upload enctype=multipart/form-data>"
                    "<input name=a value=Zürich><input type=file name=f><input type=file name=none></form>");
}

static void body_post(es_http *request)
{
    es_http_configure(request, .body_bytes_max = 9000000);
    es_bin body;
    if (es_http_try_body(request, &body) != ES_OK)
        return;
    es_http_respond(request, 204, NULL, "");
}

static void client_get(es_http *request)
{
    char peer[128];
    const es_address address = es_http_peer(request);
    es_address_print(&address, peer, sizeof peer);
    es_http_set_cookie(request, "a", "b", 1);
    es_http_respond(request, 200, NULL, ES_BINARY(es_http_scheme(request), " ", peer));
}

static void file_get(es_http *request)
{
    if (es_http_query(request, "type"))
        es_http_add_header(request, "Content-Type", es_http_query(request, "type"));
    es_http_respond_file(request, ".", es_http_param(request, "name"));
}

static void large_get(es_http *request)
{
    es_http_respond(request, 200, NULL, es_bytes(es_alloc(LARGE_BYTES), LARGE_BYTES));
}

static void library_hang(void *unused)
{
    (void)unused;
    pause();
}

static void blocking_get(es_http *request)
{
    for (int i = 0; i < 40; i++)
        if (es_blocking(library_hang, &i, sizeof i, es_deadline_in_ms(10)) != ES_ETIMEOUT)
            es_exit(es_am_error);
    es_http_respond(request, 204, NULL, "");
}

static void cleanup_fail(void *unused)
{
    (void)unused;
    es_exit(es_am_error);
}

static void cleanup_receive(void *unused)
{
    (void)unused;
    es_receive {
        es_case(es_am_ok) {
        }
    }
}

static void fail_get(es_http *request)
{
    const char *how = es_http_param(request, "how");
    es_http_add_header(request, "X-Handler", "1");
    if (strcmp(how, "header") == 0)
        es_http_add_header(request, "Date", "now");
    if (strcmp(how, "exit") == 0)
        es_exit(es_am_error);
    if (strcmp(how, "hang") == 0) {
        es_http_configure(request, .request_ms = SHORT_MS);
        es_sleep(ES_INFINITY);
    }
    es_defer(strcmp(how, "receive") == 0 ? cleanup_receive : cleanup_fail, NULL);
    es_http_respond(request, 201, NULL, "");
    es_exit(es_am_shutdown);
}

static void site_before(es_http *request)
{
    es_http_add_header(request, "Access-Control-Allow-Origin", "*");
    es_http_add_header(request, "Cache-Control", "max-age=60");
    es_http_add_header(request, "Content-Language", "en");
    es_http_add_header(request, "Request-Id", es_http_path(request));
    const char *id = es_http_header(request, "Id");
    if (id)
        es_http_add_header(request, "x-request-id", id);
    if (strcmp(es_http_path(request), "/fail/before") == 0)
        es_exit(es_am_error);
}

static const es_http_route routes[] = {
    {"GET /", page_get},
    {"/fields", fields_any},
    {"POST /upload", upload_post},
    {"POST /body", body_post},
    {"GET /client", client_get},
    {"GET /files/{name...}", file_get},
    {"GET /large", large_get},
    {"GET /blocking", blocking_get},
    {"GET /fail/{how}", fail_get},
    {"BAN /", page_get},
    {"/fail/any", page_get},
    {"GET /fail/", page_get},
    {"GET /fail/{rest...}", page_get},
    {"GET /files", page_get},
    {NULL, NULL},
};

ES_HTTP(web, .listener = {.setting = "listen"}, .routes = routes, .request_ms = ES_INFINITY,
        .client_ms = ES_INFINITY, .keep_alive_ms = ES_INFINITY, .before = site_before, .has_access_log = true,
        .trusted_proxies = "127.0.0.1 10.0.0.0/9 fd00::/8 unix");
ES_HTTP(other, .listener = {.setting = "other"}, .routes = routes, .request_ms = ES_INFINITY,
        .client_ms = ES_INFINITY, .memory_limit_bytes = 4 << 20);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "web", ES_START(web)}, {.id = "other", ES_START(other)}));
ES_APPLICATION(site, .version = "1", .supervisor = &root);
