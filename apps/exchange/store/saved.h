/* exchange/saved.h - what is on disk of a number's telephones, and of a dialog that is up: a name and a text
 * for store.h.
 *
 *     user anna = 1797638400 10.0.0.7:5060 sip:anna@10.0.0.7 1797639000 10.0.0.8:5060 sip:anna@10.0.0.8
 *     dialog 4711@10.0.0.7 = 9f3c2a-1f in 1797634800 10.0.0.7:5060 2 sip:anna@10.0.0.7 <sip:bob@office>;tag=x <sip:anna@office>;tag=y
 *
 * Times on disk are seconds since 1970, those in memory milliseconds of any clock: `wall_ms` and `now_ms` are
 * the same moment by both. */
#ifndef EXCHANGE_SAVED_H
#define EXCHANGE_SAVED_H

#include "dialog.h"
#include "registrar.h"

enum { SAVED_NAME_MAX = 1024, SAVED_TEXT_MAX = 15000, SAVED_CALL_MAX = 64 };

/* The telephones of `user`. False: it has none, and `text` is empty. */
bool saved_user(const struct registrar *r, const char *user, int64_t now_ms, int64_t wall_ms,
                char name[static SAVED_NAME_MAX], char text[static SAVED_TEXT_MAX]);

/* Puts them back into `r`. One that would last longer than a registration may, for the clock was changed, is
 * cut to that. False: the text is malformed. */
bool saved_user_restore(struct registrar *r, const char *name, const char *text, int64_t now_ms,
                        int64_t wall_ms);

/* A dialog that is up: as much as it takes to say BYE in it, and to know whose BYE ends it. */
struct saved_dialog {
    char call[SAVED_CALL_MAX]; /* the same for all dialogs of a call, and for no other call */
    int64_t since_s;           /* when it was answered */
    struct leg_card card;
};

/* False: it does not fit. */
bool saved_dialog(const struct saved_dialog *dialog, char name[static SAVED_NAME_MAX],
                  char text[static SAVED_TEXT_MAX]);

/* Reads one. The number of its next request leaves room for those that were sent after it was saved. */
bool saved_dialog_read(const char *name, const char *text, struct saved_dialog *out);

/* Whether `name` is that of a dialog. It reads only the first word. */
bool saved_is_dialog(const char *name);

/* When the dialog with that text was answered; 0: the text is malformed. */
int64_t saved_dialog_since_s(const char *text);

/* Whether the dialogs with these texts are of one call. */
bool saved_are_of_one_call(const char *text, const char *other);

/* The name under which the dialog with that Call-ID is saved. */
void saved_dialog_name(const char *call_id, char name[static SAVED_NAME_MAX]);

#endif
