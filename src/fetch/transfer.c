/* transfer.c - translates a request into libcurl's options, and libcurl's result into a response or an error. */
#include "fetch/transfer.h"

#include <assert.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>

/* The first error stands. libcurl then reports only that a callback has failed. */
static void transfer_fail(struct esi_fetch_transfer *t, es_err error, const char *cause)
{
    t->is_running = false;
    if (t->error != ES_OK)
        return;
    t->error = error;
    snprintf(t->cause, sizeof t->cause, "%s", cause);
    if (t->easy)
        curl_easy_setopt(t->easy, CURLOPT_ERRORBUFFER, NULL);
}

static bool method_is_safe(const char *method)
{
    return strcmp(method, "GET") == 0 || strcmp(method, "HEAD") == 0 || strcmp(method, "OPTIONS") == 0;
}

/* ---- libcurl's callbacks ---- */

static curl_socket_t transfer_open_socket(void *, curlsocktype, struct curl_sockaddr *address)
{
    return socket(address->family, address->socktype | SOCK_CLOEXEC, address->protocol);
}

/* Runs before each attempt. If a reused connection ends without a response, libcurl assumes that the server closed it
 * before the request, and tries again. But the server may as well have crashed after a payment. */
static int transfer_before_send(void *argument, char *, char *, int, int)
{
    struct esi_fetch_transfer *t = argument;
    if (t->was_sent && !method_is_safe(t->request.method)) {
        transfer_fail(t, ES_ECLOSED, "the connection has ended without a response");
        return CURL_PREREQFUNC_ABORT;
    }
    t->was_sent = true;
    return CURL_PREREQFUNC_OK;
}

/* Besides the headers, it counts the status line and the empty line of each head, also of an interim response. */
static size_t transfer_count_line(char *, size_t, size_t bytes, void *argument)
{
    struct esi_fetch_transfer *t = argument;
    t->head_lines++;
    t->head_bytes += bytes;
    if (t->head_lines <= ESI_FETCH_HEADERS_MAX && t->head_bytes <= ESI_FETCH_HEADER_BYTES_MAX)
        return bytes;
    transfer_fail(t, ES_ELIMIT, "the headers of the response exceed 64 KiB or 256 lines");
    return CURL_WRITEFUNC_ERROR;
}

static size_t transfer_append(char *data, size_t, size_t bytes, void *argument)
{
    struct esi_fetch_transfer *t = argument;
    const size_t free_bytes = t->request.body_bytes_max - t->body_bytes;
    if (bytes > free_bytes) {
        transfer_fail(t, ES_ELIMIT, "the response exceeds .body_bytes_max");
        return CURL_WRITEFUNC_ERROR;
    }
    if (t->body_bytes + bytes >= t->body_capacity) {
        const size_t capacity = 2 * (t->body_bytes + bytes) + 1;
        char *body = realloc(t->body, capacity);
        if (!body) {
            transfer_fail(t, ES_ENOMEM, "no memory for the response");
            return CURL_WRITEFUNC_ERROR;
        }
        t->body = body;
        t->body_capacity = capacity;
    }
    memcpy(t->body + t->body_bytes, data, bytes);
    t->body_bytes += bytes;
    return bytes;
}

/* ---- the request ---- */

/* Takes the session for the URL's origin, or fails the transfer. */
static void transfer_take_session(struct esi_fetch_transfer *t)
{
    char *scheme = NULL, *host = NULL, *port = NULL, *origin = NULL;
    /* A failure leaves the part NULL. */
    (void)curl_url_get(t->url, CURLUPART_SCHEME, &scheme, 0);
    (void)curl_url_get(t->url, CURLUPART_HOST, &host, 0);
    (void)curl_url_get(t->url, CURLUPART_PORT, &port, CURLU_DEFAULT_PORT);
    if (scheme && strcmp(scheme, "http") != 0 && strcmp(scheme, "https") != 0) {
        transfer_fail(t, ES_EINVAL, ".url must begin with http:// or https://");
    } else if (scheme && host && port && asprintf(&origin, "%s://%s:%s", scheme, host, port) >= 0) {
        t->session = esi_fetch_session_take(origin);
        free(origin);
    }
    if (!t->session)
        transfer_fail(t, ES_ENOMEM, "no memory or no descriptor for a connection");
    curl_free(port);
    curl_free(host);
    curl_free(scheme);
}

static bool transfer_add_line(struct esi_fetch_transfer *t, const char *line)
{
    struct curl_slist *lines = curl_slist_append(t->lines, line);
    if (lines)
        t->lines = lines;
    return lines != NULL;
}

