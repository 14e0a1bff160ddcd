/* setting.c - reads a setting of an application as a C value. */
#include <engset/application.h>
#include <engset/link.h>
#include <engset/memory.h>
#include <stdio.h>
#include <string.h>
#include "base/utf8.h"
#include "proc/process/process.h"

ES_ATOMS(bad_setting);

/* Returns the value, which the caller owns; es_none(): there is none. */
static es_term setting_read(const char *name, const char *key)
{
    es_term value = es_none();
    es_atom atom;
    es_err error = es_atom_make(key, strlen(key), &atom);
    if (error == ES_OK)
        error = es_application_env(name, atom, &value);
    if (error == ES_ENOMEM || error == ES_ECLOSED) /* the controller ends without memory */
        es_exit(es_am_system_limit);
    return value;
}

static ES_NORETURN void setting_refuse(const char *name, const char *key, es_term value, const char *expected)
{
    char found[48] = "not set", text[ESI_DETAIL_BYTES];
    if (!es_is_none(value))
        es_print(found, sizeof found, value);
    es_drop(value);
    snprintf(text, sizeof text, "%s.%s is %s, and must be %s", name, key, found, expected);
    es_exit(ES_TUPLE(bad_setting, text));
}

int64_t es_setting_int(const char *name, const char *key, int64_t min, int64_t max)
{
    const es_term value = setting_read(name, key);
    int64_t number;
    if (!es_get_int64(value, &number) || number < min || number > max) {
        char expected[64];
        snprintf(expected, sizeof expected, "an integer from %lld to %lld", (long long)min, (long long)max);
        setting_refuse(name, key, value, expected);
    }
    es_drop(value);
    return number;
}

bool es_setting_bool(const char *name, const char *key)
{
    const es_term value = setting_read(name, key);
    bool is_true;
    if (!es_get_bool(value, &is_true))
        setting_refuse(name, key, value, "true or false");
    es_drop(value);
    return is_true;
}

/* Returns the length of `value` as text, or -1 if it is none. Writes the text to `out` unless that is NULL. */
static int64_t setting_to_text(es_term value, char *out)
{
    es_bin bytes;
    es_atom atom;
    const bool is_atom = es_get_atom(value, &atom);
    if (is_atom)
        bytes = es_bytes(es_atom_text(atom), es_atom_length(atom));
    if (is_atom || es_get_bin(value, &bytes)) {
        if (out)
            memcpy(out, bytes.data, bytes.size);
        return memchr(bytes.data, 0, bytes.size) ? -1 : (int64_t)bytes.size;
    }
    int64_t length = 0;
    for (uint32_t character; es_match(value, ES_CONS(&character, &value));) {
        char unused[4];
        const unsigned size = esi_utf8_encode(character, out ? out + length : unused);
        if (!character || !size)
            return -1;
        length += size;
    }
    return es_is_nil(value) ? length : -1;
}

char *es_setting_text(const char *name, const char *key)
{
    const es_term value = setting_read(name, key);
    const int64_t length = es_is_none(value) ? -1 : setting_to_text(value, NULL);
    if (length < 0)
        setting_refuse(name, key, value, "a text in quotes, without a zero byte");
    char *text = es_alloc((size_t)length + 1);
    setting_to_text(value, text);
    text[length] = '\0';
    es_drop(value);
    return text;
}
