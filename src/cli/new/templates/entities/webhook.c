/* webhook.c - notifies another service that an order is paid, with libcurl.
 *
 * A slow receiver must not delay the order's requests, so each attempt has its own process. A pool limits the
 * connections. An attempt that fails does nothing further: the order's alarm starts the next one. */
#include <curl/curl.h>
#include "orders.h"

ES_ATOM(pool_name, "webhooks");

enum { TIMEOUT_MS = 4000, KEY_BYTES = ID_BYTES_MAX + 8, HEADER_BYTES = KEY_BYTES + 32 };

/* ---- one POST ---- */

static size_t response_discard(char *data, size_t size, size_t count, void *unused)
{
    return size * count;
}

static bool request_perform(CURL *curl, const char *key)
{
    const CURLcode result = curl_easy_perform(curl);
    if (result != CURLE_OK) {
        es_log(ES_LOG_WARNING, "the webhook %s has failed: %s", key, curl_easy_strerror(result));
        return false;
    }
    long status = 0;
    curl_easy_getinfo(curl, CURLINFO_RESPONSE_CODE, &status);
    if (status / 100 != 2)
        es_log(ES_LOG_WARNING, "the webhook %s received the status %ld", key, status);
    return status / 100 == 2;
}

/* The handle keeps its connections and certificates. The reset leaves it no pointer into this version. */
static bool post_with_curl(void *curl, const char *url, const char *key, const char *body)
{
    char key_header[HEADER_BYTES];
    snprintf(key_header, sizeof key_header, "Idempotency-Key: %s", key);
    struct curl_slist second = {.data = key_header};
    struct curl_slist headers = {.data = "Content-Type: application/json", .next = &second};
    curl_easy_setopt(curl, CURLOPT_URL, url);
    curl_easy_setopt(curl, CURLOPT_HTTPHEADER, &headers);
    curl_easy_setopt(curl, CURLOPT_POSTFIELDS, body);
    curl_easy_setopt(curl, CURLOPT_WRITEFUNCTION, response_discard);
    curl_easy_setopt(curl, CURLOPT_TIMEOUT_MS, (long)TIMEOUT_MS);
    curl_easy_setopt(curl, CURLOPT_NOSIGNAL, 1L);
    const bool is_confirmed = request_perform(curl, key);
    curl_easy_reset(curl);
    return is_confirmed;
}

bool (*webhook_post)(void *curl, const char *url, const char *key, const char *body) = post_with_curl;

es_err webhook_setup(void)
{
    if (curl_global_init(CURL_GLOBAL_DEFAULT) != CURLE_OK)
        return es_fail(ES_EOS, "libcurl cannot start");
    const es_err error = es_cooperate("libcurl"); /* a request then waits without a thread */
    return error == ES_ENOTFOUND ? es_cooperate("libcurl-gnutls") : error;
}

/* ---- the pool ---- */

typedef struct {
    char *url;
    CURL *curl; /* NULL until the first webhook */
} sender;

/* Runs at the start, and after each upgrade or rollback. */
static void sender_configure(sender *self)
{
    es_free(self->url);
    self->url = es_setting_text("my_app", "webhook");
}

/* During a backlog an order starts further attempts, which wait behind the one that succeeds. */
static bool order_is_notified(es_term id)
{
    return es_try_ask(ORDER(id), get, 1000, ES_TUPLE(ok, ES_ANY, ES_ANY, ES_ANY, true)) == ES_OK;
}

static bool sender_open(sender *self)
{
    if (!self->curl && (self->curl = curl_easy_init()))
        es_must(es_own(self->curl, curl_easy_cleanup)); /* at any exit of the worker */
    return self->curl != NULL;
}

/* The receiver recognizes a duplicate by its key, so the key depends on the event alone. */
static es_answer sender_call(sender *self, es_term request, es_from from)
{
    es_bin id, item;
    int64_t cents;
    if (!es_match(request, ES_TUPLE(&id, &item, &cents)))
        return es_unknown(request);
    char key[KEY_BYTES];
    snprintf(key, sizeof key, "paid-%.*s", (int)id.size, (const char *)id.data);
    if (!*self->url) {
        es_log(ES_LOG_WARNING, "the webhook %s waits: set my_app.webhook to a URL", key);
        return es_reply(false);
    }
    if (order_is_notified(es_tuple_get(request, 0)) || !sender_open(self))
        return es_reply(false);
    char *body = encode_json("{s:s, s:s%, s:s%, s:I}", "event", "paid", "id", id.data, id.size, "item",
                             item.data, item.size, "cents", (long long)cents);
    const bool is_confirmed = webhook_post(self->curl, self->url, key, body);
    es_free(body);
    return es_reply(is_confirmed);
}

ES_SERVER(sender_server, sender, .configure = sender_configure, .call = sender_call);
ES_POOL(webhooks, .worker = &sender_server, .size = 16, .queue_limit = 1000, .stack_size_bytes = 1 << 20);

/* ---- an attempt ---- */

static void attempt_run(es_term event)
{
    es_term is_confirmed;
    if (es_pool_call(pool_name, event, ES_INFINITY, &is_confirmed) == ES_OK && es_match(is_confirmed, true))
        es_cast(ORDER(es_tuple_get(event, 0)), notified);
}

void webhook_start(es_term id, const order *paid)
{
    es_spawn(attempt_run, ES_TUPLE(id, paid->item, paid->cents));
}
