/* proc/schedule/watchdog/decide.h - decides what the watchdog does about one worker.
 *
 * These functions read no clock, no file and no worker. Each takes what the watchdog remembers of the worker and
 * a sample of it (sample.h), and returns a plan, which act.h carries out.
 *
 * Some facts cost a system call, and most decisions need none of them. A plan therefore either has actions, or
 * names one such *reading* that the sample lacks. Then the state is unchanged, and the caller adds the reading and
 * asks again.
 *
 * Times have three clocks. `now_ns` is the monotonic clock. `lived_ns` omits the periods in which the whole
 * machine stalled, and measures all waits. `used_ns` is the processor time of the worker's thread. */
#ifndef PROC_SCHEDULE_WATCHDOG_DECIDE_H
#define PROC_SCHEDULE_WATCHDOG_DECIDE_H

#include <stdbool.h>
#include <stdint.h>
#include "platform/thread.h"

enum {
    ESI_WATCH_TICK_NS = 2000000, /* between two checks while no process runs */
    ESI_WATCH_QUICK_CHECKS = 32, /* follow the handover from a blocked thread: watchdog.c */
};

enum esi_watch_reading {
    ESI_READING_USED = 1 << 0,
    ESI_READING_THREAD_STATE = 1 << 1,
    ESI_READING_CLOCK_RUNS = 1 << 2,
    ESI_READING_MUST_END = 1 << 3,
    ESI_READING_PLACE = 1 << 4,
};

enum esi_watch_place {
    ESI_PLACE_RETURNED, /* the process has just entered the runtime */
    ESI_PLACE_KNOWN,    /* it is blocked, and the kernel has told where */
    ESI_PLACE_UNKNOWN,
};

/* Tests can override some decisions: watchdog/controls.h. */
enum esi_watch_control { ESI_WATCH_NORMAL, ESI_WATCH_FORBIDDEN, ESI_WATCH_FORCED };

/* What is the same for all workers in one check. */
struct esi_watch_round {
    uint64_t now_ns, lived_ns;
    bool is_tick;     /* this check counts for turns */
    bool is_driven;   /* the node stays in its driver's thread, even if other processes wait */
    bool is_eager;    /* this quick check needs to see a blocked thread only once */
    int quick_checks; /* that are left */
    enum esi_watch_control handovers;
};

struct esi_watch_sample {
    uint32_t slice; /* numbers the worker's turns */
    bool is_running;
    bool is_in_runtime;
    bool has_residents_waiting; /* processes are ready that can run only in this thread */
    bool has_told_place;        /* the handler of the kill signal has noted where the process is */
    /* of the process */
    bool is_asked_if_alive, has_exit_signal;
    bool is_finishing; /* it is killed, and continues after a failed call of a library: library_wait.h */
    bool is_kill_deferred, is_kill_overdue; /* deferred_kill.h */
    /* of the scheduler */
    bool has_scheduler, has_waiting, has_backlog;
    uint32_t turn_ticks;
    uint64_t next_timer_ns;
    /* Each of the following is valid only if `readings` has its bit. */
    unsigned readings;
    uint64_t used_ns;
    enum esi_thread_state thread_state;
    bool clock_runs; /* the processor time has grown between two readings */
    bool must_end;   /* the exit signal is neither trapped nor ignored */
    enum esi_watch_place place;
};

/* What the watchdog remembers of a worker. It is zero for a new thread. */
struct esi_watch_state {
    uint32_t slice; /* of the last sample */
    bool is_reported;
    bool must_end;         /* the signal that waits since `kill_since_ns` ends the process */
    uint8_t overdue_stage; /* of that signal, after the grace period of a deferred kill */
    bool is_asked_for_place;
    bool has_computed; /* without /proc: the processor time had grown at `checked_at_ns` */
    uint64_t checked_at_ns, used_at_check_ns;
    /* in `lived_ns`; the last two are 0 while no signal waits and no report is due */
    uint64_t slice_since_ns, kill_since_ns, place_since_ns;
    /* counted from `slice_since_ns` */
    uint64_t check_long_job_at_ns, check_lock_at_ns;
    /* in `used_ns` */
    uint64_t used_when_seen_ns;  /* when this slice was first seen */
    uint64_t used_at_tick_ns;    /* at the last tick that counted for a turn */
    uint64_t used_when_asked_ns; /* 0: no process has asked in this slice whether this one is alive */
    uint64_t used_at_kill_ns;    /* when a kill's present stage began; if stranded, at the last signal */
    uint64_t used_at_place_ns;   /* when the report of a long run became due */
    uint64_t used_when_stranded_ns;
};

/* The actions of a plan are carried out in this order. */
enum esi_watch_action {
    ESI_ACT_FORGET_PLACE = 1 << 0,
    ESI_ACT_CHECK_QUICKLY = 1 << 1,
    ESI_ACT_COUNT_TICK = 1 << 2,
    ESI_ACT_END_TURN = 1 << 3,
    ESI_ACT_HAND_OVER = 1 << 4,
    ESI_ACT_HAND_OVER_BLOCKED = 1 << 5,
    ESI_ACT_KEEP_CHECKING = 1 << 6, /* quickly, if that handover has succeeded and processes wait */
    ESI_ACT_NOTICE_LONG_JOB = 1 << 7,
    ESI_ACT_ANSWER = 1 << 8, /* that the process is alive */
    ESI_ACT_END_GRACE = 1 << 9,
    ESI_ACT_STRAND = 1 << 10,
    ESI_ACT_INTERRUPT = 1 << 11,
    ESI_ACT_EVICT = 1 << 12,         /* the killed residents: evict.h */
    ESI_ACT_EVICT_OVERDUE = 1 << 13, /* the same, after a run of a second */
    ESI_ACT_CHECK_LOCK = 1 << 14,
    ESI_ACT_ASK_FOR_PLACE = 1 << 15,
    ESI_ACT_REPORT = 1 << 16,
};

struct esi_watch_plan {
    unsigned missing_reading; /* enum esi_watch_reading, or 0 */
    unsigned actions;         /* enum esi_watch_action */
    uint64_t next_check_ns;   /* only of esi_watch_decide_stranded() */
};

typedef struct esi_watch_plan esi_watch_decider(struct esi_watch_state *state,
                                                const struct esi_watch_sample *sample,
                                                const struct esi_watch_round *round);

/* A check takes these four decisions in turn, because the actions of one change the facts of the next. The first
 * notices a new turn. The others apply only if esi_watch_ran_ns() is not 0 afterwards. */
esi_watch_decider esi_watch_decide_turn;
esi_watch_decider esi_watch_decide_handover;
esi_watch_decider esi_watch_decide_process;
esi_watch_decider esi_watch_decide_report;

/* For the holder of a scheduler, between two ticks. */
esi_watch_decider esi_watch_decide_quickly;

/* For a worker whose process is stranded, and may be interrupted. */
esi_watch_decider esi_watch_decide_stranded;

/* Replaces the first three decisions in a simulated world. */
esi_watch_decider esi_watch_decide_simulated;

/* Returns how long the watchdog has seen the present turn. */
uint64_t esi_watch_ran_ns(const struct esi_watch_state *state, const struct esi_watch_sample *sample,
                          const struct esi_watch_round *round);

/* Are slow ticks too rare for this worker? `sample` is the first of the check, and `state` is its result. */
bool esi_watch_needs_ticks(const struct esi_watch_state *state, const struct esi_watch_sample *sample,
                           const struct esi_watch_round *round);

#endif
