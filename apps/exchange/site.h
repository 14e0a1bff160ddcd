/* exchange/site.h - the settings that make an exchange more than a trial: the address that telephones reach,
 * and a folder for what it must not forget.
 *
 *   address   the machine's address in the telephones' network. Anything but 127.0.0.1 needs passwords
 *   sha256    false: telephones are asked for MD5 digests only, since some give up at others
 *   folder    where these are; <<>>: nowhere
 *     passwords    who may register and call; see passwords.h
 *     store        registrations, and the dialogs that are up; see store.h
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

/* ---- what the keeper has on disk ---- */

/* `name` has `text` from now on, see store.h; "": it is forgotten. Does not wait for the disk. Process
 * only. */
void keeper_keep(const char *name, const char *text);

/* As keeper_keep(), and when it is on the disk, the datagram `bytes` is sent to `to`. A disk that cannot be
 * written delays nothing: that is logged, and sent. */
void keeper_keep_and_tell(const char *name, const char *text, struct sip_address to, const char *bytes,
                          size_t length);

/* ---- calls that outlive a restart (old_calls.c) ----
 *
 * A call's two dialogs are on disk as long as they are up. After a restart nobody works for them, but when
 * one telephone hangs up, the other is told. */

/* Tells them where a leg stands, whenever that has changed: its dialog is kept as long as it is up. Call it
 * in the leg's own process, which is a child of its call's supervisor. */
void old_calls_note(const struct leg_card *card);

/* Gives them a BYE that no leg is there for; it is kept. They answer it. */
struct parcel;
void old_calls_hang_up(struct parcel *bye);
extern const es_behaviour old_calls_server;

/* ---- passwords (guard_server.c) ---- */

/* May this request be carried out? False: it was answered, or is ignored, and nothing is left to do. Asks
 * only for what begins something: not in a dialog, and no ACK, CANCEL or OPTIONS. Always true where there are
 * no passwords. Sets the request's `account`. Process only. */
bool guard_admits(struct sip_message *request);
extern const es_behaviour guard_server;

#endif
