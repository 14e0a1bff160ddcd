/* cluster/epmd/codec.h - the messages between a node and a port mapper, as bytes. Pure functions, for both
 * sides.
 *
 * A request has its length in front, in two bytes, and an answer has none. Source: "Erlang Distribution
 * Protocol", section "EPMD Protocol". */
#ifndef CLUSTER_EPMD_CODEC_H
#define CLUSTER_EPMD_CODEC_H

#include <engset/base.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include "cluster/conn/handshake.h"

enum {
    ESI_EPMD_ABOUT = 8,                                        /* Port:2 Type:1 Proto:1 High:2 Low:2 */
    ESI_EPMD_REQUEST_MOST = 1 + 12 + ESI_NODE_NAME_MOST + 255, /* without its length */
    ESI_EPMD_ASKED_MOST = 2 + 1 + ESI_EPMD_ABOUT + 4 + ESI_NODE_NAME_MOST, /* what this node sends */
    ESI_EPMD_FOUND_MOST = 2 + ESI_EPMD_ABOUT + 4 + ESI_NODE_NAME_MOST,
    ESI_EPMD_REGISTERED_MOST = 6,
    ESI_EPMD_LINE_MOST = ESI_NODE_NAME_MOST + 32
};

/* A node, as it has registered. */
struct esi_epmd_node {
    uint8_t about[ESI_EPMD_ABOUT], name[ESI_NODE_NAME_MOST];
    size_t name_length;
};

/* ---- the port mapper's side ---- */

enum esi_epmd_wish { ESI_EPMD_NOTHING, ESI_EPMD_REGISTER, ESI_EPMD_FIND, ESI_EPMD_LIST };

/* Reads a request, without its length. `*node` gets the node that registers, or the name that is looked for.
 * ESI_EPMD_NOTHING: it is malformed, or none that this port mapper answers. */
enum esi_epmd_wish esi_epmd_take_request(const uint8_t *request, size_t size, struct esi_epmd_node *node);

/* Write an answer, and return its size: to a registration (creation 0: the name is taken), to the search for
 * a node (NULL: there is none), and one line of the list of nodes. `out` has room for the number above. */
size_t esi_epmd_put_registered(const struct esi_epmd_node *node, uint32_t creation, uint8_t *out);
size_t esi_epmd_put_found(const struct esi_epmd_node *node, uint8_t *out);
size_t esi_epmd_put_line(const struct esi_epmd_node *node, uint8_t *out);

/* ---- the node's side ---- */

/* Write a request with its length to `out`, which has room for ESI_EPMD_ASKED_MOST, and return its size. A
 * name ends at 255 bytes. */
size_t esi_epmd_put_register(const char *name, uint16_t port, bool is_hidden, uint8_t *out);
size_t esi_epmd_put_find(const char *name, uint8_t *out);

/* Reads the answer to a registration, of 6 bytes. ES_ETAKEN: another node has the name. ES_EPROTO: it is
 * none. */
ES_CHECKED es_err esi_epmd_take_registered(const uint8_t answer[6], uint32_t *creation);

/* Reads the first 4 bytes of the answer to a search, or the first 2, with which an answer without a node
 * ends. Returns the port; 0 for 2 bytes: the other two are wanted.
 *   ES_ENOTFOUND  there is no such node
 *   ES_EPROTO     it is no such answer */
int32_t esi_epmd_take_found(const uint8_t *answer, size_t size);

#endif
