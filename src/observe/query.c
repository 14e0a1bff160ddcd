/* query.c - gives a query its arguments, and collects its reply. */
#include "observe/query.h"

#include <engset/link.h>
#include <engset/proc.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include "base/assert.h"
#include "observe/request.h"
#include "platform/clock.h"

enum { PID_NUMBER_BITS = 28, PID_BYTES = 64 };

struct esi_query {
    struct esi_watcher *watcher;
    struct esi_observe_request request;
    struct esi_etf_writer reply;
    char error[512];
};

static _Atomic(int64_t) watchers_cpu_ns;

void esi_query_fail(struct esi_query *q, const char *format, ...)
{
    va_list arguments;
    if (q->reply.failure)
        return;
    va_start(arguments, format);
    (void)vsnprintf(q->error, sizeof q->error, format, arguments); /* a long text is cut */
    va_end(arguments);
    q->reply.failure = q->error;
}

bool esi_query_has_failed(const struct esi_query *q)
{
    return q->reply.failure != NULL;
}

/* ---- the request ---- */

static const struct esi_etf_item *query_argument(struct esi_query *q, const char *key, bool is_text)
{
    const struct esi_etf_item *value = esi_observe_request_find(&q->request, key);
    if (!value || (value->kind == ESI_ETF_TEXT) == is_text)
        return value;
    esi_query_fail(q, "the argument %s must be %s", key, is_text ? "a text" : "an integer");
    return NULL;
}

int64_t esi_query_int(struct esi_query *q, const char *key, int64_t fallback)
{
    const struct esi_etf_item *value = query_argument(q, key, false);
    return value ? value->number : fallback;
}

const char *esi_query_text(struct esi_query *q, const char *key, const char *fallback)
{
    const struct esi_etf_item *value = query_argument(q, key, true);
    return value ? value->text : fallback;
}

es_pid esi_query_parse_pid(const char *text)
{
    char number_text[10], serial_text[12];
    const bool has_brackets = *text == '<';
    int length = 0;
    if (has_brackets)
        text++;
    if (sscanf(text, "0.%9[0-9].%11[0-9]%n", number_text, serial_text, &length) != 2 ||
        strcmp(text + length, has_brackets ? ">" : "") != 0)
        return ES_NO_PID;
    const uint64_t number = strtoull(number_text, NULL, 10), serial = strtoull(serial_text, NULL, 10);
    const es_pid pid = {.id = serial << PID_NUMBER_BITS | number};
    return esi_pid_number(pid) == number && esi_pid_serial(pid) == serial ? pid : ES_NO_PID;
}

bool esi_query_process(struct esi_query *q, const char *text, es_pid *out)
{
    es_atom name;
    es_info info;
    *out = esi_query_parse_pid(text);
    if (es_pid_is_none(*out) && es_atom_find(text, strlen(text), &name) == ES_OK)
        *out = es_whereis(name);
    if (es_pid_is_none(*out) || !es_process_info(*out, &info))
        esi_query_fail(q,
                       "there is no process '%.255s' in this node: give a registered name, or else the "
                       "pid that engset ps or engset tree shows",
                       text);
    return !q->reply.failure;
}

/* ---- the watcher ---- */

bool esi_query_sleep(struct esi_query *q, int64_t ms)
{
    const uint64_t deadline_ns = ms > 0 ? esi_clock_now_ns() + (uint64_t)ms * ESI_NS_PER_MS : 0;
    const bool is_gone = esi_park_wait(&q->watcher->gone, deadline_ns);
    if (!is_gone)
        return true;
    esi_park_wake(&q->watcher->gone); /* for the next call */
    esi_query_fail(q, "the node is stopping");
    return false;
}

const char *esi_query_who(const struct esi_query *q)
{
    return q->watcher->name;
}

const char *esi_query_restriction(const struct esi_query *q)
{
    return q->watcher->restriction;
}

int64_t esi_query_cpu_ns(void)
{
    return watchers_cpu_ns;
}

void esi_query_count_cpu(int64_t *counted_ns)
{
    struct timespec used = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used);
    const int64_t used_ns = used.tv_sec * ESI_NS_PER_S + used.tv_nsec;
    watchers_cpu_ns += used_ns - *counted_ns;
    *counted_ns = used_ns;
}

/* ---- the reply ---- */

static void query_put(struct esi_query *q, const char *key, enum esi_etf_kind kind, int64_t number)
{
    esi_etf_write(&q->reply, key, (struct esi_etf_item){kind, number, NULL});
}

void esi_put_int(struct esi_query *q, const char *key, int64_t value)
{
    query_put(q, key, ESI_ETF_INT, value);
}

void esi_put_bool(struct esi_query *q, const char *key, bool value)
{
    query_put(q, key, ESI_ETF_BOOL, value);
}

void esi_put_bytes(struct esi_query *q, const char *key, const char *text, size_t length)
{
    esi_etf_write(&q->reply, key, (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)length, text});
}

void esi_put_text(struct esi_query *q, const char *key, const char *text)
{
    if (text)
        esi_put_bytes(q, key, text, strlen(text));
    else
        query_put(q, key, ESI_ETF_NULL, 0);
}

void esi_put_process(struct esi_query *q, const char *key, es_pid pid)
{
    char text[PID_BYTES];
    const bool is_printed = !es_pid_is_none(pid) && es_print(text, sizeof text, es_lend(pid)) > 0;
    esi_put_text(q, key, is_printed ? text : NULL);
}

void esi_put_object(struct esi_query *q, const char *key)
{
    query_put(q, key, ESI_ETF_MAP, 0);
}

void esi_put_list(struct esi_query *q, const char *key)
{
    query_put(q, key, ESI_ETF_LIST, 0);
}

void esi_put_end(struct esi_query *q)
{
    esi_assert(q->reply.failure || q->reply.depth > 0);
    esi_etf_write_end(&q->reply);
}

struct esi_etf_packet esi_query_run(struct esi_watcher *watcher, struct esi_etf_packet request,
                                    void (*answer)(struct esi_query *))
{
    struct esi_query q = {.watcher = watcher};
    if (!esi_observe_request_parse(request, &q.request))
        return esi_etf_error("the request is malformed");
    esi_put_object(&q, NULL);
    answer(&q);
    esi_put_end(&q);
    if (q.reply.failure) {
        free(q.reply.packet.bytes);
        return esi_etf_error(q.reply.failure);
    }
    esi_assert(q.reply.depth == 0);
    return q.reply.packet;
}
