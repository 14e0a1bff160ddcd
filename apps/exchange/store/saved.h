/* exchange/saved.h - a number's telephones as an entry of the store (keeper.h).
 *
 *     user anna = 1797638400 10.0.0.7:5060 sip:anna@10.0.0.7 1797639000 10.0.0.8:5060 sip:anna@10.0.0.8
 *
 * A telephone has three words: the end of its binding in seconds, its address, and its Contact. All times are those
 * of site_wall_ms(). All functions: process only. */
#ifndef EXCHANGE_SAVED_H
#define EXCHANGE_SAVED_H

#include <engset.h>
#include "registrar.h"

/* Reads the telephones of `user` whose bindings are not over. One that would last longer than a registration may,
 * for the clock was changed, is cut to that. False: the text is malformed, and `*out` has those before the error. */
bool saved_user_read(const char *user, int64_t now_ms, struct registrar_number *out);

/* Replaces them; a number without telephones has no entry. Only the registrar writes. `answer`, unless it is empty,
 * is sent to `to` when they are on the disk. */
void saved_user_write(const char *user, const struct registrar_number *number, struct sip_address to,
                      es_bin answer);

/* Calls `visit` for each user. It reads the names of all calls too, so it takes milliseconds. */
void saved_user_each(void (*visit)(const char *user));

#endif
