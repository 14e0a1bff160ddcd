/* exchange/neighbours.h - several exchanges, each a node of one cluster, know each other's telephones: a
 * telephone registers at one of them, and is called through any.
 *
 * Each exchange has its own registrar with all registrations. A registrar tells the others of each change,
 * and one that has just started, or is connected again, asks for all.
 *
 * The settings are
 *
 *   node    the name of this node, name@host; <<>>: the exchange is alone
 *   nodes   the names of the others, with commas between them
 *
 * If the exchange's folder has a folder `certs` (engset certs), connections between nodes are encrypted. */
#ifndef EXCHANGE_NEIGHBOURS_H
#define EXCHANGE_NEIGHBOURS_H

#include <engset.h>
#include "registrar.h"

/* Tells the other exchanges, if there are any, where a telephone of `user` is for the next `left_ms`; 0: it has
 * gone. Process only. */
void neighbours_tell(const char *user, const struct registrar_binding *telephone, int64_t left_ms);

/* Asks the other exchanges for their telephones. Process only. */
void neighbours_ask(void);

/* Reads a telephone that another exchange told. False: the message is something else. */
bool neighbours_read(es_term message, char user[static SIP_USER_MAX], struct registrar_binding *out,
                     int64_t now_ms);

/* Connects this node to the others, and speaks with them for the registrar, which so never waits for a
 * connection. */
extern const es_behaviour neighbours_server;

#endif
