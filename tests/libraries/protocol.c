/* protocol.c - parses the requests of libpq, hiredis and libcurl, and writes their answers. It has no I/O. */
#include "protocol.h"
#include <arpa/inet.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static const struct request incomplete = {.kind = REQUEST_INCOMPLETE};

void buffer_reserve(struct buffer *buffer, size_t extra_bytes)
{
    if (buffer->capacity - buffer->size >= extra_bytes)
        return;
    buffer->capacity = 2 * buffer->size + extra_bytes;
    buffer->bytes = realloc(buffer->bytes, buffer->capacity);
    if (!buffer->bytes)
        abort();
}

static void buffer_append(struct buffer *buffer, const void *bytes, size_t size)
{
    buffer_reserve(buffer, size);
    memcpy(buffer->bytes + buffer->size, bytes, size);
    buffer->size += size;
}

/* Appends a string literal, which may contain zeros, without its last zero. */
#define buffer_append_literal(buffer, literal) buffer_append((buffer), (literal), sizeof(literal) - 1)

/* Returns what follows the first `mark` at or after `from`, or NULL. */
static const char *buffer_after(const struct buffer *buffer, const char *from, const char *mark)
{
    const char *found = memmem(from, (size_t)(buffer->bytes + buffer->size - from), mark, strlen(mark));
    return found ? found + strlen(mark) : NULL;
}

/* ------------------------ PostgreSQL */

enum { POSTGRES_SSL_REQUEST = 80877103, POSTGRES_HEADER_BYTES = 5 };

static uint32_t postgres_get_number(const char *at)
{
    uint32_t number;
    memcpy(&number, at, sizeof number);
    return ntohl(number);
}

static void postgres_put_number(struct buffer *output, size_t number)
{
    const uint32_t bytes = htonl((uint32_t)number);
    buffer_append(output, &bytes, sizeof bytes);
}

/* A message is a letter, a length that counts itself, and a body. */
static void postgres_put_header(struct buffer *output, char letter, size_t body_size)
{
    buffer_append(output, &letter, 1);
    postgres_put_number(output, sizeof(uint32_t) + body_size);
}

#define postgres_put(output, letter, body) \
    (postgres_put_header((output), (letter), sizeof(body) - 1), buffer_append_literal((output), body))

static struct request postgres_parse(const struct buffer *input)
{
    if (input->size < POSTGRES_HEADER_BYTES)
        return incomplete;
    const char letter = input->bytes[0];
    /* The first messages have no letter, and begin with the high byte of a short length. */
    if (letter == 0) {
        if (input->size < postgres_get_number(input->bytes))
            return incomplete;
        const bool wants_tls = postgres_get_number(input->bytes + sizeof(uint32_t)) == POSTGRES_SSL_REQUEST;
        return (struct request){.kind = wants_tls ? REQUEST_START_TLS : REQUEST_LOG_IN};
    }
    if (input->size < 1 + postgres_get_number(input->bytes + 1))
        return incomplete;
    if (letter != 'Q')
        return (struct request){.kind = REQUEST_LOG_OUT};
    const char *query = input->bytes + POSTGRES_HEADER_BYTES;
    return (struct request){REQUEST_ECHO, query, strlen(query)};
}

static void postgres_answer(const struct request *request, struct buffer *output)
{
    if (request->kind == REQUEST_START_TLS) {
        buffer_append_literal(output, "S");
    } else if (request->kind == REQUEST_LOG_IN) {
        postgres_put(output, 'R', "\0\0\0\0"); /* AuthenticationOk */
        postgres_put(output, 'Z', "I");        /* ReadyForQuery */
    } else if (request->kind == REQUEST_ECHO) {
        /* RowDescription: one column "echo" of no table, with the type text (25), in text format */
        postgres_put(output, 'T', "\0\1echo\0\0\0\0\0\0\0\0\0\0\31\377\377\377\377\377\377\0\0");
        /* DataRow: the number of columns, and the length and bytes of each */
        postgres_put_header(output, 'D', sizeof(uint16_t) + sizeof(uint32_t) + request->text_size);
        buffer_append_literal(output, "\0\1");
        postgres_put_number(output, request->text_size);
        buffer_append(output, request->text, request->text_size);
        postgres_put(output, 'C', "SELECT 1\0"); /* CommandComplete */
        postgres_put(output, 'Z', "I");
    }
}

/* ------------------------ RESP and HTTP */

/* A request in which the length of the text follows `length_mark`, the text follows `text_mark`, and
 * `trailer_bytes` follow the text. */
static struct request text_parse(const struct buffer *input, const char *length_mark, const char *text_mark,
                                 size_t trailer_bytes)
{
    const char *length = buffer_after(input, input->bytes, length_mark);
    const char *text = length ? buffer_after(input, length, text_mark) : NULL;
    if (!text)
        return incomplete;
    const size_t text_size = strtoul(length, NULL, 10);
    if (input->size < (size_t)(text - input->bytes) + text_size + trailer_bytes)
        return incomplete;
    return (struct request){REQUEST_ECHO, text, text_size};
}

struct request protocol_parse(enum protocol protocol, const struct buffer *input)
{
    if (input->size == 0)
        return incomplete;
    if (protocol == PROTOCOL_POSTGRES)
        return postgres_parse(input);
    if (protocol == PROTOCOL_RESP)
        return text_parse(input, "ECHO\r\n$", "\r\n", strlen("\r\n"));
    return text_parse(input, "Content-Length: ", "\r\n\r\n", 0);
}

void protocol_answer(enum protocol protocol, const struct request *request, struct buffer *output)
{
    if (protocol == PROTOCOL_POSTGRES) {
        postgres_answer(request, output);
        return;
    }
    char head[80];
    if (protocol == PROTOCOL_RESP)
        snprintf(head, sizeof head, "$%zu\r\n", request->text_size);
    else
        snprintf(head, sizeof head, "HTTP/1.1 200 OK\r\nContent-Length: %zu\r\n\r\n", request->text_size);
    buffer_append(output, head, strlen(head));
    buffer_append(output, request->text, request->text_size);
    if (protocol == PROTOCOL_RESP)
        buffer_append_literal(output, "\r\n");
}
