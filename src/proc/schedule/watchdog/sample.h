/* proc/schedule/watchdog/sample.h - reads the facts about a worker on which decide.h decides.
 *
 * The worker continues meanwhile, so a sample may be old, or mix two turns. act.h allows for that. */
#ifndef PROC_SCHEDULE_WATCHDOG_SAMPLE_H
#define PROC_SCHEDULE_WATCHDOG_SAMPLE_H

#include "proc/fault/lock_wait.h"
#include "proc/fault/report.h"
#include "proc/process/label.h"
#include "proc/schedule/watchdog/decide.h"
#include "proc/schedule/worker.h"

/* A worker during one check. */
struct esi_watch_subject {
    struct esi_worker *worker;
    struct esi_watch_state *state;
    struct esi_process *process;     /* that it ran at the first sample, or NULL */
    struct esi_scheduler *scheduler; /* that it held at the last sample, or NULL */
    struct esi_watch_sample sample;
    bool has_acted; /* since the last sample */
    /* Written by esi_watch_describe(). `run` points to the strings. */
    struct esi_long_run run;
    char label[ESI_LABEL_BYTES], place[256];
};

/* Takes the first sample of a check. It makes no system call. */
void esi_watch_sample_begin(struct esi_watch_subject *subject, struct esi_worker *worker);

/* Takes another sample for the same turn, which has no readings. */
void esi_watch_sample_renew(struct esi_watch_subject *subject);

/* Adds one reading to the sample. */
void esi_watch_sample_add(struct esi_watch_subject *subject, enum esi_watch_reading reading,
                          const struct esi_watch_round *round);

/* Describes the process for a report. False: it has just entered the runtime. */
bool esi_watch_describe(struct esi_watch_subject *subject, const struct esi_watch_round *round);

/* Finds the process that `worker` runs outside the runtime. False: there is none. Otherwise the caller calls
 * esi_hibernate_hold_off(NULL) when it has read the stack. */
bool esi_watch_find_runner(struct esi_worker *worker, struct esi_runner *out);

#endif
