/* supervise/restart.h - decides what a supervisor does when a child ends. It has no clock and no messages,
 * and no memory except the ring that it is given.
 *
 * The rules are OTP's. `enum es_restart` and the other types are in engset/supervisor.h. backoff.c carries
 * the decisions out. */
#ifndef SUPERVISE_RESTART_H
#define SUPERVISE_RESTART_H

#include <engset/supervisor.h>

/* How a child ended. */
enum esi_ending {
    ESI_ENDED_NORMAL,   /* normal, shutdown, {shutdown, _} */
    ESI_ENDED_SHUTDOWN, /* the same reasons, of a child for which they count as a failure (.escalate) */
    ESI_ENDED_BADLY,    /* any other reason */
};

enum esi_deed {
    ESI_FORGET,  /* remove its record */
    ESI_KEEP,    /* keep it as a child that does not run */
    ESI_RESTART, /* start it again, with the children that the strategy names */
};

struct esi_verdict {
    enum esi_deed deed;
    bool is_error; /* to be reported */
    bool may_end;  /* a significant child ended in a way that auto_shutdown counts */
};

/* Decides what happens to a child that ended. */
struct esi_verdict esi_fault_apply_rules(es_restart restart, enum esi_ending ending);

/* Classifies an exit reason for the rules. */
enum esi_ending esi_ending_of(es_term reason, bool escalates);

/* True: the supervisor shuts down when this child ends and `significant_left` other significant children are
 * left. */
bool esi_shuts_down(es_auto_shutdown mode, bool is_significant, int64_t significant_left);

/* The children that are restarted with the child `number`: from `first` to `last`, in the order of the
 * start. */
struct esi_range {
    int64_t first, last;
};
struct esi_range esi_taken_along(es_strategy strategy, int64_t number);

/* ------------------------------------------------------------------ intensity */

/* The times of the restarts within the last period, oldest first, in a ring. The cost of a restart does not
 * depend on their number. */
struct esi_intensity {
    int64_t *times_ns;
    int64_t room, first, count; /* `room`: size of the ring, 0: none yet */
    int64_t limit, period_ns;
};

/* True: one more restart at `now_ns` is allowed. Forgets the restarts that are older than the period. */
bool esi_intensity_admits(struct esi_intensity *intensity, int64_t now_ns);

/* True: the ring has no room for one more time. esi_intensity_move() then moves it to `times_ns`, which has
 * room for `room` times. */
bool esi_intensity_is_full(const struct esi_intensity *intensity);
void esi_intensity_move(struct esi_intensity *intensity, int64_t *times_ns, int64_t room);

/* Notes a restart at `now_ns`. The ring must have room. */
void esi_intensity_note(struct esi_intensity *intensity, int64_t now_ns);

/* ------------------------------------------------------------------ back-off */

/* The wait before try number `tries` (from 1), in milliseconds. It starts with .first_ms and doubles each
 * time up to .max_ms. Then a part is taken off: .jitter is the largest part, and `chance` (0 to 1) chooses
 * how much of it. 0: no wait. */
int64_t esi_backoff_ms(const es_backoff *backoff, int64_t tries, double chance);

/* Returns the least intensity with which a supervisor keeps restarting one child that fails immediately each
 * time. It assumes the shortest delays, but a .jitter of at most 0.5. `backoff` has a .first_ms. */
int64_t esi_backoff_intensity(const es_backoff *backoff, int64_t period_ns);

#endif
