// row: the next state: -Wunused-result
#include "tcp.h"
void client(es_term to)
{
    tcp_connect(to, 1000); /* here */
}