/* To libcurl, "Name;" is a header with an empty value, and "Name:" removes one of its own. */
static bool transfer_add_headers(struct esi_fetch_transfer *t)
{
    for (const es_fetch_header *header = t->request.headers; header && header->name; header++) {
        const char *value = header->value + strspn(header->value, " \t\v\f");
        char *line;
        if (asprintf(&line, "%s%s%s", header->name, value[0] ? ": " : ";", value) < 0)
            return false;
        const bool is_added = transfer_add_line(t, line);
        free(line);
        if (!is_added)
            return false;
    }
    return transfer_add_line(t, "Content-Type:") && transfer_add_line(t, "Expect:");
}

/* A minimal image may have only the bundle of authorities, without a link for each. */
static bool easy_has_authority_links(CURL *easy)
{
    static _Atomic(bool) has_found;
    char *directory = NULL, pattern[PATH_MAX];
    curl_easy_getinfo(easy, CURLINFO_CAPATH, &directory);
    if (has_found || !directory)
        return has_found;
    snprintf(pattern, sizeof pattern, "%s/*.0", directory);
    glob_t links;
    has_found = glob(pattern, GLOB_NOSORT, NULL, &links) == 0;
    globfree(&links);
    return has_found;
}

/* The bundle takes OpenSSL tens of milliseconds for each connection. From the directory it reads only the authority
 * that it needs. */
static CURLcode easy_set_authorities(CURL *easy)
{
    const char *file = secure_getenv("SSL_CERT_FILE");
    if (file && file[0])
        return curl_easy_setopt(easy, CURLOPT_CAINFO, file);
    return easy_has_authority_links(easy) ? curl_easy_setopt(easy, CURLOPT_CAINFO, NULL) : CURLE_OK;
}

/* False: there is no memory. Only an option that copies a string can fail. */
static bool transfer_set_options(struct esi_fetch_transfer *t)
{
    const es_fetch_request *request = &t->request;
    CURL *easy = t->easy;
    curl_easy_setopt(easy, CURLOPT_CURLU, t->url);
    curl_easy_setopt(easy, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    curl_easy_setopt(easy, CURLOPT_HTTPHEADER, t->lines);
    curl_easy_setopt(easy, CURLOPT_ERRORBUFFER, t->cause);
    curl_easy_setopt(easy, CURLOPT_NOSIGNAL, 1L);
    curl_easy_setopt(easy, CURLOPT_QUICK_EXIT, 1L); /* a timeout does not wait for the resolver's thread */
    curl_easy_setopt(easy, CURLOPT_TCP_KEEPALIVE, 1L);
    curl_easy_setopt(easy, CURLOPT_OPENSOCKETFUNCTION, transfer_open_socket);
    curl_easy_setopt(easy, CURLOPT_PREREQFUNCTION, transfer_before_send);
    curl_easy_setopt(easy, CURLOPT_PREREQDATA, t);
    curl_easy_setopt(easy, CURLOPT_HEADERFUNCTION, transfer_count_line);
    curl_easy_setopt(easy, CURLOPT_HEADERDATA, t);
    curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, transfer_append);
    curl_easy_setopt(easy, CURLOPT_WRITEDATA, t);
    if (strcmp(request->method, "HEAD") == 0)
        curl_easy_setopt(easy, CURLOPT_NOBODY, 1L);
    if (request->body.size > 0 || !method_is_safe(request->method)) {
        curl_easy_setopt(easy, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.size);
        curl_easy_setopt(easy, CURLOPT_POSTFIELDS,
                         request->body.size ? (const char *)request->body.data : "");
    }
    if (easy_set_authorities(easy) != CURLE_OK)
        return false;
    return curl_easy_setopt(easy, CURLOPT_CUSTOMREQUEST, request->method) == CURLE_OK;
}

/* ---- the outcome ---- */

/* The caller may safely repeat a request that was not sent, so those errors are distinct. */
static es_err transfer_classify(const struct esi_fetch_transfer *t, CURLcode result)
{
    if (result == CURLE_OUT_OF_MEMORY)
        return ES_ENOMEM;
    if (result == CURLE_OPERATION_TIMEDOUT)
        return ES_ETIMEOUT;
    if (t->was_sent)
        return ES_ECLOSED;
    if (result == CURLE_COULDNT_RESOLVE_HOST)
        return ES_ENOTFOUND;
    if (result == CURLE_URL_MALFORMAT)
        return ES_EINVAL;
    return result == CURLE_PEER_FAILED_VERIFICATION ? ES_EAUTH : ES_EOS;
}

