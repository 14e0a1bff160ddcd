// row: a message is sent in: -Wincompatible-pointer-types
// gcc -fanalyzer: -Wincompatible-pointer-types
#include "tcp.h"
void client(tcp_client_Ready *s)
{
    tcp_client_Connected_send_Close(s); /* here */
}
