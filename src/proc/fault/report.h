/* proc/fault/report.h - writes a report of each crash for the reader of the log.
 *
 * A crash gives one report of at most 18 lines, written in one piece. If the supervisor of the process
 * (ESI_FLAG_DECIDES) is told of the end, the report waits for its decision, at most one second, and includes
 * it. With ES_LOG=json a report is one object on one line, with the same fields. At most 20 reports a second
 * are written; then one line says how many were suppressed. ES_REPORTS=0 switches reports off. ES_REPORTS=all
 * also reports processes that end by themselves with a reason that is not an error of theirs. */
#ifndef PROC_FAULT_REPORT_H
#define PROC_FAULT_REPORT_H

#include "base/text.h"
#include "proc/fault/decide.h"
#include "proc/fault/fault.h"

/* May a report be made now? Counts it against the limit. `*suppressed`: how many reports were suppressed
 * before it. Any thread. */
bool esi_report_admits(uint64_t *suppressed);

/* Reports E0101, or E0203 for a stack that was too small. `p` was left because of `*fault`, for which a
 * report was admitted, and will end with `reason`. In the runtime, on behalf of `p`. */
void esi_report_fault(struct esi_process *p, const struct esi_fault *fault, es_term reason);

/* Reports E0101: `p` ends with `reason`. The report says "crashed" for an error that the runtime found
 * ({badarg, F}, {double_free, …}), and "exited" for es_exit() or a failed call. It shows the place that `p`
 * stored (error_trace.h).
 *
 * Not reported: reasons that are no errors (normal, shutdown, {shutdown, _}, and killed unless the memory
 * limit was exceeded), and faults, which have been reported. Not for a reason that came by a signal from
 * another process. Called by `p` itself, or on its behalf, before its links and monitors are told. */
void esi_report_crash(struct esi_process *p, es_term reason);

/* Does the supervisor of `p`, which ended by itself, have a decision to add? Then the exit is reported,
 * although exits usually are not. That report does not show the place. Cheap when reports are off. On behalf
 * of `p`, before its links are told. */
bool esi_report_is_awaited(struct esi_process *p);

/* `p` has called es_exit(). Records where, if its end will be reported for its supervisor. */
void esi_report_note_exit(struct esi_process *p, es_term reason, uintptr_t return_address);

/* Should the exit of a process by itself with `reason` be reported? True if ES_REPORTS=all is set and
 * esi_report_crash() reports the reason. */
bool esi_report_wants_exit(es_term reason);

/* Reports E0122, a warning: `p` holds `count` answers that it should have dropped. The report shows the place
 * that `p` stored (error_trace.h). In the runtime, on behalf of `p`. */
void esi_report_held(struct esi_process *p, int64_t count);

/* Reports E0102, whatever the limit and ES_REPORTS say: `p` has called exit(), at `frames[0]`; return addresses
 * follow. In the thread that runs `p`, which cannot be killed meanwhile. */
void esi_report_exit_call(struct esi_process *p, int status, const uintptr_t *frames, int count);

/* What the watchdog knows about a process that ran for a long time without a call of the runtime. */
struct esi_long_run {
    uint64_t id;
    uint64_t name;     /* atom, or 0 */
    const char *label; /* or "" */
    int64_t ran_ms;
    uintptr_t pc;       /* where the process was interrupted, or 0 */
    const char *place;  /* from esi_place_of() when it is blocked, or NULL */
    int moved_count;    /* processes that moved to a spare thread with its scheduler */
    int spare_count;    /* spare threads in use */
    bool delays_others; /* a process is ready that can run only in its thread */
    bool is_in_section; /* of ES_BLOCKING */
};

/* Reports E0120, a warning; not for ES_BLOCKING that delays no other process. Call from: the watchdog's thread. */
void esi_report_long_run(const struct esi_long_run *run);

/* Reports E0121: the process could not be ended and counts as ended; it keeps its thread for now. Call from:
 * the watchdog's thread. */
void esi_report_stranded(const struct esi_long_run *run);

/* Reports E0124, a warning: `p` ends with `reason` below the frame `library`, and not by a fault. In the
 * runtime, on behalf of `p`. */
void esi_report_below_library(struct esi_process *p, uintptr_t library, es_term reason);

/* Reports E0123 for waits that are alike. The limit of reports does not apply: the crashes may use it up.
 * Call from: the watchdog's thread. */
struct esi_lock_wait;
void esi_report_lock_waits(const struct esi_lock_wait *waits, size_t count);
#define ESI_LOCK_WAIT_ADVICE                                                                               \
    "If that process held the lock, only a restart of the program frees it. Use es_mutex, or an isolated " \
    "child"

/* Returns a sentence about what is known of the lock's holder. */
const char *esi_report_evidence_of(const struct esi_lock_wait *wait);

/* Appends "process kv <0.5.1> (store) crashed 2 s ago at PLACE, below PLACE", or the next sentence. Reads
 * files. */
void esi_report_append_end(struct esi_text *text, const struct esi_lock_wait *wait);

/* Appends "process kv <0.5.1> (store) has exited with the lock, which it took at PLACE". */
struct esi_left_lock;
void esi_report_append_left_lock(struct esi_text *text, const struct esi_left_lock *left);

/* Appends what has become of its holder, such as " has exited". */
void esi_report_append_fate(struct esi_text *text, const struct esi_left_lock *left);

/* Append "process kv <0.5.1> (store)" and "put+0x1c in kv (src/kv.c:41)". They read files. In the runtime. */
void esi_report_append_process(struct esi_text *text, struct esi_process *p);
void esi_report_append_place(struct esi_text *text, uintptr_t pc);

/* Returns how many frames the fault has that the calling thread is reporting, and writes their addresses, the innermost
 * first. 0: there is no such fault. */
int esi_report_fault_frames(const uintptr_t **out);

/* Sets the function that receives finished reports, without the line end; NULL: stderr. For tests and the
 * dashboard. */
typedef void esi_report_sink(const char *text, size_t length);
void esi_report_set_sink(esi_report_sink *sink);

/* Reads ES_REPORTS and ES_LOG again, and restarts the count of reports. The first report does this by
 * itself. */
void esi_report_configure(void);

#endif