static void transfer_read_headers(struct esi_fetch_transfer *t)
{
    struct curl_header *header = NULL;
    while ((header = curl_easy_nextheader(t->easy, CURLH_HEADER, -1, header))) {
        char *name;
        assert(t->header_count < ESI_FETCH_HEADERS_MAX); /* transfer_count_line() has seen each of them */
        if (asprintf(&name, "%s%c%s", header->name, '\0', header->value) < 0) {
            transfer_fail(t, ES_ENOMEM, "no memory for the response");
            return;
        }
        char *end = name;
        for (; *end; end++) {
            if (*end >= 'A' && *end <= 'Z')
                *end += 'a' - 'A';
        }
        t->headers[t->header_count++] = (es_fetch_header){name, end + 1};
    }
}

static void transfer_finish(struct esi_fetch_transfer *t, CURLcode result)
{
    t->is_running = false;
    if (t->error != ES_OK)
        return;
    if (result == CURLE_OK) {
        curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &t->status);
        transfer_read_headers(t);
        return;
    }
    t->error = transfer_classify(t, result);
    if (!t->cause[0])
        snprintf(t->cause, sizeof t->cause, "%s", curl_easy_strerror(result));
}

/* ---- the steps ---- */

static void transfer_act(struct esi_fetch_transfer *t, curl_socket_t fd)
{
    int count;
    const CURLMcode result = curl_multi_socket_action(t->session->multi, fd, 0, &count);
    const CURLMsg *message = curl_multi_info_read(t->session->multi, &count);
    if (message)
        transfer_finish(t, message->data.result);
    else if (result != CURLM_OK)
        transfer_fail(t, ES_ENOMEM, curl_multi_strerror(result));
    else
        curl_multi_timeout(t->session->multi, &t->wait_ms);
}

void esi_fetch_transfer_advance(void *transfer)
{
    struct esi_fetch_transfer *t = transfer;
    curl_socket_t ready = CURL_SOCKET_TIMEOUT;
    for (size_t i = 0; i < ESI_FETCH_SOCKETS_MAX; i++) {
        if (t->session->sockets[i].revents)
            ready = t->session->sockets[i].fd;
        t->session->sockets[i].revents = 0;
    }
    transfer_act(t, ready); /* it checks all sockets of the transfer, and its timers */
}

void esi_fetch_transfer_begin(void *transfer)
{
    struct esi_fetch_transfer *t = transfer;
    t->easy = curl_easy_init();
    t->url = curl_url();
    if (!t->easy || !t->url) {
        transfer_fail(t, ES_ENOMEM, "libcurl cannot start");
        return;
    }
    const CURLUcode parsed = curl_url_set(t->url, CURLUPART_URL, t->request.url, CURLU_NON_SUPPORT_SCHEME);
    if (parsed != CURLUE_OK) {
        t->error = parsed == CURLUE_OUT_OF_MEMORY ? ES_ENOMEM : ES_EINVAL;
        snprintf(t->cause, sizeof t->cause, ".url is not a URL like https://host/path: %s",
                 curl_url_strerror(parsed));
        return;
    }
    transfer_take_session(t);
    if (t->error != ES_OK)
        return;
    if (!transfer_add_headers(t) || !transfer_set_options(t) ||
        curl_multi_add_handle(t->session->multi, t->easy) != CURLM_OK) {
        transfer_fail(t, ES_ENOMEM, "no memory for the request");
        return;
    }
    t->is_running = true;
    transfer_act(t, CURL_SOCKET_TIMEOUT);
}

void esi_fetch_transfer_end(void *transfer)
{
    struct esi_fetch_transfer *t = transfer;
    curl_socket_t open_fd = CURL_SOCKET_BAD;
    if (t->status)
        curl_easy_getinfo(t->easy, CURLINFO_ACTIVESOCKET, &open_fd);
    if (t->session)
        curl_multi_remove_handle(t->session->multi, t->easy);
    curl_easy_cleanup(t->easy);
    curl_slist_free_all(t->lines);
    curl_url_cleanup(t->url);
    for (size_t i = 0; i < t->header_count; i++)
        free((char *)t->headers[i].name);
    free(t->body);
    if (open_fd != CURL_SOCKET_BAD)
        esi_fetch_session_give(t->session, open_fd);
    else if (t->session)
        esi_fetch_session_close(t->session);
    *t = (struct esi_fetch_transfer){0}; /* a kill may run this step again */
}
