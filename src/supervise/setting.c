/* setting.c - reads a setting of an application as a C value. */
#include <engset/application.h>
#include <engset/link.h>
#include <engset/memory.h>
#include <stdio.h>
#include <string.h>
#include "base/utf8.h"
#include "proc/process/process.h"
#include "supervise/application.h"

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

static bool text_is_printable(const char *text)
{
    for (const char *at = text; *at; at++)
        if ((unsigned char)*at < ' ' && !strchr("\t\r\n", *at))
            return false;
    return esi_utf8_is_valid(text, strlen(text));
}

static bool text_names_secret(const char *text)
{
    return strcasestr(text, "password") || strcasestr(text, "secret") || strcasestr(text, "token");
}

/* Returns the length of the part that cannot have a password, as in user:PASSWORD@host or ?password=PASSWORD. */
static size_t text_public_length(const char *text)
{
    const size_t colon = strcspn(text, ":"), sign = strcspn(text, ":=");
    if (text_names_secret(text))
        return sign;
    return strchr(text + colon, '@') ? colon : strlen(text);
}

void esi_setting_print(char *out, size_t size, es_term value)
{
    es_atom atom;
    const int64_t length = es_get_atom(value, &atom) || es_is_nil(value) ? -1 : setting_to_text(value, NULL);
    es_print(out, size, value);
    if (length < 0)
        return;
    char *text = es_alloc((size_t)length + 1);
    setting_to_text(value, text);
    text[length] = '\0';
    size_t shown = text_public_length(text);
    if (shown > size - sizeof "\"...\"")
        shown = size - sizeof "\"...\"";
    while (!esi_utf8_is_valid(text, shown))
        shown--;
    if (text_is_printable(text))
        snprintf(out, size, "\"%.*s%s\"", (int)shown, text, text[shown] ? "..." : "");
    es_free(text);
}

/* A key such as `password` may have a secret that came from a variable. `token_count => 0` has none. */
static bool setting_is_secret(const char *name, const char *key)
{
    const char *last_word = strrchr(key, '_');
    return text_names_secret(last_word ? last_word : key) || esi_application_is_secret(name, key);
}

static ES_NORETURN void setting_refuse(const char *name, const char *key, es_term value, const char *expected)
{
    char found[48] = "not set", text[ESI_DETAIL_BYTES];
    if (!es_is_none(value) && setting_is_secret(name, key))
        snprintf(found, sizeof found, "a secret");
    else if (!es_is_none(value))
        esi_setting_print(found, sizeof found, value);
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
