/* net_kernel.c - the process net_kernel, which answers net_adm:ping/1, and sends the messages of timers to
 * other nodes (link/timer.c). */
#include "cluster/node/net_kernel.h"

#include <engset/call.h>
#include <engset/match.h>
#include <engset/receive.h>
#include "behaviour/retry.h"
#include "proc/node/hooks.h"

void esi_net_kernel_main(es_term unused)
{
    es_term from, message;
    es_pid to;
    (void)unused;
    for (;;)
        es_receive {
            es_case_call(from, ES_TUPLE(es_am_is_auth, ES_ANY))
                es_reply_to(from, es_am_yes);
            /* A busy connection must not delay the timers for other nodes. */
            es_case_when(ES_TUPLE(&to, &message), to.node != 0)
                ESI_RETRY(esi_remote_hooks.send_exempt(es_lend(to), message));
            es_case(ES_ANY) {
            }
        }
}
