/* codec.c - converts between JSON and packets. */
#include "cli/observe/transport/codec.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include "base/utf8.h"
#include "cli/verb.h"

static const char replacement[] = "\xef\xbf\xbd";
enum { REPLACEMENT_BYTES = sizeof replacement - 1 };

/* Copies the characters that fit, as valid UTF-8 with a NUL. */
static void text_repair(const char *text, size_t size, char *out, size_t capacity)
{
    size_t length = 0;
    for (size_t at = 0; at < size;) {
        uint32_t character = 0;
        const size_t used = esi_utf8_decode(text + at, size - at, &character);
        const size_t written = character ? used : REPLACEMENT_BYTES;
        if (length + written >= capacity)
            break;
        memcpy(out + length, character ? text + at : replacement, written);
        length += written;
        at += character ? used : 1;
    }
    out[length] = 0;
}

static bool error_set(struct esi_target_error *error, int status, bool is_lost, const char *text, size_t size)
{
    error->status = status;
    error->is_lost = is_lost;
    text_repair(text, size, error->text, sizeof error->text);
    return false;
}

bool esi_target_lost(struct esi_target_error *error, const char *format, ...)
{
    char text[sizeof error->text];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments); /* a long text is cut */
    va_end(arguments);
    return error_set(error, ESI_FAILED, true, text, strlen(text));
}

bool esi_target_misused(struct esi_target_error *error, const char *text)
{
    return error_set(error, ESI_MISUSED, false, text, strlen(text));
}

/* ---- requests ---- */

static bool argument_encode(struct esi_etf_writer *writer, const char *key, const json_t *value)
{
    struct esi_etf_item item = {.kind = ESI_ETF_NULL};
    if (json_is_string(value))
        item =
            (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)json_string_length(value), json_string_value(value)};
    else if (json_is_integer(value))
        item = (struct esi_etf_item){ESI_ETF_INT, json_integer_value(value), NULL};
    else if (json_is_boolean(value))
        item = (struct esi_etf_item){ESI_ETF_BOOL, json_is_true(value), NULL};
    else if (!json_is_null(value))
        return false;
    esi_etf_write(writer, key, item);
    return strcmp(key, "query") != 0;
}

bool esi_request_encode(const char *query, json_t *arguments, struct esi_etf_packet *out,
                        struct esi_target_error *error)
{
    struct esi_etf_writer writer = {0};
    bool is_valid = true;
    esi_etf_write(&writer, NULL, (struct esi_etf_item){.kind = ESI_ETF_MAP});
    esi_etf_write(&writer, "query", (struct esi_etf_item){ESI_ETF_TEXT, (int64_t)strlen(query), query});
    for (void *it = json_object_iter(arguments); it; it = json_object_iter_next(arguments, it))
        is_valid &= argument_encode(&writer, json_object_iter_key(it), json_object_iter_value(it));
    esi_etf_write_end(&writer);
    *out = writer.packet;
    if (!is_valid)
        return esi_target_misused(error, "an argument must be a string, an integer or a boolean, and must "
                                         "not be named query");
    if (writer.failure || out->size > ESI_REQUEST_BYTES_MAX)
        return esi_target_misused(error, "the request is too long: the limit is 1 MiB");
    return true;
}

/* ---- replies ---- */

static json_t *text_decode(struct esi_etf_item item)
{
    const size_t capacity = REPLACEMENT_BYTES * (size_t)item.number + 1;
    char *text = malloc(capacity);
    if (!text)
        return NULL;
    text_repair(item.text, (size_t)item.number, text, capacity);
    json_t *string = json_string(text);
    free(text);
    return string;
}

static json_t *item_decode(struct esi_etf_reader *reader, struct esi_etf_item item, int depth);

static json_t *next_decode(struct esi_etf_reader *reader, int depth)
{
    struct esi_etf_item item;
    return depth <= ESI_ETF_DEPTH_MAX && esi_etf_read(reader, &item) ? item_decode(reader, item, depth)
                                                                     : NULL;
}

/* jansson's functions fail for NULL, and free the value then. */
static bool container_fill(struct esi_etf_reader *reader, json_t *container, int64_t count, int depth)
{
    const bool is_list = json_is_array(container);
    for (int64_t i = 0; i < count; i++) {
        json_t *key = is_list ? NULL : next_decode(reader, depth);
        json_t *value = is_list || key ? next_decode(reader, depth) : NULL;
        const int failed = is_list ? json_array_append_new(container, value)
                                   : json_object_set_new(container, json_string_value(key), value);
        json_decref(key);
        if (failed)
            return false;
    }
    return !is_list || count == 0 || esi_etf_read_list_end(reader);
}

static json_t *item_decode(struct esi_etf_reader *reader, struct esi_etf_item item, int depth)
{
    switch (item.kind) {
    case ESI_ETF_NULL:
        return json_null();
    case ESI_ETF_BOOL:
        return json_boolean(item.number);
    case ESI_ETF_INT:
        return json_integer(item.number);
    case ESI_ETF_TEXT:
        return text_decode(item);
    case ESI_ETF_LIST:
    case ESI_ETF_MAP:
        break;
    }
    json_t *container = item.kind == ESI_ETF_LIST ? json_array() : json_object();
    if (container_fill(reader, container, item.number, depth + 1))
        return container;
    json_decref(container);
    return NULL;
}

json_t *esi_reply_decode(const void *bytes, size_t size, struct esi_target_error *error)
{
    struct esi_etf_reader reader = {bytes, size};
    struct esi_etf_item item;
    const bool has_item = size <= ESI_REPLY_BYTES_MAX && esi_etf_read_first(&reader, &item);
    if (has_item && item.kind == ESI_ETF_TEXT) {
        error_set(error, ESI_FAILED, false, item.text, (size_t)item.number);
        return NULL;
    }
    json_t *reply = has_item && item.kind == ESI_ETF_MAP ? item_decode(&reader, item, 0) : NULL;
    if (reply && reader.left == 0)
        return reply;
    json_decref(reply);
    esi_target_lost(error, size ? "the node's reply is malformed" : "the node has no memory for a reply");
    return NULL;
}
