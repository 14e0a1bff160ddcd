/* base/last_message.h - writes to stderr why the program ends, without the risk of waiting for ever.
 *
 * stderr may be a pipe, a socket or a terminal that nobody reads. All last messages of an OS process together
 * wait at most ESI_LAST_MESSAGE_MS for it. What does not fit by then is lost. */
#ifndef BASE_LAST_MESSAGE_H
#define BASE_LAST_MESSAGE_H

#include <stdbool.h>
#include <stddef.h>

enum { ESI_LAST_MESSAGE_MS = 700 };

/* Sends a message to a second destination, without waiting. False: that is full, so try again. It must be
 * async-signal-safe. Set it in a constructor. */
typedef bool esi_last_copier(const char *bytes, size_t length);
void esi_last_set_copier(esi_last_copier *copier);

/* Writes the bytes. Async-signal-safe. Any thread. */
void esi_last_write(const char *bytes, size_t length);

/* Writes at most 2 KiB, formatted as by printf(). Takes no lock of stdio. Any thread. */
void esi_last_printf(const char *format, ...) __attribute__((format(printf, 1, 2)));

#endif
