/* exchange/keeper.h - the store: a table with all that must outlive a process, and its copy on disk.
 *
 * The table exchange_store maps names to texts (store.h), both as binaries. It belongs to the root. Any process reads
 * it with es_table_lookup(), and changes it by the functions here. The keeper writes the changes to the file, if
 * there is a folder. All functions: process only. Without memory the caller ends. */
#ifndef EXCHANGE_KEEPER_H
#define EXCHANGE_KEEPER_H

#include "sip.h"
#include "store.h"

/* Makes the table, which the caller owns, and reads the file into it. Returns NULL, or a sentence that says what
 * is wrong. */
const char *keeper_open(void);

/* `name` has `text` from now on; "" deletes the entry. Does not wait for the file. */
void keeper_keep(const char *name, const char *text);

/* Waits until the kernel has the caller's changes, which then outlive SIGKILL. Gives up on a disk that is slow or
 * cannot be written. */
void keeper_await_write(void);

/* As keeper_keep(). When the change is on the disk, and so outlives a power cut, the keeper sends the datagram
 * `bytes` to `to`. If the disk cannot be written, it logs that, and sends the datagram too. */
void keeper_keep_and_tell(const char *name, const char *text, struct sip_address to, const char *bytes,
                          size_t length);

#endif
