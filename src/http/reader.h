/* http/reader.h - finds the head and the body of one request in the bytes of a client, and rejects what is not
 * valid. It allocates nothing. Any thread. */
#ifndef HTTP_READER_H
#define HTTP_READER_H

#include <engset/term.h>
#include <llhttp.h>

enum { ESI_HTTP_HEAD_BYTES_MAX = 32 << 10, ESI_HTTP_CHUNKED = -1 };

/* Where the parts of a valid head are: esi_http_head_of(). */
struct esi_http_layout {
    struct esi_http_span {
        uint16_t offset, size;
    } method, path, query, host, lines;
};

/* All zero before each request. */
struct esi_http_reader {
    llhttp_t parser;
    int status;         /* of the rejection; 0: there is none */
    const char *error;  /* its text */
    size_t head_bytes;  /* 0: the head is not complete */
    int64_t body_bytes; /* those that are still to come, or ESI_HTTP_CHUNKED. 0: the request is complete */
    size_t line_bytes;  /* checked in the head, or since the last byte of a chunk */
    struct esi_http_layout layout; /* valid with `head_bytes` */
    uint8_t last_byte;             /* of `line_bytes` */
    bool keeps_alive, expects_continue;
    bool is_http_1_0; /* HTTP/1.0 */
};

/* `input` begins with the request, and grows from call to call. Sets `head_bytes` or `status` when it can. */
void esi_http_reader_head(struct esi_http_reader *reader, es_bin input);

/* Takes the next bytes of the body, and returns their number. Moves their content to the start of `bytes`, and
 * writes its size to `*content_bytes`. May set `status`. */
size_t esi_http_reader_body(struct esi_http_reader *reader, uint8_t *bytes, size_t size,
                            size_t *content_bytes);

/* The parts of a head, none of them decoded. */
struct esi_http_head {
    es_bin method, path, query, version;
    es_bin host;  /* of a URL with a scheme, which overrides the header Host; data NULL: it has none */
    es_bin lines; /* for esi_http_next_header() */
};

/* Takes any bytes. A path is without the scheme and host that a client may send. */
struct esi_http_head esi_http_head_split(es_bin head);

/* As esi_http_head_split() for a head that the reader has accepted, but without `version`. */
static inline struct esi_http_head esi_http_head_of(const struct esi_http_layout *layout,
                                                    const uint8_t *bytes)
{
    return (struct esi_http_head){
        .method = {bytes + layout->method.offset, layout->method.size},
        .path = {bytes + layout->path.offset, layout->path.size},
        .query = {bytes + layout->query.offset, layout->query.size},
        .host = {layout->host.size ? bytes + layout->host.offset : NULL, layout->host.size},
        .lines = {bytes + layout->lines.offset, layout->lines.size},
    };
}

#endif
