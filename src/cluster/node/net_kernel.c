/* net_kernel.c - the process net_kernel, which answers net_adm:ping/1. */
#include "cluster/node/net_kernel.h"

#include <engset/call.h>
#include <engset/match.h>
#include <engset/receive.h>

void esi_net_kernel_main(es_term unused)
{
    es_term from;
    (void)unused;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(es_am_is_auth, ES_ANY))
                es_reply_to(from, es_am_yes);
            es_case(ES_ANY) {
            }
        }
}
