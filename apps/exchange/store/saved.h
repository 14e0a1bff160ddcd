/* exchange/saved.h - what is on disk of a number's telephones: a name and a text
 * for store.h.
 *
 *     user anna = 1797638400 10.0.0.7:5060 sip:anna@10.0.0.7 1797639000 10.0.0.8:5060 sip:anna@10.0.0.8
 *
 * Times on disk are seconds since 1970, those in memory milliseconds of any clock: `wall_ms` and `now_ms` are
 * the same moment by both. */
#ifndef EXCHANGE_SAVED_H
#define EXCHANGE_SAVED_H

#include "dialog.h"
#include "registrar.h"

enum { SAVED_NAME_MAX = 1024, SAVED_TEXT_MAX = 15000 };

/* The telephones of `user`. False: it has none, and `text` is empty. */
bool saved_user(const struct registrar *r, const char *user, int64_t now_ms, int64_t wall_ms,
                char name[static SAVED_NAME_MAX], char text[static SAVED_TEXT_MAX]);

/* Puts them back into `r`. One that would last longer than a registration may, for the clock was changed, is
 * cut to that. False: the text is malformed. */
bool saved_user_restore(struct registrar *r, const char *name, const char *text, int64_t now_ms,
                        int64_t wall_ms);

#endif
