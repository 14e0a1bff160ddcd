/* cluster/epmd/codec.h - encodes and decodes the messages between a node and a port mapper. The functions are
 * pure, and serve both sides.
 *
 * A request begins with its length in two bytes; an answer does not. Source: "Erlang Distribution Protocol",
 * section "EPMD Protocol". */
#ifndef CLUSTER_EPMD_CODEC_H
#define CLUSTER_EPMD_CODEC_H

#include <engset/base.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "cluster/conn/handshake.h"

enum {
    ESI_EPMD_ABOUT = 8,                                      /* Port:2 Type:1 Proto:1 High:2 Low:2 */
    ESI_EPMD_REQUEST_MAX = 1 + 12 + ESI_NODE_NAME_MAX + 255, /* without its length */
    ESI_EPMD_ASKED_MAX = 2 + 1 + ESI_EPMD_ABOUT + 4 + ESI_NODE_NAME_MAX, /* what this node sends */
    ESI_EPMD_FOUND_MAX = 2 + ESI_EPMD_ABOUT + 4 + ESI_NODE_NAME_MAX,
    ESI_EPMD_REGISTERED_MAX = 6,
    ESI_EPMD_LINE_MAX = ESI_NODE_NAME_MAX + 32
};

/* A node, as it has registered. */
struct esi_epmd_node {
    uint8_t about[ESI_EPMD_ABOUT], name[ESI_NODE_NAME_MAX];
    size_t name_length;
};

/* ---- the port mapper's side ---- */

enum esi_epmd_request { ESI_EPMD_NOTHING, ESI_EPMD_REGISTER, ESI_EPMD_FIND, ESI_EPMD_LIST };

/* Decodes a request, without its length. `*node` gets the node that registers, or the name to find. Returns
 * ESI_EPMD_NOTHING if the request is malformed or not supported. */
enum esi_epmd_request esi_epmd_take_request(const uint8_t *request, size_t size, struct esi_epmd_node *node);

/* These encode an answer, and return its size: to a registration (creation 0: the name is taken), to the
 * search for a node (NULL: there is none), and one line of the list of nodes. The matching constant above
 * gives the capacity that `out` needs. */
size_t esi_epmd_put_registered(const struct esi_epmd_node *node, uint32_t creation, uint8_t *out);
size_t esi_epmd_put_found(const struct esi_epmd_node *node, uint8_t *out);
size_t esi_epmd_put_line(const struct esi_epmd_node *node, uint8_t *out);

/* ---- the node's side ---- */

/* These encode a request with its length, and return its size. `out` holds ESI_EPMD_ASKED_MAX bytes. A name
 * is truncated to 255 bytes. */
size_t esi_epmd_put_register(const char *name, uint16_t port, bool is_hidden, uint8_t *out);
size_t esi_epmd_put_find(const char *name, uint8_t *out);

/* Decodes the answer to a registration. ES_ETAKEN: another node has the name. ES_EPROTO: the answer is
 * malformed. */
ES_CHECKED es_err esi_epmd_take_registered(const uint8_t answer[6], uint32_t *creation);

/* Decodes the first 2 or 4 bytes of the answer to a search; a negative answer has only 2. Returns the port,
 * or 0 if the caller must read 2 more bytes.
 *   ES_ENOTFOUND  there is no such node
 *   ES_EPROTO     the answer is malformed */
int32_t esi_epmd_take_found(const uint8_t *answer, size_t size);

#endif
