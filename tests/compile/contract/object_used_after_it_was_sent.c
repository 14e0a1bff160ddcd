// row: an object is read: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "shop.h"
int client(large_shop_client_Open *s)
{
    form *filled = es_new(form);
    large_shop_client_Open_SEND_OrderForm(s, filled)
        ES_ON(SENT, next)          large_shop_client_Asked_close(next); return filled->number; /* here */
        ES_ON(NOT_SUPPORTED, same) large_shop_client_Open_close(same); es_free(filled);
    ES_ON_END
    return 0;
}
