// gcc: -Wstringop-overread
// gcc -fanalyzer: -Wstringop-overread
// clang: -Warray-bounds
// clang --analyze: silent
#include "desk.h"
void client(desk_client_Open *s)
{
    const uint32_t three[3] = {1, 2, 3};
    const uint8_t key[16] = {0};
    desk_client_Open_send_Plain(s, "name", key, three, (desk_point){.x = 1, .y = 2}, es_nil()); /* here */
}
