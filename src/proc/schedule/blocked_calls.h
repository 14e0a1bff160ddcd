/* proc/schedule/blocked_calls.h - counts the calls in which blocked threads lose their schedulers.
 *
 * The watchdog finds the place of such a call only while a tally is open. */
#ifndef PROC_SCHEDULE_BLOCKED_CALLS_H
#define PROC_SCHEDULE_BLOCKED_CALLS_H

#include "proc/process/label.h"
#include "proc/schedule/worker.h"

enum { ESI_BLOCKED_PLACES_MAX = 256 };

/* Why a library blocks although es_cooperate() names it. */
enum esi_blocked_cause {
    ESI_BLOCKED_IN_SECTION,
    ESI_BLOCKED_FOR_LOCK,
    ESI_BLOCKED_WITH_LOCK,
    ESI_BLOCKED_RARE, /* port/cooperate/wait.h */
    ESI_BLOCKED_IN_OPENSSL,
    ESI_BLOCKED_IN_OTHER, /* in `socket_library` */
    ESI_BLOCKED_NOT_REDIRECTED,
};

struct esi_blocked_call {
    uintptr_t place;  /* in marked code; the function of the process if the system call is hidden */
    long system_call; /* or ESI_SYSTEM_CALL_HIDDEN */
    /* the library that waits there for a socket, and that es_cooperate() can serve; or "" */
    char socket_library[48];
    char named_library[48]; /* the innermost caller that es_cooperate() names; or "" */
    enum esi_blocked_cause cause;
    bool is_in_section; /* a call of the runtime in ES_BLOCKING has taken the scheduler back */
    uint64_t id, name;  /* of the process */
    char label[ESI_LABEL_BYTES];
};

/* Keeps the first call of each place. When it is full, new places are not counted. */
struct esi_blocked_tally {
    struct esi_list in_open;
    size_t place_count;
    struct esi_blocked_place {
        struct esi_blocked_call call;
        int64_t count;
    } places[ESI_BLOCKED_PLACES_MAX];
};

/* The caller may read `tally` after it has closed it. Call from: a thread outside the runtime. */
void esi_blocked_tally_open(struct esi_blocked_tally *tally);
void esi_blocked_tally_close(struct esi_blocked_tally *tally);

/* Finds the call in which `worker` is blocked. False: it is in no system call. Call from: a thread outside the
 * runtime. */
bool esi_blocked_call_read(struct esi_worker *worker, struct esi_blocked_call *out);

/* The same, but false if no tally is open. */
bool esi_blocked_call_find(struct esi_worker *worker, struct esi_blocked_call *out);

/* Counts `call` in all open tallies. Call from: the watchdog. */
void esi_blocked_call_count(const struct esi_blocked_call *call);

#endif
