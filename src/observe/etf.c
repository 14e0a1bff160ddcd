/* etf.c - writes and reads the values of requests and replies. */
#include "observe/etf.h"

#include <endian.h>
#include <stdlib.h>
#include <string.h>
#include "term/external.h"

/* ---- writing ---- */

static void writer_append(struct esi_etf_writer *w, const void *bytes, size_t size)
{
    if (size > ESI_REPLY_BYTES_MAX - w->packet.size)
        w->failure = "the reply is larger than 32 MiB: request less";
    if (w->failure || size == 0)
        return;
    if (w->packet.size + size > w->capacity) {
        const size_t capacity = 2 * w->capacity + size;
        uint8_t *larger = realloc(w->packet.bytes, capacity);
        if (!larger) {
            w->failure = "there is no memory for the reply";
            return;
        }
        w->packet.bytes = larger;
        w->capacity = capacity;
    }
    memcpy(w->packet.bytes + w->packet.size, bytes, size);
    w->packet.size += size;
}

/* Writes the tag, and `number` in `width` bytes. */
static void writer_head(struct esi_etf_writer *w, uint8_t tag, uint32_t number, size_t width)
{
    uint8_t head[1 + sizeof number] = {tag};
    for (size_t i = width; i > 0; i--, number >>= 8)
        head[i] = (uint8_t)number;
    writer_append(w, head, 1 + width);
}

static void writer_text(struct esi_etf_writer *w, const char *text, size_t size)
{
    writer_head(w, ESI_EXT_BINARY, (uint32_t)size, 4);
    writer_append(w, text, size);
}

static void writer_atom(struct esi_etf_writer *w, const char *text)
{
    writer_head(w, ESI_EXT_SMALL_ATOM_UTF8, (uint32_t)strlen(text), 1);
    writer_append(w, text, strlen(text));
}

static void writer_int(struct esi_etf_writer *w, int64_t value)
{
    if (value >= INT32_MIN && value <= INT32_MAX) {
        writer_head(w, ESI_EXT_INT, (uint32_t)value, 4);
        return;
    }
    const uint8_t sign = value < 0;
    const uint64_t magnitude = htole64(sign ? -(uint64_t)value : (uint64_t)value);
    writer_head(w, ESI_EXT_SMALL_BIG, sizeof magnitude, 1);
    writer_append(w, &sign, sizeof sign);
    writer_append(w, &magnitude, sizeof magnitude);
}

static void writer_open(struct esi_etf_writer *w, uint8_t tag)
{
    if (w->depth == ESI_ETF_DEPTH_MAX) {
        w->failure = "the reply is nested too deeply";
        return;
    }
    w->open[w->depth].offset = w->packet.size;
    w->open[w->depth].count = 0;
    w->depth++;
    writer_head(w, tag, 0, 4);
}

void esi_etf_write(struct esi_etf_writer *w, const char *key, struct esi_etf_item item)
{
    if (w->failure)
        return;
    if (w->depth == 0)
        writer_head(w, ESI_EXTERNAL_VERSION, 0, 0);
    else
        w->open[w->depth - 1].count++;
    if (key)
        writer_text(w, key, strlen(key));
    switch (item.kind) {
    case ESI_ETF_NULL:
        writer_atom(w, "null");
        break;
    case ESI_ETF_BOOL:
        writer_atom(w, item.number ? "true" : "false");
        break;
    case ESI_ETF_INT:
        writer_int(w, item.number);
        break;
    case ESI_ETF_TEXT:
        writer_text(w, item.text, (size_t)item.number);
        break;
    case ESI_ETF_LIST:
        writer_open(w, ESI_EXT_LIST);
        break;
    case ESI_ETF_MAP:
        writer_open(w, ESI_EXT_MAP);
        break;
    }
}

void esi_etf_write_end(struct esi_etf_writer *w)
{
    if (w->failure)
        return;
    w->depth--;
    const size_t offset = w->open[w->depth].offset;
    const uint32_t count = htobe32(w->open[w->depth].count);
    memcpy(w->packet.bytes + offset + 1, &count, sizeof count);
    if (w->packet.bytes[offset] != ESI_EXT_LIST)
        return;
    if (count == 0)
        w->packet.size = offset;
    writer_head(w, ESI_EXT_NIL, 0, 0);
}

