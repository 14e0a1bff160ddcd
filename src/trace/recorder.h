/* trace/recorder.h - records the events of a running node, up to a time and a count.
 *
 * Call from: threads outside the runtime. Not for a simulated world, which has a tap of its own. */
#ifndef TRACE_RECORDER_H
#define TRACE_RECORDER_H

#include "trace/event.h"

enum { ESI_RECORDERS_MAX = 4, ESI_RECORDER_PROCESSES_MAX = 64 };

struct esi_recorder {
    /* The caller sets these, and zeroes the rest. */
    uint64_t processes[ESI_RECORDER_PROCESSES_MAX];
    size_t process_count; /* 0: all of the program */
    unsigned kinds;       /* a bit for each enum esi_trace_kind */
    uint64_t duration_ns;
    struct esi_trace_record *records;
    size_t capacity;

    uint64_t start_ns;
    _Atomic(size_t) count; /* so many records are complete, and do not change any more */
    int64_t dropped;       /* events that found no free record; read it after the stop */
};

/* Borrows `recorder` until the stop. False: ESI_RECORDERS_MAX run already. */
bool esi_recorder_start(struct esi_recorder *recorder);
void esi_recorder_stop(struct esi_recorder *recorder);

#endif
