// row: a handler is missing: es_on_NOT_SUPPORTED_and_next
#include "shop.h"
void complain(large_shop_client_Open *s);
void complain(large_shop_client_Open *s)
{
    large_shop_client_Open_SEND_Complain(s) /* here */
        ES_ON(SENT)          return;
        ES_ON(NOT_SUPPORTED) return;
    ES_ON_END
}
