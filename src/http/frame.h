/* http/frame.h - the frames and the handshake of WebSocket: RFC 6455. All functions are pure.
 *
 * The library has its own framing. wslay is correct, but has had no release since 2020, and keeps a buffer of 4 KiB
 * for each connection, which is more than a whole idle connection takes here. */
#ifndef HTTP_FRAME_H
#define HTTP_FRAME_H

#include <engset/term.h>

enum esi_http_opcode {
    ESI_FRAME_CONTINUATION,
    ESI_FRAME_TEXT,
    ESI_FRAME_BINARY,
    ESI_FRAME_CLOSE = 8,
    ESI_FRAME_PING,
    ESI_FRAME_PONG,
};

enum {
    ESI_CLOSE_NORMAL = 1000,
    ESI_CLOSE_GOING_AWAY = 1001,
    ESI_CLOSE_PROTOCOL = 1002,
    ESI_CLOSE_NOT_UTF8 = 1007,
    ESI_CLOSE_TOO_BIG = 1009,
    ESI_CLOSE_INTERNAL = 1011,
};

enum { ESI_FRAME_HEADER_MAX = 14, ESI_FRAME_CONTROL_MAX = 125, ESI_HTTP_ACCEPT_BYTES = 29 };

/* A frame of a client. */
struct esi_http_frame {
    int error;           /* the code with which the server closes; 0: the frame is valid so far */
    size_t header_bytes; /* with the mask; 0: the header is not complete */
    size_t payload_bytes;
    enum esi_http_opcode opcode;
    bool is_final;
};

/* Reads the header at the start of `input`. `is_continued`: a message has begun. A payload that is part of a message
 * may have `capacity` bytes. */
struct esi_http_frame esi_http_frame_parse(es_bin input, bool is_continued, size_t capacity);

/* `bytes` is the whole frame. Removes the mask from its payload, and returns that. */
es_bin esi_http_frame_unmask(const struct esi_http_frame *frame, uint8_t *bytes);

/* Writes the header of a server's frame, and returns its size. */
size_t esi_http_frame_header(enum esi_http_opcode opcode, size_t payload_bytes,
                             uint8_t out[static ESI_FRAME_HEADER_MAX]);

/* May a frame have that code? */
bool esi_http_close_code_is_valid(int code);

/* Writes the value of Sec-WebSocket-Accept for that of Sec-WebSocket-Key. False: the key is invalid. */
bool esi_http_accept_key(const char *key, char out[static ESI_HTTP_ACCEPT_BYTES]);

#endif
