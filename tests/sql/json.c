/* tests/sql/json.c - tries each byte at the places of a JSON text that allow only some. */
#include "case.h"
#include "sql/json.h"

/* `form` has a ? at that place. */
static void assert_allows_only(const char *form, const char *allowed)
{
    char text[16];
    char *place = strchr(strcpy(text, form), '?');
    for (int byte = 0; byte <= UINT8_MAX; byte++) {
        *place = (char)byte;
        const bool is_allowed = memchr(allowed, byte, strlen(allowed)) != NULL;
        if (esi_sql_json_is_valid(es_bytes(text, strlen(form))) != is_allowed)
            fail_msg("the byte %d in %s", byte, form);
    }
}

TEST(test_each_place_allows_only_the_bytes_of_the_grammar)
{
    assert_allows_only("?null", " \t\r\n");
    assert_allows_only("null?", " \t\r\n");
    assert_allows_only("-?", "0123456789");
    assert_allows_only("1.5?+1", "eE");
    assert_allows_only("1e?1", "+-0123456789");
    assert_allows_only("\"\\?\"", "\"\\/bfnrt");
    assert_allows_only("\"\\u000?\"", "0123456789abcdefABCDEF");
}
