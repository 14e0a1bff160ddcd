/* proc/fault/decide.h - adds what a supervisor decides about a crashed child to the report of the crash
 * (report.h).
 *
 * The report is held until the supervisor has made its last decision or has ended, at most for one second. */
#ifndef PROC_FAULT_DECIDE_H
#define PROC_FAULT_DECIDE_H

#include <stdbool.h>
#include <stdint.h>

enum { ESI_REPORTS_HELD_MAX = 16 };

struct esi_report_text;
struct esi_process;

/* Returns the supervisor of `p` if it will be told of the end of `p`; otherwise 0. On behalf of `p`, before
 * its links are told. */
uint64_t esi_report_decider(struct esi_process *p);

/* Publishes the report of the end of `p`, at once or when the supervisor has decided. On behalf of `p`,
 * before its links are told. */
void esi_report_publish_decided(struct esi_report_text *report, struct esi_process *p);

/* Adds `decision`, made by the supervisor of the process `id`, which has ended. A later decision replaces an
 * earlier one. `is_done`: no other decision follows, and the report is written. False: no report of this
 * process is held; it was never made, or is already written. In the runtime. */
bool esi_report_decide(uint64_t id, const char *decision, bool is_done);

/* A report that waits for a decision: its process, its number, and esi_report_text_cause(). */
struct esi_held_report {
    uint64_t id, number, cause;
};

/* Reports are numbered in the order in which they begin to wait. Returns the next number. Any thread. */
uint64_t esi_report_next_number(void);

/* Lists the reports that wait for `decider`, and returns their number. In the runtime. */
int esi_report_list_held(uint64_t decider, struct esi_held_report out[ESI_REPORTS_HELD_MAX]);

/* Keeps the report of the process `id` out of folded logs (base/log.h), if it is still held. In the
 * runtime. */
void esi_report_fold(uint64_t id);

/* Writes the report of the process `id` without a further decision, if it is still held. In the runtime. */
void esi_report_release(uint64_t id);

/* Is any report held? If not, the caller need not build the text of a decision. Any thread. */
bool esi_report_is_held(void);

/* `decider` makes no more decisions: the reports that wait for it are written. Any thread. */
void esi_report_undecided(uint64_t decider);

/* Writes the reports that are overdue at `now_ns` (as esi_clock_now_ns(); UINT64_MAX: all reports). Returns
 * the time at which the next one is overdue; UINT64_MAX: none waits. Any thread. */
uint64_t esi_report_overdue(uint64_t now_ns);

/* Called when a report begins to wait. The function arranges that esi_report_overdue() is called in a second.
 * Any thread, in the runtime; must be short. */
typedef void esi_report_waker(void);
void esi_report_set_waker(esi_report_waker *waker);

#endif
