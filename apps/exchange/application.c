/* exchange/application.c - version 1 of the exchange as an application: its settings, its tree, its end in order.
 *
 *   port      where it listens; 0: any
 *   address   at which of the machine's addresses; anything but 127.0.0.1 needs passwords
 *   folder    what it must not forget is there; <<>>: nowhere. See site.h
 *   sha256    whether telephones that know SHA-256 are asked for it
 *   uas_port  who is not registered is at this port; 0: nowhere
 *   log       the journal's file; "": stderr
 *   quiet     no screen, only the summary
 *   node      the name of this node in a cluster of exchanges, and the names of the others: see neighbours.h
 *   nodes */
#include "handover.h"
#include "registrar_server.h"

ES_SERVER(registrar_server, clerk, .init = registrar_start, .info = registrar_info, .call = registrar_call);

void exchange_find_callee(const struct sip_message *invite, struct bindings *out)
{
    exchange_lookup(invite->target.user, out);
}

ES_APPLICATION(exchange, .version = "1.0.0", .supervisor = &exchange_root, .prep_stop = exchange_close,
               .drain = handover_is_drained,
               .env = "#{port => 5060, address => <<\"127.0.0.1\">>, folder => <<>>, sha256 => true, "
                      "uas_port => 0, log => <<>>, "
                      "quiet => false, node => <<>>, nodes => <<>>}");
