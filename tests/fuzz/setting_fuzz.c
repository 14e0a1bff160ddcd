/* setting_fuzz.c - reads bytes as a file with a secret, as a value, and as NAME=VALUE of the environment. */
#include <stdlib.h>
#include <string.h>
#include "supervise/setting_syntax.h"
#include "term/parse.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void require(bool holds)
{
    if (!holds)
        __builtin_trap();
}

/* A secret is whole as a C string, and has lost only a byte order mark and line ends. */
static void secret_check(const uint8_t *data, size_t size)
{
    es_bin secret;
    if (esi_setting_find_secret(es_bytes(data, size), &secret))
        return;
    const uint8_t *start = secret.data;
    require(secret.size > 0);
    require(!memchr(start, 0, secret.size));
    require(start == data || start == data + 3);
    for (const uint8_t *at = start + secret.size; at < data + size; at++)
        require(*at == '\n' || *at == '\r');
}

/* A list, tuple, map or binary that is cut short never passes for a text. */
static void value_check(char *value)
{
    struct esi_parse_result result;
    if (esi_parse_settings(value, strlen(value), &result) != ES_OK) {
        esi_setting_must_be_term(value);
        return;
    }
    es_bin bytes;
    const es_term term = result.term;
    if (!es_is_none(term) && !strchr(value, '%') && esi_setting_is_quoted(es_bytes(value, strlen(value))))
        require(es_is_list(term));
    if (!es_is_none(term) &&
        (es_is_tuple(term) || es_is_map(term) || es_is_list(term) || es_get_bin(term, &bytes))) {
        value[strlen(value) - 1] = '\0';
        require(esi_setting_must_be_term(value));
    }
    esi_parse_free(&result);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    char name[ESI_VARIABLE_BYTES], key[ESI_VARIABLE_BYTES];
    char *text = strndup((const char *)data, size);
    require(text);
    secret_check(data, size);
    if (esi_setting_variable_key(text, "shop", name, key)) {
        require(text[strlen(name)] == '=');
        require(strlen(name) == strlen("SHOP_") + strlen(key));
        require(!esi_setting_is_misspelt(key, key));
        if (esi_setting_is_misspelt(key, text + strlen(name) + 1))
            require(strlen(key) <= strlen(text + strlen(name)));
    }
    value_check(text);
    free(text);
    return 0;
}
