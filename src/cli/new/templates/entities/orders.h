/* orders.h - what the files of the service share. */
#include <engset.h>
#include <engset/http.h>

enum { ID_BYTES_MAX = 64, ITEM_BYTES_MAX = 100 };

/* The stored state of an order. It is zero until the order is placed. You may add fields later. */
typedef struct {
    char item[ITEM_BYTES_MAX + 1];
    int64_t cents;
    bool is_paid;
    bool is_notified;      /* the receiver has confirmed the webhook */
    int64_t attempt_count; /* of the webhook */
} order;
ES_STRUCT(order, item, cents, is_paid, is_notified, attempt_count);

/* The entity of an order runs on some node. It gets these messages, each of which is safe to repeat:
 *
 *   call {place, Item, Cents}   the reply is {ok, Item, Cents, IsPaid, IsNotified}, or conflict
 *   call pay, call get          the same reply, or not_found
 *   cast notified               the receiver has confirmed the webhook */
#define ORDER(id) ES_ENTITY("orders", id)

/* The report runs on one node. Its reply to `get` is {ok, TimeMs, Orders, Paid, Notified}, or not_found. */
#define REPORT ES_SERVICE_NAME("report")

ES_ATOMS(place, pay, get, notified, ok, conflict, not_found);

extern const es_behaviour orders, report, webhooks, web;

/* Makes one attempt to deliver the webhook of a paid order, and does not wait for it. */
void webhook_start(es_term id, const order *paid);

/* Sends a POST, and returns whether the receiver has confirmed it. The simulated test replaces it. */
extern bool (*webhook_post)(const char *url, const char *key, const char *body);

/* As json_pack() of jansson, but returns a line of JSON. The process owns it until es_free(), or its exit. */
char *encode_json(const char *format, ...);
