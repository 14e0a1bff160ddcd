/* status_entry.c - formats a line of the status. */
#include "upgrade/command/status_entry.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/text.h"
#include "upgrade/release/client_output.h"

/* The fields of an entry, with at most three strings, leave space for the start of its text. */
enum { LINE_BYTES = 512, VALUE_BYTES = 100 };

/* Truncates between two characters, so that the line stays valid JSON. */
static void json_add_string(struct esi_text *json, const char *key, const char *string, size_t size)
{
    char bytes[LINE_BYTES];
    struct esi_text value;
    esi_text_init(&value, bytes, size);
    esi_text_escaped(&value, string, strlen(string));
    esi_text_str(json, json->length > 0 ? ",\"" : "{\"");
    esi_text_str(json, key);
    esi_text_str(json, "\":\"");
    esi_text_str(json, bytes);
    esi_text_str(json, "\"");
}

static void json_add_field(struct esi_text *json, const struct esi_status_field *field)
{
    if (field->text) {
        json_add_string(json, field->key, field->text, VALUE_BYTES);
        return;
    }
    esi_text_str(json, ",\"");
    esi_text_str(json, field->key);
    esi_text_str(json, "\":");
    if (field->is_boolean)
        esi_text_str(json, field->number ? "true" : "false");
    else
        esi_text_i64(json, field->number);
}

void esi_status_reply(const char *kind, const struct esi_status_field *fields, const char *format, ...)
{
    char line[LINE_BYTES], bytes[LINE_BYTES];
    struct esi_text json;
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line, sizeof line, format, arguments);
    va_end(arguments);
    if (!esi_release_client().is_json) {
        esi_release_reply("%s", line);
        return;
    }
    esi_text_init(&json, bytes, sizeof bytes);
    json_add_string(&json, "kind", kind, VALUE_BYTES);
    for (const struct esi_status_field *field = fields; field && field->key; field++)
        json_add_field(&json, field);
    json_add_string(&json, "text", line, sizeof bytes - json.length - sizeof ",\"text\":\"\"}");
    esi_release_reply("%s}", bytes);
}
