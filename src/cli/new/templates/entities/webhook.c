/* webhook.c - notifies another service that an order is paid.
 *
 * A slow receiver must not delay the order's requests, so each attempt has its own process. A pool limits the
 * connections. An attempt that fails does nothing further: the order's alarm starts the next one. */
#include <engset/fetch.h>
#include "orders.h"

ES_ATOM(pool_name, "webhooks");

enum { TIMEOUT_MS = 4000, KEY_BYTES = ID_BYTES_MAX + 8 };

/* ---- one POST ---- */

static bool post_with_fetch(const char *url, const char *key, const char *body)
{
    const es_fetch_header headers[] = {{"Content-Type", "application/json"}, {"Idempotency-Key", key}, {0}};
    const es_fetch_request request = {.method = "POST",
                                      .url = url,
                                      .headers = headers,
                                      .body = es_bytes(body, strlen(body)),
                                      .timeout_ms = TIMEOUT_MS};
    es_fetch_response *response;
    if (es_fetch(&request, &response) != ES_OK) {
        es_log(ES_LOG_WARNING, "the webhook %s has failed: %s", key, es_last_detail());
        return false;
    }
    const bool is_confirmed = response->status / 100 == 2;
    if (!is_confirmed)
        es_log(ES_LOG_WARNING, "the webhook %s received the status %d", key, response->status);
    es_free(response);
    return is_confirmed;
}

bool (*webhook_post)(const char *url, const char *key, const char *body) = post_with_fetch;

/* ---- the pool ---- */

typedef struct {
    char *url;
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
    if (order_is_notified(es_tuple_get(request, 0)))
        return es_reply(false);
    char *body = encode_json("{s:s, s:s%, s:s%, s:I}", "event", "paid", "id", id.data, id.size, "item",
                             item.data, item.size, "cents", (long long)cents);
    const bool is_confirmed = webhook_post(self->url, key, body);
    es_free(body);
    return es_reply(is_confirmed);
}

ES_SERVER(sender_server, sender, .configure = sender_configure, .call = sender_call);
ES_POOL(webhooks, .worker = &sender_server, .size = 16, .queue_limit = 1000);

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
