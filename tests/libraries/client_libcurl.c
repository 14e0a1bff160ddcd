/* client_libcurl.c - the client that calls curl_easy_perform(). */
#include <curl/curl.h>
#include <stdlib.h>
#include <string.h>
#include "client.h"

struct transfer {
    CURL *handle;
    struct curl_slist *headers;
    CURLcode result;
    const char *expected; /* the part of the answer that has not come yet */
};

/* curl_easy_init() would do this, but not safely in several threads. */
__attribute__((constructor)) static void libcurl_init(void)
{
    curl_global_init(CURL_GLOBAL_DEFAULT);
}

static size_t libcurl_compare(char *bytes, size_t size, size_t count, void *argument)
{
    struct transfer *transfer = argument;
    if (strncmp(transfer->expected, bytes, size * count) != 0)
        return 0;
    transfer->expected += size * count;
    return size * count;
}

static void *libcurl_open(const struct client_options *options)
{
    const bool uses_tls = options->mode == MOCK_TLS || options->mode == MOCK_NO_HANDSHAKE;
    struct transfer *transfer = calloc(1, sizeof *transfer);
    CURL *handle = curl_easy_init();
    if (!transfer || !handle)
        abort();
    transfer->handle = handle;
    transfer->headers = curl_slist_append(NULL, "Expect:"); /* the mock sends no "100 Continue" */
    curl_easy_setopt(handle, CURLOPT_HTTPHEADER, transfer->headers);
    curl_easy_setopt(handle, CURLOPT_URL, uses_tls ? "https://127.0.0.1/" : "http://127.0.0.1/");
    curl_easy_setopt(handle, CURLOPT_PORT, (long)mock_port(PROTOCOL_HTTP, options->mode));
    curl_easy_setopt(handle, CURLOPT_PROXY, "");
    curl_easy_setopt(handle, CURLOPT_IPRESOLVE, (long)CURL_IPRESOLVE_V4);
    curl_easy_setopt(handle, CURLOPT_NOSIGNAL, 1L); /* as in every program with threads */
    curl_easy_setopt(handle, CURLOPT_TIMEOUT_MS, (long)options->timeout_ms);
    curl_easy_setopt(handle, CURLOPT_SSL_VERIFYPEER, 0L);
    curl_easy_setopt(handle, CURLOPT_SSL_VERIFYHOST, 0L);
    curl_easy_setopt(handle, CURLOPT_CAINFO, NULL);
    curl_easy_setopt(handle, CURLOPT_CAPATH, NULL);
    curl_easy_setopt(handle, CURLOPT_WRITEFUNCTION, libcurl_compare);
    curl_easy_setopt(handle, CURLOPT_WRITEDATA, transfer);
    return transfer;
}

static bool libcurl_echo(void *connection, const char *text)
{
    struct transfer *transfer = connection;
    transfer->expected = text;
    curl_easy_setopt(transfer->handle, CURLOPT_POSTFIELDS, text);
    transfer->result = curl_easy_perform(transfer->handle);
    return transfer->result == CURLE_OK && *transfer->expected == '\0';
}

static const char *libcurl_error(void *connection)
{
    const struct transfer *transfer = connection;
    return curl_easy_strerror(transfer->result);
}

static void libcurl_close(void *connection)
{
    struct transfer *transfer = connection;
    curl_easy_cleanup(transfer->handle);
    curl_slist_free_all(transfer->headers);
    free(transfer);
}

void *client_libcurl_handle(void *connection)
{
    const struct transfer *transfer = connection;
    return transfer->handle;
}

const struct client client_libcurl = {.library = "libcurl",
                                      .has_tls = true,
                                      .open = libcurl_open,
                                      .echo = libcurl_echo,
                                      .error = libcurl_error,
                                      .close = libcurl_close};
