/* connection.c - the protocol: ADD NUMBER, GET and QUIT, one per line. Each client has its own process. */
#include <string.h>
#include "counter.h"

enum { CALL_MS = 5000, IDLE_MS = 600000 };

typedef struct {
    int64_t requests;
} connection;

/* Reads `word`, and up to 18 decimal digits. */
static bool parse_command(es_bin text, const char *word, int64_t *out)
{
    const char *digits = (const char *)text.data;
    const size_t first = strlen(word);
    if (text.size <= first || text.size > first + 18 || memcmp(text.data, word, first) != 0)
        return false;
    *out = 0;
    for (size_t i = first; i < text.size; i++) {
        if (digits[i] < '0' || digits[i] > '9')
            return false;
        *out = *out * 10 + (digits[i] - '0');
    }
    return true;
}

static es_bin without_line_end(es_bin line)
{
    const char *text = (const char *)line.data;
    while (line.size > 0 && (text[line.size - 1] == '\n' || text[line.size - 1] == '\r'))
        line.size--;
    return line;
}

static void ask_counter(es_literal request)
{
    int64_t total;
    es_term reply = es_call(counter, request, CALL_MS);
    if (es_match(reply, ES_TUPLE(ok, &total)))
        es_connection_printf("OK %lld\n", (long long)total);
    else
        es_connection_write("ERROR out of range\n");
    es_drop(reply);
}

static es_answer connection_packet(connection *self, es_bin packet)
{
    es_bin line = without_line_end(packet);
    int64_t amount;
    self->requests++;
    if (es_match(es_lend(line), "QUIT")) {
        es_connection_printf("BYE %lld\n", (long long)self->requests);
        return es_stop(es_am_normal);
    }
    if (es_match(es_lend(line), "GET"))
        ask_counter(ES_T(get));
    else if (parse_command(line, "ADD ", &amount))
        ask_counter(ES_TUPLE(add, amount));
    else
        es_connection_write("ERROR expected ADD NUMBER, GET or QUIT\n");
    return es_with_timeout(es_ok(), IDLE_MS);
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

ES_SERVER(connection_server, connection, .init = connection_init, .framing = ES_PACKET_LINE,
          .packet = connection_packet, .info = connection_info, .timeout = connection_timeout);
