// row: a message is sent in: -Wincompatible-pointer-types
#include "desk.h"
void client(desk_client_Open *s, tcp_client_Connected *line)
{
    desk_client_Open_send_Take(s, line); /* here */
}
