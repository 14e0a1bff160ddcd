/* deadlock/report_text.h - snapshots of waits and cycles, and their text. A snapshot outlives its
 * processes. */
#ifndef DEADLOCK_REPORT_TEXT_H
#define DEADLOCK_REPORT_TEXT_H

#include "base/text.h"
#include "deadlock/read_process_wait.h"
#include "proc/process/label.h"

struct esi_identity {
    uint64_t id, name;
    char label[ESI_LABEL_BYTES];
};

struct esi_wait_snapshot {
    struct esi_identity process, partner;
    struct esi_awaited awaited; /* its first alternative */
    int alternatives;
    void (*function)(void);
    struct esi_error_trace trace;
};

enum { ESI_CYCLE_SHOWN_MAX = 1000 };

struct esi_cycle {
    struct esi_cycle *next;
    uint32_t length, shown;
    struct esi_wait_snapshot waits[]; /* `shown` of them; each waits for the next */
};

/* Frees a list of cycles. */
void esi_cycles_free(struct esi_cycle **cycles);

/* Takes the snapshot of `p`, which the caller has suspended. `partner` 0: the one that the wait names. */
void esi_wait_snapshot_take(struct esi_process *p, uint64_t partner, struct esi_wait_snapshot *out);

/* Returns the address in the program at which the process waits. Reads files. */
uintptr_t esi_wait_call_site(const struct esi_wait_snapshot *wait);

/* These write lines to `out`, or to the log if it is NULL. They read files for names and lines. */
void esi_describe_line(struct esi_text *out, const char *line);
void esi_describe_wait(struct esi_text *out, const char *indent, const struct esi_wait_snapshot *wait);
void esi_describe_cycle(struct esi_text *out, const struct esi_cycle *cycle, bool is_proved);

#endif
