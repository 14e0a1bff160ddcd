/* exchange/records.h - the file with a line for each call, for those who begin and end calls.
 *
 * A record belongs to the process of its call, which writes the line when it ends. When it crashes, the
 * directory writes the line; a call that crashes while the directory is down has none. The file is opened anew
 * for what comes together, so logrotate may move it at any time. Without a folder there is none. */
#ifndef EXCHANGE_RECORDS_H
#define EXCHANGE_RECORDS_H

#include <engset.h>
#include "record.h"
#include "saved.h"

/* A call as it is so far: struct record without unused room. */
struct call_record;

/* Begins the record of the call that `invite` asks for. Never NULL. The caller owns it until es_free().
 * Process only. */
struct call_record *records_begin(const struct sip_message *invite);

const char *records_call_id(const struct call_record *record);

/* Somebody has answered. Again: nothing changes. Process only. */
void records_answered(struct call_record *record);

/* It is over, for that reason, and the record is written. The first one counts. Process only. */
void records_ended(struct call_record *record, enum leg_reason reason, unsigned status);

/* As records_ended(): the exchange ends, and the call with it. */
void records_closed(struct call_record *record);

/* The bytes of a record, lent. With them another process can say how the call was when it crashed. */
es_bin records_bytes(const struct call_record *record);

/* The call whose record has these bytes has crashed. Does nothing if it was over. Process only. */
void records_crashed(es_bin bytes);

/* A call of before a restart is over: one telephone has hung up. Process only. */
void records_old_call(const struct saved_dialog *dialog);

extern const es_behaviour records_server;

#endif
