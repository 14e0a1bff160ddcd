/* http/exchange.h - the messages between a connection and the process of its request.
 *
 * The connection spawns the process, linked, with {Start, Bytes}: a struct esi_http_start, and the head with as much
 * of the body as has been read. The process ends with one of
 *
 *   {shutdown, {'$http', Self, Head, Body}}   the whole answer
 *   {shutdown, {'$http', Self}}               the end of an answer that has begun
 *
 * Any other reason is a failure, also that of another request, which a link or a call may pass on. Before its end the
 * process may call the connection with {'$http', Serial, Command}:
 *
 *   {read, DeadlineNs}                  for the next bytes of the body
 *   {begin, Head}
 *   {write, Bytes}                      at most ESI_HTTP_PIECE_BYTES
 *   {websocket | events, Head, ServerAddress, Args}
 *
 * Head is {Status, Type, HeaderLines, BodyBytes}. The reply is {DeadlineNs, Bytes, IsBodyComplete}, with the route's
 * new deadline. After any other reply, or if the connection ends, the process ends with `shutdown`. */
#ifndef HTTP_EXCHANGE_H
#define HTTP_EXCHANGE_H

#include <assert.h>
#include <engset.h>
#include <engset/http.h>

ES_ATOM(http_tag, "$http");
ES_ATOMS(read_, begin, write_, websocket, events, http_bytes);

/* An answer's head and one piece fit into the smallest .max_queued_bytes. */
enum { ESI_HTTP_PIECE_BYTES = 64 << 10, ESI_HTTP_QUEUED_BYTES_MIN = 128 << 10 };
enum { ESI_HTTP_UNKNOWN_LENGTH = -1 };

struct esi_http_limits {
    int64_t request_ms, client_ms;
    size_t body_bytes_max;
};

struct esi_http_start {
    es_pid connection;
    int64_t serial; /* of the request on its connection */
    int64_t deadline_ns;
    es_atom version; /* whose failures the request counts; 0: none, as for a canary */
    struct esi_http_limits limits;
    size_t head_bytes;
    int64_t unread_bytes; /* as `body_bytes` of the reader */
    bool is_old, is_encrypted;
    es_address peer;
};

/* Returns the bytes of a piece. `*copy` is es_none(), or holds them until es_drop(). A term that is no binary ends the
 * process with {badarg, http_bytes}. */
static inline es_bin esi_http_bytes(const esi_piece *piece, es_term *copy)
{
    es_bin bytes = piece->bytes;
    *copy = es_is_none(piece->term) ? es_none() : es_keep(piece->term);
    if (es_is_none(*copy) || es_get_bin(*copy, &bytes))
        return bytes;
    es_exit(ES_TUPLE(es_am_badarg, http_bytes));
}

#endif
