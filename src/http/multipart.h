/* http/multipart.h - parses multipart/form-data (RFC 7578) as it arrives, in linear time. It allocates nothing. Any
 * thread. */
#ifndef HTTP_MULTIPART_H
#define HTTP_MULTIPART_H

#include <engset/term.h>

enum { ESI_MULTIPART_BOUNDARY_MAX = 70, ESI_MULTIPART_HEAD_BYTES_MAX = 8 << 10 };

enum esi_multipart_event {
    ESI_MULTIPART_MORE, /* all input is used */
    ESI_MULTIPART_PART, /* a part begins, so the one before it is complete */
    ESI_MULTIPART_DATA,
    ESI_MULTIPART_END,   /* all input is used; further input gives END or ERROR */
    ESI_MULTIPART_ERROR, /* it is repeated */
};

struct esi_multipart {
    /* After PART, until the next call. They have no zero byte. `filename` has no directory, and is empty for a field. */
    es_bin name, filename, type;
    const char *error; /* after ERROR */
    int state, line_end;
    bool ends_with_cr; /* the content so far */
    size_t delimiter_bytes, matched_bytes, head_bytes, word_bytes;
    size_t stray_bytes;    /* matched of a delimiter that lacks its CR, and of the byte after it */
    size_t borrowed_bytes; /* the first matched bytes, which belong to the head */
    uint8_t delimiter[sizeof "\r\n--" + ESI_MULTIPART_BOUNDARY_MAX];
    uint8_t head[ESI_MULTIPART_HEAD_BYTES_MAX];
};

/* `parameters` are what follows the first semicolon of the Content-Type. */
void esi_http_multipart_init(struct esi_multipart *parser, es_bin parameters);

/* Takes bytes from `*input` up to the next event. After DATA, `*data` is not empty, and lies in the input or the parser. */
enum esi_multipart_event esi_http_multipart_next(struct esi_multipart *parser, es_bin *input, es_bin *data);

#endif
