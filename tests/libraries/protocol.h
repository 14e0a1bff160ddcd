/* protocol.h - the part of PostgreSQL's protocol, RESP and HTTP/1.1 that the mock speaks: each echoes a text.
 *
 * The text is that of a simple query, the argument of ECHO, or the body of a POST. */
#ifndef TESTS_LIBRARIES_PROTOCOL_H
#define TESTS_LIBRARIES_PROTOCOL_H

#include <stddef.h>

enum protocol { PROTOCOL_POSTGRES, PROTOCOL_RESP, PROTOCOL_HTTP, PROTOCOL_COUNT };

struct buffer {
    char *bytes; /* of malloc() */
    size_t size, capacity;
};

/* Makes the capacity at least `extra_bytes` more than the size. */
void buffer_reserve(struct buffer *buffer, size_t extra_bytes);

enum request_kind {
    REQUEST_INCOMPLETE,
    REQUEST_ECHO,
    REQUEST_START_TLS, /* this and the next two: PostgreSQL only */
    REQUEST_LOG_IN,
    REQUEST_LOG_OUT,
};

struct request {
    enum request_kind kind;
    const char *text; /* of REQUEST_ECHO; it points into the input */
    size_t text_size;
};

/* Parses `input`, which holds at most one request: no client sends the next before it has the answer. */
struct request protocol_parse(enum protocol protocol, const struct buffer *input);

/* Appends the answer to `output`. */
void protocol_answer(enum protocol protocol, const struct request *request, struct buffer *output);

#endif
