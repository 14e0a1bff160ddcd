/* connection.c - the protocol: ADD NUMBER, GET and QUIT, one per line. Each client has its own process. */
#include <ctype.h>
#include "counter.h"

enum { IDLE_MS = 600000 };

typedef struct {
    int64_t requests, limit;
} connection;

/* Removes the first word from `*line`, and returns it. It is empty if there is none. */
static es_bin next_word(es_bin *line)
{
    size_t start = 0;
    while (start < line->size && isspace(line->data[start]))
        start++;
    size_t end = start;
    while (end < line->size && !isspace(line->data[end]))
        end++;
    const es_bin word = es_bytes(line->data + start, end - start);
    *line = es_bytes(line->data + end, line->size - end);
    return word;
}

static void reply_total(int64_t total)
{
    es_connection_printf("OK %lld\n", (long long)total);
}

static void connection_add(const connection *self, int64_t amount)
{
    int64_t total;
    if (counter_add(amount, self->limit, &total))
        reply_total(total);
    else
        es_connection_write("ERROR out of range\n");
}

static es_answer connection_packet(connection *self, es_bin packet)
{
    es_bin rest = packet;
    const es_bin command = next_word(&rest);
    const es_bin argument = next_word(&rest);
    const bool has_more = next_word(&rest).size > 0;
    int64_t amount;
    self->requests++;
    if (es_bin_equal_nocase(command, "QUIT") && argument.size == 0) {
        es_connection_printf("BYE %lld\n", (long long)self->requests);
        return es_stop(es_am_normal);
    }
    if (es_bin_equal_nocase(command, "GET") && argument.size == 0)
        reply_total(counter_get());
    else if (es_bin_equal_nocase(command, "ADD") && es_bin_to_int64(argument, &amount) && !has_more)
        connection_add(self, amount);
    else
        es_connection_write("ERROR expected ADD NUMBER, GET or QUIT\n");
    return es_with_timeout(es_ok(), IDLE_MS);
}

/* Runs after init, and after each upgrade, rollback or reload. */
static void connection_configure(connection *self)
{
    self->limit = counter_read_limit();
}

static es_answer connection_init(connection *self, es_term args)
{
    return es_with_timeout(es_ok(), IDLE_MS);
}

/* Each message cancels the timeout, so it is set again. */
static es_answer connection_info(connection *self, es_term message)
{
    return es_with_timeout(es_unknown(message), IDLE_MS);
}

static es_answer connection_timeout(connection *self)
{
    return es_stop(es_am_normal);
}

ES_SERVER(connection_server, connection, .init = connection_init, .configure = connection_configure,
          .framing = ES_PACKET_LINE, .packet = connection_packet, .info = connection_info,
          .timeout = connection_timeout);
