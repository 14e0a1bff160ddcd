/* request.c - parses a request in place. */
#include "observe/request.h"

#include <string.h>

static bool request_read_value(struct esi_etf_packet packet, struct esi_etf_reader *reader,
                               struct esi_etf_item *out)
{
    if (!esi_etf_read(reader, out) || out->kind == ESI_ETF_LIST || out->kind == ESI_ETF_MAP)
        return false;
    if (out->kind != ESI_ETF_TEXT)
        return true;
    /* The text moves into the last byte of its length, which frees a byte for the NUL. */
    const size_t size = (size_t)out->number;
    char *moved = (char *)packet.bytes + (packet.size - reader->left - size - 1);
    out->text = memmove(moved, moved + 1, size);
    moved[size] = 0;
    return strlen(moved) == size;
}

bool esi_observe_request_parse(struct esi_etf_packet packet, struct esi_observe_request *out)
{
    struct esi_etf_reader reader = {packet.bytes, packet.size};
    struct esi_etf_item map;
    if (!esi_etf_read_first(&reader, &map) || map.kind != ESI_ETF_MAP || map.number > ESI_REQUEST_KEYS_MAX)
        return false;
    out->count = (int)map.number;
    for (int i = 0; i < out->count; i++)
        if (!request_read_value(packet, &reader, &out->keys[i]) || out->keys[i].kind != ESI_ETF_TEXT ||
            !request_read_value(packet, &reader, &out->values[i]))
            return false;
    return reader.left == 0;
}

const struct esi_etf_item *esi_observe_request_find(const struct esi_observe_request *request,
                                                    const char *key)
{
    for (int i = 0; i < request->count; i++)
        if (strcmp(request->keys[i].text, key) == 0 && request->values[i].kind != ESI_ETF_NULL)
            return &request->values[i];
    return NULL;
}