struct esi_etf_packet esi_etf_error(const char *text)
{
    struct esi_etf_writer w = {0};
    esi_etf_write(&w, NULL, (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)strlen(text), text});
    if (!w.failure)
        return w.packet;
    free(w.packet.bytes);
    return (struct esi_etf_packet){0};
}

/* ---- reading ---- */

static bool reader_number(struct esi_etf_reader *r, size_t width, int64_t *out)
{
    if (r->left < width)
        return false;
    r->left -= width;
    for (*out = 0; width > 0; width--)
        *out = *out << 8 | *r->at++;
    return true;
}

static bool reader_text(struct esi_etf_reader *r, size_t width, struct esi_etf_item *out)
{
    if (!reader_number(r, width, &out->number) || (size_t)out->number > r->left)
        return false;
    out->kind = ESI_ETF_TEXT;
    out->text = (const char *)r->at;
    r->at += out->number;
    r->left -= (size_t)out->number;
    return true;
}

static bool item_is(struct esi_etf_item item, const char *text)
{
    return (size_t)item.number == strlen(text) && memcmp(item.text, text, strlen(text)) == 0;
}

static bool reader_atom(struct esi_etf_reader *r, struct esi_etf_item *out)
{
    struct esi_etf_item name;
    if (!reader_text(r, 1, &name))
        return false;
    out->kind = item_is(name, "null") ? ESI_ETF_NULL : ESI_ETF_BOOL;
    out->number = item_is(name, "true");
    return out->kind == ESI_ETF_NULL || out->number || item_is(name, "false");
}

static bool reader_big(struct esi_etf_reader *r, int64_t *out)
{
    int64_t size, sign, byte;
    uint64_t magnitude = 0;
    if (!reader_number(r, 1, &size) || !reader_number(r, 1, &sign) || size > 8 || sign > 1)
        return false;
    for (int i = 0; i < size; i++) {
        if (!reader_number(r, 1, &byte))
            return false;
        magnitude |= (uint64_t)byte << 8 * i;
    }
    *out = (int64_t)(sign ? -magnitude : magnitude);
    return magnitude <= (uint64_t)INT64_MAX + (uint64_t)sign;
}

bool esi_etf_read(struct esi_etf_reader *r, struct esi_etf_item *out)
{
    int64_t tag;
    *out = (struct esi_etf_item){.kind = ESI_ETF_INT};
    if (!reader_number(r, 1, &tag))
        return false;
    switch (tag) {
    case ESI_EXT_SMALL_INT:
        return reader_number(r, 1, &out->number);
    case ESI_EXT_INT:
        if (!reader_number(r, 4, &out->number))
            return false;
        out->number = (int32_t)out->number;
        return true;
    case ESI_EXT_SMALL_BIG:
        return reader_big(r, &out->number);
    case ESI_EXT_SMALL_ATOM_UTF8:
        return reader_atom(r, out);
    case ESI_EXT_BINARY:
        return reader_text(r, 4, out);
    case ESI_EXT_NIL:
        out->kind = ESI_ETF_LIST;
        return true;
    case ESI_EXT_LIST:
        out->kind = ESI_ETF_LIST;
        return reader_number(r, 4, &out->number) && out->number > 0;
    case ESI_EXT_MAP:
        out->kind = ESI_ETF_MAP;
        return reader_number(r, 4, &out->number);
    default:
        return false;
    }
}

bool esi_etf_read_first(struct esi_etf_reader *r, struct esi_etf_item *out)
{
    int64_t version;
    return reader_number(r, 1, &version) && version == ESI_EXTERNAL_VERSION && esi_etf_read(r, out);
}

bool esi_etf_read_list_end(struct esi_etf_reader *r)
{
    int64_t tag;
    return reader_number(r, 1, &tag) && tag == ESI_EXT_NIL;
}
