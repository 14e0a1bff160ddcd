/* epmd_fuzz.c - a port mapper and a node read any bytes of one another, and understand what the other side
 * writes.
 *
 * Input: one byte that chooses the side, then a request without its length, or an answer. */
#include <stdlib.h>
#include <string.h>
#include "cluster/epmd/codec.h"

static void check(bool holds)
{
    if (!holds)
        abort();
}

/* What a node reads of the port mapper's answers is what `node` has registered. */
static void check_answers(const struct esi_epmd_node *node)
{
    uint8_t *out = malloc(ESI_EPMD_FOUND_MAX), *line = malloc(ESI_EPMD_LINE_MAX);
    uint32_t creation = 0;
    size_t size = esi_epmd_put_found(node, out);
    check(size <= ESI_EPMD_FOUND_MAX && esi_epmd_take_found(out, 2) == 0);
    check(esi_epmd_take_found(out, size) == (node->about[0] << 8 | node->about[1]));
    check(esi_epmd_put_line(node, line) < ESI_EPMD_LINE_MAX);
    check(esi_epmd_put_found(NULL, out) == 2 && esi_epmd_take_found(out, 2) == ES_ENOTFOUND);
    size = esi_epmd_put_registered(node, 0x5f000101, out);
    check(size == 4 || (esi_epmd_take_registered(out, &creation) == ES_OK && creation == 0x5f000101));
    size = esi_epmd_put_registered(node, 0, out);
    check(size == 4 || esi_epmd_take_registered(out, &creation) == ES_ETAKEN);
    free(out);
    free(line);
}

/* The port mapper understands what a node of this name asks. */
static void check_requests(const struct esi_epmd_node *named)
{
    uint8_t *out = malloc(ESI_EPMD_ASKED_MAX);
    char name[ESI_NODE_NAME_MAX + 1] = "";
    struct esi_epmd_node node;
    memcpy(name, named->name, named->name_length);
    size_t length = strlen(name), size = esi_epmd_put_find(name, out);
    check(size == (size_t)(out[0] << 8 | out[1]) + 2);
    check(esi_epmd_take_request(out + 2, size - 2, &node) == ESI_EPMD_FIND && node.name_length == length &&
          memcmp(node.name, name, length) == 0);
    size = esi_epmd_put_register(name, 4370, length % 2, out);
    check(size <= ESI_EPMD_ASKED_MAX && size == (size_t)(out[0] << 8 | out[1]) + 2);
    enum esi_epmd_request kind = esi_epmd_take_request(out + 2, size - 2, &node);
    check(kind == (length ? ESI_EPMD_REGISTER : ESI_EPMD_NOTHING));
    check(!length || (node.name_length == length && memcmp(node.name, name, length) == 0));
    free(out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct esi_epmd_node node;
    uint32_t creation = 0;
    if (size == 0)
        return 0;
    bool is_mapper = *data++ & 1;
    uint8_t *bytes = malloc(--size); /* it ends with its allocation, so an overread is detected */
    memcpy(bytes, data, size);
    if (is_mapper) {
        enum esi_epmd_request kind = esi_epmd_take_request(bytes, size, &node);
        if (kind == ESI_EPMD_REGISTER)
            check_answers(&node);
        if (kind == ESI_EPMD_REGISTER || kind == ESI_EPMD_FIND)
            check_requests(&node);
    } else {
        int32_t port = esi_epmd_take_found(bytes, size);
        check(port <= UINT16_MAX && (port >= 0 || port == ES_ENOTFOUND || port == ES_EPROTO));
        if (size >= 6)
            check(esi_epmd_take_registered(bytes, &creation) != ES_OK || bytes[0] == 118);
    }
    free(bytes);
    return 0;
}
