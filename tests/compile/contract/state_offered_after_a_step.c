// gcc: .*-Werror=use-after-free
// gcc -fanalyzer: .*-Werror=use-after-free
// clang: silent
// clang --analyze: .*unix.Malloc
#include "shop.h"
void client(large_shop_client_Open *s)
{
    large_shop_client_Open_close(s);
    large_shop_client_Open_SEND_Complain(s)
        ES_ON(SENT)                return;
        ES_ON(NOT_SUPPORTED, same) large_shop_client_Open_close(same);
    ES_ON_END
}
