/* exchange/post.h - text messages outside of calls: taken to all telephones of a number, and their answers
 * back.
 *
 * No state: what is needed for the way back stands in the Via lines, and the telephones repeat what is lost.
 * Source: RFC 3428; RFC 3261, 16.11 (a stateless proxy). */
#ifndef EXCHANGE_POST_H
#define EXCHANGE_POST_H

#include "exchange.h"

/* Sends a MESSAGE on to the telephones of its number; without any it is answered 404. Process only. */
void post_forward(const struct sip_message *message);

/* Sends the answer to such a MESSAGE back to who wrote it; another one is dropped. Process only. */
void post_return(struct sip_message *answer);

#endif
