/* exchange/saved_call.h - a call as a text of words (word.h), in format 2 of the store.
 *
 * The first word tells which run of the exchange wrote the text. saved_call.c lists the others. */
#ifndef EXCHANGE_SAVED_CALL_H
#define EXCHANGE_SAVED_CALL_H

#include "call.h"

/* Returns the text of `c`, which is valid until call_free(). */
const char *saved_call_write(struct call *c);

/* Reads a text into a new call. False: it is malformed, and `c` is only good for call_free(). */
bool saved_call_read(struct call *c, es_bin text);

/* Whether this run of the exchange wrote the text. */
bool saved_call_is_of_this_run(es_bin text);

#endif
