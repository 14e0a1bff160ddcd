/* setting_syntax.c - classifies values, keys, names of variables and files of secrets. It uses no locale. */
#include "supervise/setting_syntax.h"

#include <string.h>
#include "base/text_file.h"

static bool text_starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static char character_to_lower(char c)
{
    return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

static char character_to_upper(char c)
{
    return (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
}

static bool character_is_digit(char c)
{
    return c >= '0' && c <= '9';
}

/* ---- values ---- */

/* As for the parser, U+0080 to U+00A0 are blanks too. */
static const char *value_skip_blanks(const char *at)
{
    for (;;) {
        if ((unsigned char)at[0] == 0xc2 && (unsigned char)at[1] >= 0x80 && (unsigned char)at[1] <= 0xa0)
            at += 2;
        else if (*at && (unsigned char)*at <= ' ')
            at++;
        else
            return at;
    }
}

/* [::1]:80, or [fe80::1%eth0]:80. Each IPv6 address has at least two colons. */
static bool value_is_ipv6_address(const char *value)
{
    if (*value != '[')
        return false;
    const char *end = value + 1 + strspn(value + 1, "0123456789abcdefABCDEF:.");
    int colons = 0;
    for (const char *at = value; at < end; at++)
        colons += *at == ':';
    if (*end == '%')
        end += strcspn(end, "]");
    return colons >= 2 && *end == ']';
}

bool esi_setting_must_be_term(const char *value)
{
    static const char *const starts[] = {"[", "{", "<<", "\"", "'", "%", "\u201c", "\u201e", "\u2018"};
    value = value_skip_blanks(value);
    if (!*value)
        return true;
    if (*value == '#') {
        const char next = *value_skip_blanks(value + 1);
        return next == '{' || next == '%';
    }
    for (size_t i = 0; i < sizeof starts / sizeof *starts; i++)
        if (text_starts_with(value, starts[i]))
            return !value_is_ipv6_address(value);
    return false;
}

size_t esi_setting_line_length(const char *value)
{
    size_t length = strlen(value);
    while (length > 0 && (value[length - 1] == '\n' || value[length - 1] == '\r'))
        length--;
    return length;
}

/* Every other term that contains a quote has one of these characters before it. */
bool esi_setting_is_quoted(es_bin value)
{
    for (size_t i = 0; i < value.size; i++) {
        if (strchr("\"[{<'$", value.data[i]))
            return value.data[i] == '"';
    }
    return false;
}

static bool value_is_word(es_bin value, const char *word)
{
    if (value.size != strlen(word))
        return false;
    for (size_t i = 0; i < value.size; i++) {
        if (character_to_lower((char)value.data[i]) != word[i])
            return false;
    }
    return true;
}

bool esi_setting_get_switch(es_bin value, bool *out)
{
    static const struct {
        const char *on, *off;
    } words[] = {{"true", "false"}, {"yes", "no"}, {"on", "off"}, {"1", "0"}};
    while (value.size > 0 && value.data[value.size - 1] <= ' ')
        value.size--;
    for (size_t i = 0; i < sizeof words / sizeof *words; i++) {
        *out = value_is_word(value, words[i].on);
        if (*out || value_is_word(value, words[i].off))
            return true;
    }
    return false;
}

/* ---- keys ---- */

bool esi_setting_is_misspelt(const char *typed, const char *key)
{
    enum { SHORTEST = 4 }; /* shorter keys differ by one letter on purpose */
    if (strlen(key) < SHORTEST || strcmp(typed, key) == 0)
        return false;
    while (*key && character_to_lower(*typed) == character_to_lower(*key)) {
        typed++;
        key++;
    }
    if (character_is_digit(*typed) || character_is_digit(*key))
        return false;
    if (!*typed)
        return strlen(key) <= 1 || strcmp(key, "_ms") == 0;
    if (strcmp(typed + 1, key) == 0) /* one character too many */
        return true;
    if (!*key)
        return false;
    if (strcmp(typed, key + 1) == 0 || strcmp(typed + 1, key + 1) == 0) /* one is missing, or wrong */
        return true;
    return typed[0] == key[1] && typed[1] == key[0] && strcmp(typed + 2, key + 2) == 0;
}

bool esi_setting_variable_key(const char *entry, const char *application,
                              char name[static ESI_VARIABLE_BYTES], char key[static ESI_VARIABLE_BYTES])
{
    const size_t length = strcspn(entry, "="), prefix = strlen(application) + 1;
    if (!entry[length] || length <= prefix || length >= ESI_VARIABLE_BYTES || entry[prefix - 1] != '_')
        return false;
    for (size_t i = 0; application[i]; i++)
        if (entry[i] != character_to_upper(application[i]))
            return false;
    memcpy(name, entry, length);
    name[length] = '\0';
    for (size_t i = prefix; i <= length; i++)
        key[i - prefix] = character_to_lower(name[i]);
    return true;
}

/* ---- secrets ---- */

const char *esi_setting_find_secret(es_bin bytes, es_bin *out)
{
    const struct esi_text_file file = esi_text_file_read(bytes.data, bytes.size);
    if (file.is_binary)
        return ESI_TEXT_FILE_IS_BINARY;
    const char *start = file.text, *end = start + file.size;
    while (end > start && (end[-1] == '\n' || end[-1] == '\r'))
        end--;
    *out = es_bytes(start, (size_t)(end - start));
    return out->size ? NULL : "is empty";
}
