/* service.cpp - takes uploads, passes them to the decoders as files, and announces each thumbnail by a webhook. */
#include <engset/fetch.h>
#include <engset/http.h>
#include <sys/stat.h>
#include <unistd.h>
#include <cerrno>
#include <cinttypes>
#include <cstdio>
#include <initializer_list>
#include "thumbnails.h"

ES_ATOM(pool_name, "decoders");

enum { TEXT_BYTES = 128, WEBHOOK_ATTEMPTS = 5 };

/* ---- the webhook ---- */

/* The receiver recognizes a repetition by the thumbnail's path. */
static void webhook_send(es_term event)
{
    static const es_fetch_header headers[] = {{"Content-Type", "application/json"}, {}};
    es_fetch_request request{
        .method = "POST", .url = es_setting_text("thumbnails", "webhook"), .headers = headers};
    if (!*request.url || !es_match(event, &request.body))
        return;
    for (int attempt = 1; attempt <= WEBHOOK_ATTEMPTS; attempt++) {
        es_fetch_response *response;
        if (es_fetch(&request, &response) != ES_OK)
            es_log(ES_LOG_WARNING, "attempt %d of a webhook has failed: %s", attempt, es_last_detail());
        else if (response->status / 100 != 2)
            es_log(ES_LOG_WARNING, "attempt %d of a webhook received the status %d", attempt,
                   response->status);
        else
            return;
        es_sleep(1000 << attempt);
    }
}

/* ---- uploads ---- */

static void file_remove(void *path)
{
    unlink(static_cast<char *>(path));
}

/* Returns the path of a new file, whose name no other decoder can guess. A kill runs no C++ destructor, so the
 * process owns both the path and the file. */
static char *spool_add(es_bin contents)
{
    char *path = static_cast<char *>(es_alloc(TEXT_BYTES));
    snprintf(path, TEXT_BYTES, "spool/%016" PRIx64 "%016" PRIx64, es_random(), es_random());
    es_must(es_own(path, file_remove));
    es_must(es_file_write_all(path, contents));
    return path;
}

/* A decoder may still have its output open, so the published file is a copy. */
static void thumbnail_publish(es_http *request, const char *output, int64_t width, int64_t height)
{
    char path[TEXT_BYTES], json[2 * TEXT_BYTES];
    es_term file;
    es_bin bytes;
    snprintf(path, sizeof path, "thumbnails/%016" PRIx64 ".png", es_random());
    es_must(es_file_read_all(output, &file));
    if (es_match(file, &bytes))
        es_must(es_file_write_all(path, bytes));
    snprintf(json, sizeof json, R"({"path":"/%s","width":%)" PRId64 R"(,"height":%)" PRId64 "}\n", path,
             width, height);
    es_spawn(webhook_send, json);
    es_http_respond(request, 201, "application/json", json);
}

static void thumbnails_post(es_http *request)
{
    const int64_t limit_ms = es_setting_int("thumbnails", "decode_ms", 1, INT32_MAX);
    es_http_configure(request, .request_ms = limit_ms + 5000, .stops_with_client = true);
    es_bin upload, problem;
    if (es_http_try_body(request, &upload) != ES_OK)
        return es_http_error(request, 413, "an image may have 32 MiB");
    const char *input = spool_add(upload), *output = spool_add(es_bytes("", 0));
    es_term reply;
    int64_t width, height;
    const es_err error = es_pool_call(pool_name, ES_TUPLE(input, output), limit_ms, &reply);
    if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_ok, &width, &height)))
        thumbnail_publish(request, output, width, height);
    else if (error == ES_OK && es_match(reply, ES_TUPLE(es_am_error, &problem)))
        es_http_error(request, 415, "this is not a PNG file: %.*s", int(problem.size),
                      (const char *)problem.data);
    else if (error == ES_EFULL)
        es_http_error(request, 503, "all decoders are busy");
    else if (error == ES_ETIMEOUT)
        es_http_error(request, 504, "the image was not decoded in time");
    else
        es_http_error(request, 422, "the decoder has failed on this image");
}

static void thumbnail_get(es_http *request)
{
    es_http_respond_file(request, "thumbnails", es_http_param(request, "name"));
}

/* ---- the application ---- */

static es_err application_setup()
{
    for (const char *directory : {"spool", "thumbnails"}) {
        if (mkdir(directory, 0700) != 0 && errno != EEXIST)
            return es_fail(ES_EOS, "cannot create the directory %s: %m", directory);
    }
    return ES_OK;
}

ES_HTTP(web, .listener = {.address = "127.0.0.1:8080", .setting = "listen"},
        ES_ROUTES({"POST /thumbnails", thumbnails_post}, {"GET /thumbnails/{name}", thumbnail_get}),
        .body_bytes_max = 32 << 20);
ES_SUPERVISOR(root, ES_CHILDREN({.id = "decoders", ES_START(decoders, .name = "decoders")},
                                {.id = "web", ES_START(web)}));
ES_APPLICATION(thumbnails, .version = VERSION, .supervisor = &root,
               .env = "#{side => 128, decode_ms => 10000, webhook => <<>>}", .setup = application_setup);
