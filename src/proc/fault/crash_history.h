/* proc/fault/crash_history.h - keeps the last crashes of the node, in static memory.
 *
 * Crashes with a report and those without one are kept apart, so that a flood of crashes does not displace the
 * reports. A simulated node keeps nothing. */
#ifndef PROC_FAULT_CRASH_HISTORY_H
#define PROC_FAULT_CRASH_HISTORY_H

#include "backtrace/symbol.h"
#include "base/log.h"
#include "proc/fault/error_trace.h"
#include "proc/process/label.h"

enum { ESI_CRASHES_KEPT = 256, ESI_CRASH_REPORT_BYTES = 4096 };

struct esi_crash {
    int64_t id;             /* from 1 */
    int64_t time_ms, at_ns; /* since 1970; by es_now_ns() */
    es_pid pid, parent;
    es_atom name; /* 0: none */
    char label[ESI_LABEL_BYTES], reason[200];
    uintptr_t function; /* with which it was spawned */
    bool is_fault;      /* the first frame is an instruction of the program, not a return address */
    struct esi_error_trace trace;
};

/* Records that `p` ends with `reason`. `fault` may be NULL. In the runtime, on behalf of `p`. */
void esi_crash_history_add(struct esi_process *p, es_term reason, const struct esi_fault *fault,
                           bool is_reported);

/* Records where the process `id` has called es_exit(), for the entry that follows. In the runtime. */
void esi_crash_history_note_exit(uint64_t id, uintptr_t return_address);

/* Adds the report to the crash of the process `id` that waits for one. Any thread. */
void esi_crash_history_add_report(uint64_t id, const struct esi_log_event *report);

/* Copies the crashes, newest first, and returns their number. `*total` counts all since the node's start. Any
 * thread, as for the following functions. */
size_t esi_crash_history_read(struct esi_crash out[ESI_CRASHES_KEPT], int64_t *total);
int64_t esi_crash_history_total(void);

/* Copies a crash of `pid`, whose `reason` is undefined. False: none is kept. */
bool esi_crash_history_find(es_pid pid, struct esi_crash *out);

/* Copies the report of the crash `id`. False: there is none, or it waits for a supervisor's decision. */
bool esi_crash_history_report(int64_t id, char out[ESI_CRASH_REPORT_BYTES]);

/* Finds the innermost frame of the program, or else the function of the process. False: it is in no
 * module. Reads files. */
bool esi_crash_locate(const struct esi_crash *crash, struct esi_symbol *out);

#endif
