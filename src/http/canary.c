/* canary.c - finds the value by which a canary release keeps a user on one version. */
#include "http/canary.h"

#include "http/head.h"
#include "http/text.h"

es_bin esi_http_canary_find_key(es_bin head, const char *wanted, bool is_cookie)
{
    for (es_bin lines = esi_http_head_split(head).lines, name, value;
         esi_http_next_header(&lines, &name, &value);) {
        if (is_cookie ? esi_http_is(name, "Cookie") && esi_http_find_cookie(value, wanted, &value)
                      : esi_http_is(name, wanted))
            return value;
    }
    return (es_bin){0};
}
