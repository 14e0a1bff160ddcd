/* codec.c - encodes and decodes the messages between a node and a port mapper. */
#include "cluster/epmd/codec.h"

#include <stdio.h>
#include <string.h>

enum {
    ALIVE2 = 120,
    PORT_PLEASE2 = 122,
    NAMES = 110,
    ALIVE2_X = 118, /* with a creation of 4 bytes */
    ALIVE2_OLD = 121,
    PORT2 = 119,
    HIDDEN = 'H',
    VISIBLE = 'M',
    VERSION = 6,           /* the first protocol version with creations of 4 bytes */
    REFUSED_CREATION = 99, /* as epmd */
};

static size_t number_at(const uint8_t *at)
{
    return (size_t)at[0] << 8 | at[1];
}

static uint8_t *put_number(uint8_t *to, size_t number)
{
    to[0] = (uint8_t)(number >> 8);
    to[1] = (uint8_t)number;
    return to + 2;
}

/* ---- the port mapper's side ---- */

/* Port:2 Type:1 Proto:1 High:2 Low:2 NLen:2 Name ELen:2 Extra */
static enum esi_epmd_request take_register(const uint8_t *about, size_t size, struct esi_epmd_node *node)
{
    const uint8_t *name = about + ESI_EPMD_ABOUT + 2;
    size_t length = size < ESI_EPMD_ABOUT + 2 ? 0 : number_at(about + ESI_EPMD_ABOUT);
    if (length == 0 || length > ESI_NODE_NAME_MAX || length > size - ESI_EPMD_ABOUT - 2 ||
        memchr(name, 0, length))
        return ESI_EPMD_NOTHING;
    memcpy(node->about, about, ESI_EPMD_ABOUT);
    memcpy(node->name, name, node->name_length = length);
    return ESI_EPMD_REGISTER;
}

enum esi_epmd_request esi_epmd_take_request(const uint8_t *request, size_t size, struct esi_epmd_node *node)
{
    if (size == 0)
        return ESI_EPMD_NOTHING;
    if (request[0] == ALIVE2)
        return take_register(request + 1, size - 1, node);
    if (request[0] != PORT_PLEASE2)
        return request[0] == NAMES ? ESI_EPMD_LIST : ESI_EPMD_NOTHING;
    node->name_length = size - 1 < ESI_NODE_NAME_MAX ? size - 1 : ESI_NODE_NAME_MAX;
    memcpy(node->name, request + 1, node->name_length);
    return ESI_EPMD_FIND;
}

/* Result:1, and Creation:4 or, for old nodes, Creation:2. */
size_t esi_epmd_put_registered(const struct esi_epmd_node *node, uint32_t creation, uint8_t *out)
{
    enum { HIGHEST_VERSION = 4 };
    uint32_t encoded = creation ? creation : REFUSED_CREATION;
    bool is_long = number_at(node->about + HIGHEST_VERSION) >= VERSION;
    out[0] = is_long ? ALIVE2_X : ALIVE2_OLD;
    out[1] = creation == 0;
    if (!is_long) {
        put_number(out + 2, encoded % 3 + 1);
        return 4;
    }
    put_number(put_number(out + 2, encoded >> 16), encoded);
    return 6;
}

/* Result:1 Port:2 Type:1 Proto:1 High:2 Low:2 NLen:2 Name ELen:2 */
size_t esi_epmd_put_found(const struct esi_epmd_node *node, uint8_t *out)
{
    out[0] = PORT2;
    out[1] = !node;
    if (!node)
        return 2;
    memcpy(out + 2, node->about, ESI_EPMD_ABOUT);
    uint8_t *at = put_number(out + 2 + ESI_EPMD_ABOUT, node->name_length);
    memcpy(at, node->name, node->name_length);
    return (size_t)(put_number(at + node->name_length, 0) - out);
}

size_t esi_epmd_put_line(const struct esi_epmd_node *node, uint8_t *out)
{
    return (size_t)snprintf((char *)out, ESI_EPMD_LINE_MAX, "name %.*s at port %zu\n", (int)node->name_length,
                            (const char *)node->name, number_at(node->about));
}

/* ---- the node's side ---- */

size_t esi_epmd_put_register(const char *name, uint16_t port, bool is_hidden, uint8_t *out)
{
    size_t length = strnlen(name, ESI_NODE_NAME_MAX);
    uint8_t *at = put_number(out, 1 + ESI_EPMD_ABOUT + 2 + length + 2);
    *at++ = ALIVE2;
    at = put_number(at, port);
    *at++ = is_hidden ? HIDDEN : VISIBLE;
    *at++ = 0; /* TCP */
    at = put_number(put_number(put_number(at, VERSION), VERSION), length);
    memcpy(at, name, length);
    return (size_t)(put_number(at + length, 0) - out); /* nothing extra */
}

size_t esi_epmd_put_find(const char *name, uint8_t *out)
{
    size_t length = strnlen(name, ESI_NODE_NAME_MAX);
    uint8_t *at = put_number(out, 1 + length);
    *at++ = PORT_PLEASE2;
    memcpy(at, name, length);
    return (size_t)(at + length - out);
}

es_err esi_epmd_take_registered(const uint8_t answer[6], uint32_t *creation)
{
    if (answer[0] != ALIVE2_X)
        return ES_EPROTO;
    if (answer[1] != 0)
        return ES_ETAKEN;
    *creation = (uint32_t)(number_at(answer + 2) << 16 | number_at(answer + 4));
    return ES_OK;
}

int32_t esi_epmd_take_found(const uint8_t *answer, size_t size)
{
    if (size < 2 || answer[0] != PORT2)
        return ES_EPROTO;
    if (answer[1] != 0)
        return ES_ENOTFOUND;
    return size < 4 ? 0 : (int32_t)number_at(answer + 2);
}
