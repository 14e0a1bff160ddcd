// row: a state is used after: -Wuse-after-free
// gcc -fanalyzer: -Wuse-after-free
// clang --analyze: unix.Malloc
#include "shop.h"
void client(large_shop_client_Open *s, form *filled)
{
    large_shop_client_Open_close(s);
    large_shop_client_Open_SEND_OrderForm(s, filled) /* here */
        ES_ON(SENT, next)          large_shop_client_Asked_close(next);
        ES_ON(NOT_SUPPORTED, same) large_shop_client_Open_close(same);
    ES_ON_END
}
