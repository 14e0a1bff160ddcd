/* report.c - a periodic job that runs on one node of the cluster, and on another when that node leaves.
 *
 * It counts the orders. That reads every row, so choose `report_ms` for the size of your data. Its state is not
 * stored: a new instance begins with a count. Use an entity with an alarm for a schedule that must be kept. */
#include "orders.h"

ES_ATOMS(tick, counted);

typedef struct {
    int64_t time_ms; /* of the count; 0: there has been none */
    int64_t order_count, paid_count, notified_count;
} totals;

/* Runs in its own process, so that the server can reply and switch versions meanwhile. */
static void report_count(es_term server)
{
    totals sum = {.time_ms = es_wall_ms()};
    es_listing listing = {.service = "orders"};
    order one;
    es_entities_each(&listing, order, &one) {
        sum.order_count++;
        if (one.is_paid)
            sum.paid_count++;
        if (one.is_notified)
            sum.notified_count++;
    }
    if (listing.error == ES_OK) {
        es_must(es_send(server,
                        ES_TUPLE(counted, sum.time_ms, sum.order_count, sum.paid_count, sum.notified_count)));
    } else {
        es_log(ES_LOG_WARNING, "the orders cannot be counted: %s", es_last_detail());
        es_must(es_send(server, ES_TUPLE(counted, es_am_error)));
    }
}

static void report_await_next(void)
{
    es_send_after(es_setting_int("my_app", "report_ms", 1, INT32_MAX), es_self(), tick);
}

static es_answer report_init(totals *self, es_term args)
{
    es_must(es_send(es_self(), tick));
    return es_ok();
}

/* The next timer starts after the count, so two counts never overlap. */
static es_answer report_info(totals *self, es_term message)
{
    totals sum;
    if (es_match(message, tick)) {
        if (es_pid_is_none(es_spawn_link(report_count, es_self())))
            report_await_next();
    } else if (es_match(message, ES_TUPLE(counted, &sum.time_ms, &sum.order_count, &sum.paid_count,
                                          &sum.notified_count))) {
        *self = sum;
        report_await_next();
    } else if (es_match(message, ES_TUPLE(counted, es_am_error))) {
        report_await_next();
    } else {
        return es_unknown(message);
    }
    return es_ok();
}

static es_answer report_call(totals *self, es_term request, es_from from)
{
    if (!es_match(request, get))
        return es_unknown(request);
    if (self->time_ms == 0)
        return es_reply(not_found);
    return es_reply(ES_TUPLE(ok, self->time_ms, self->order_count, self->paid_count, self->notified_count));
}

ES_SERVER(report_server, totals, .init = report_init, .info = report_info, .call = report_call);
ES_SERVICE(report, ES_START(report_server), .settings = "my_app");
