/* reader.h - collects one request after the other from the bytes of a client. llhttp parses them. */
#ifndef READER_H
#define READER_H

#include <engset.h>
#include <llhttp.h>

enum { HEAD_BYTES_MAX = 32 << 10 };

struct reader {
    llhttp_t parser;
    size_t body_bytes_max;
    /* The head, then the body. The head is the URL, and the name and value of each header: a zero byte ends
     * each. NULL between requests. */
    char *bytes;
    size_t size, capacity;
    size_t head_bytes; /* 0 until the head is complete */

    /* The lines are all but the data of the body: the head, the sizes of chunks, and the trailers. */
    const char *unchecked; /* in the input of reader_feed(); NULL between its calls */
    size_t line_bytes;     /* since the last data */
    char last_byte;        /* of those; 0: there is none */

    bool expects_continue; /* the client waits for the status 100 before it sends the body */
    bool is_complete;
    bool keeps_alive;
    int error_status; /* not 0: the request is refused, and no other can follow */
};

void reader_init(struct reader *self, size_t body_bytes_max);

/* Takes `input` up to the end of a request, and returns the number of bytes that it has taken. */
size_t reader_feed(struct reader *self, es_bin input);

/* Returns the complete request as the first part of the message of request_main(). The caller drops it. */
es_term reader_take(struct reader *self);

/* Returns the first byte of `*text`, a part of a URL, and moves `*text` behind it. %41 is the byte A. %00 would
 * end a string early, so it becomes a byte that matches no route and is not UTF-8. */
char url_next(const char **text);

/* Decodes `text` in place, and returns it. A + becomes `plus`. */
char *url_decode(char *text, char plus);

#endif
