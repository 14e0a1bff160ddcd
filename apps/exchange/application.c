/* exchange/application.c - the exchange as an application. The build defines EXCHANGE_VERSION.
 *
 *   port      where it listens; 0: any
 *   address   at which of the machine's addresses; anything but 127.0.0.1 needs passwords
 *   folder    what it must not forget is there; <<>>: nowhere. See site.h
 *   sha256    whether telephones that know SHA-256 are asked for it
 *   uas_port  who is not registered is at this port; 0: nowhere
 *   log       the journal's file; "": stderr
 *   quiet     no screen, only the summary
 *   node      the name of this node in a cluster of exchanges, and the names of the others: see neighbours.h
 *   nodes
 *   forward   see version_2.c; version 1 ignores it */
#include "exchange.h"
#include "handover.h"

ES_APPLICATION(exchange, .version = EXCHANGE_VERSION, .supervisor = &exchange_root,
               .prep_stop = exchange_close, .stop = exchange_kill_rest, .drain = handover_is_drained,
               .disposable_statics = "site.c:sentence passwords.c:sentence",
               .env = "#{port => 5060, address => <<\"127.0.0.1\">>, folder => <<>>, sha256 => true, "
                      "uas_port => 0, log => <<>>, "
                      "quiet => false, node => <<>>, nodes => <<>>, forward => #{}}");
