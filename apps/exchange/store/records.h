/* exchange/records.h - calls.log, the file with a line for each call.
 *
 * The file is opened anew for the lines that come together, so logrotate may move it at any time. Without a folder
 * there is none. */
#ifndef EXCHANGE_RECORDS_H
#define EXCHANGE_RECORDS_H

#include <engset.h>
#include "record.h"

/* Has the line written, and waits for that unless the disk is slow. Process only. */
void records_add(const struct record *record);

extern const es_behaviour records_server;

#endif
