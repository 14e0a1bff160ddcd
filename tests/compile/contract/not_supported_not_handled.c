// row: a handler is missing: es_on_NOT_SUPPORTED_and_next
// gcc -fanalyzer: es_on_NOT_SUPPORTED_and_next
// clang --analyze: es_on_NOT_SUPPORTED_and_next
#include "shop.h"
void order(large_shop_client_Open *s);
void order(large_shop_client_Open *s)
{
    large_shop_client_Open_SEND_OrderMany(s, "bread", 2) /* here */
        ES_ON(SENT, next) large_shop_client_Asked_close(next);
    ES_ON_END
}
