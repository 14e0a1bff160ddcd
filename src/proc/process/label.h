/* proc/process/label.h - labels: short descriptions of processes, for reports and screens.
 *
 * The texts are in a table of their own, by the pids' indexes, in memory that is never unmapped. Any
 * thread may therefore read any label at any time. A process without a label costs nothing. The label of
 * an ended process needs no cleaning: the entry holds the pid that it belongs to. */
#ifndef PROC_PROCESS_LABEL_H
#define PROC_PROCESS_LABEL_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_LABEL_BYTES = 32 };

/* Makes `text`, cut at 31 bytes, the label of the process `id`. Without memory for the table it does
 * nothing. The process itself, or the thread that creates it. */
void esi_label_set(uint64_t id, const char *text);

/* Writes the label of `id` to `out`, "" if it has none. Never waits. Any thread. */
void esi_label_get(uint64_t id, char out[ESI_LABEL_BYTES]);

/* Frees the whole pages of the labels with indexes from `from` to before `to`. No process may have or get such
 * an index during the call. Any thread. */
void esi_label_release(uint64_t from, uint64_t to);

#endif
