/* exchange/site.h - the settings that make an exchange more than a trial: the address that telephones reach,
 * and a folder for what it must not forget.
 *
 *   address   the machine's address in the telephones' network. Anything but 127.0.0.1 needs passwords
 *   sha256    false: telephones are asked for MD5 digests only, since some give up at others
 *   folder    where these are; <<>>: nowhere
 *     passwords    who may register and call; see passwords.h
 *     store        registrations and calls; see keeper.h
 *     calls.log    a line a call; see records.h
 *     certs        of this node, where there are several; see neighbours.h */
#ifndef EXCHANGE_SITE_H
#define EXCHANGE_SITE_H

#include <engset.h>
#include "dialog.h"

enum { SITE_FOLDER_MAX = 200, SITE_PATH_MAX = SITE_FOLDER_MAX + 32 };

struct site {
    uint32_t ip;                  /* host byte order */
    char folder[SITE_FOLDER_MAX]; /* "": none */
    bool asks;                    /* there are passwords */
    bool offers_sha256;
};

/* Written by site_open() before the tree starts, never after: so it may be shared. */
extern const struct site *site;

/* Reads the settings and sees whether they can be used. Gives NULL, or a sentence that says what is wrong and
 * what to do, valid until the next call. Process only. */
const char *site_open(void);

/* Reads a setting of the exchange that is a text. False: it is none, or does not fit. Process only. */
bool site_read_text(es_atom key, char *out, size_t room);

/* The path of a file in the folder. False: there is no folder. */
bool site_path(const char *name, char out[static SITE_PATH_MAX]);

/* Milliseconds since 1970. Where there is no folder, nothing outlives this run, and any clock does:
 * exchange_now_ms(). Process only. */
int64_t site_wall_ms(void);

/* ---- passwords (guard_server.c) ---- */

/* May this request be carried out? False: it was answered, or is ignored, and nothing is left to do. Asks
 * only for what begins something: not in a dialog, and no ACK, CANCEL or OPTIONS. Always true where there are
 * no passwords. Sets the request's `account`. Process only. */
bool guard_admits(struct sip_message *request);
extern const es_behaviour guard_server;

#endif
