/* fetch.c - es_fetch(): the part of the process. It runs the steps of a transfer, waits between them, and copies the
 * response into the process's memory. */
#include <engset.h>
#include <string.h>
#include "fetch/check.h"
#include "fetch/transfer.h"

enum { TIMEOUT_MS = 30000, BODY_BYTES_MAX = 16 << 20, STACK_BYTES = 512 << 10 };

/* curl_easy_init() would do this, but not safely in several threads. */
__attribute__((constructor)) static void fetch_init(void)
{
    (void)curl_global_init(CURL_GLOBAL_DEFAULT); /* after a failure, each of those calls tries again */
}

static es_err fetch_step(void (*step)(void *), struct esi_fetch_transfer *t)
{
    const es_err error = es_uninterrupted(STACK_BYTES, step, t);
    return error == ES_OK ? ES_OK : es_fail(error, "fetch: no memory for a stack");
}

static void fetch_end(void *transfer)
{
    if (fetch_step(esi_fetch_transfer_end, transfer) != ES_OK)
        esi_fetch_transfer_end(transfer);
}

/* Waits for a socket of the transfer, or for libcurl's next timer. */
static es_err fetch_wait(struct esi_fetch_transfer *t, int64_t deadline_ns)
{
    int64_t until_ns = t->wait_ms < 0 ? deadline_ns : es_deadline_in_ms(t->wait_ms);
    if (deadline_ns != ES_INFINITY && until_ns > deadline_ns)
        until_ns = deadline_ns;
    const int64_t result = es_wait_fds(t->session->sockets, ESI_FETCH_SOCKETS_MAX, until_ns);
    if (deadline_ns != ES_INFINITY && es_now_ns() >= deadline_ns)
        return es_fail(ES_ETIMEOUT, "fetch: %s has not responded within %lld ms", t->session->origin,
                       (long long)t->request.timeout_ms);
    if (result < 0 && result != ES_ETIMEOUT)
        return es_fail(ES_ENOMEM, "fetch: cannot wait for %s: %s", t->session->origin,
                       es_strerror((es_err)result));
    return ES_OK;
}

/* An error names only the origin, since the rest of a URL may be a secret. */
static es_err fetch_run(struct esi_fetch_transfer *t)
{
    const int64_t deadline_ns = es_deadline_in_ms(t->request.timeout_ms);
    es_err error = fetch_step(esi_fetch_transfer_begin, t);
    while (error == ES_OK && t->is_running) {
        error = fetch_wait(t, deadline_ns);
        if (error == ES_OK)
            error = fetch_step(esi_fetch_transfer_advance, t);
    }
    if (error != ES_OK || t->error == ES_OK)
        return error;
    if (!t->session)
        return es_fail(t->error, "fetch: %s", t->cause);
    return es_fail(t->error, "fetch: %s: %s", t->session->origin, t->cause);
}

/* Appends `text` at `*end`, and returns the copy. */
static const char *text_copy(char **end, const char *text)
{
    char *copy = *end;
    *end = stpcpy(copy, text) + 1;
    return copy;
}

/* The block has the struct, the array of headers, their strings, and the body. */
static es_fetch_response *response_new(const struct esi_fetch_transfer *t)
{
    size_t bytes = sizeof(es_fetch_response) + (t->header_count + 1) * sizeof(es_fetch_header);
    for (size_t i = 0; i < t->header_count; i++)
        bytes += strlen(t->headers[i].name) + 1 + strlen(t->headers[i].value) + 1;
    es_fetch_response *response = es_alloc(bytes + t->body_bytes + 1);
    es_fetch_header *headers = (es_fetch_header *)(response + 1);
    char *end = (char *)(headers + t->header_count + 1);
    for (size_t i = 0; i < t->header_count; i++) {
        headers[i].name = text_copy(&end, t->headers[i].name);
        headers[i].value = text_copy(&end, t->headers[i].value);
    }
    if (t->body_bytes > 0)
        memcpy(end, t->body, t->body_bytes);
    *response = (es_fetch_response){
        .status = (int)t->status, .headers = headers, .body = end, .body_bytes = t->body_bytes};
    return response;
}

es_err es_fetch(const es_fetch_request *request, es_fetch_response **out)
{
    *out = NULL;
    if (es_pid_is_none(es_self()))
        return es_fail(ES_ENOPROC, "fetch: the caller is not a process");
    if (esi_is_simulated())
        return es_fail(ES_EINVAL, "fetch: a simulated world has no libcurl; replace the call in this test");
    es_fetch_request complete = *request;
    complete.method = request->method ?: "GET";
    complete.timeout_ms = request->timeout_ms ?: TIMEOUT_MS;
    complete.body_bytes_max = request->body_bytes_max ?: BODY_BYTES_MAX;
    es_err error = esi_fetch_check(&complete);
    if (error != ES_OK)
        return error;

    struct esi_fetch_transfer *t = es_alloc(sizeof *t);
    t->request = complete;
    error = es_own(t, fetch_end);
    if (error == ES_OK) {
        error = fetch_run(t);
        if (error == ES_OK)
            *out = response_new(t);
        fetch_end(t);
        es_must(es_disown(t));
    }
    es_free(t);
    return error;
}
