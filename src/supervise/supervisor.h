/* supervise/supervisor.h - shared by the files of the supervisor: child.c starts a child, stop.c stops it,
 * backoff.c restarts it, request.c answers requests, supervisor.c is the process. All functions run in that
 * process. */
#ifndef SUPERVISE_SUPERVISOR_H
#define SUPERVISE_SUPERVISOR_H

#include "base/log.h"
#include "behaviour/gen.h"
#include "proc/fault/decide.h"
#include "supervise/child_list.h"
#include "supervise/repeats.h"
#include "supervise/restart.h"
#include "supervise/snapshot.h"

struct esi_supervisor;

/* Called when `child` could not be started. The function takes ownership of `why`. */
typedef void esi_sup_failure(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child,
                             es_term why);

struct esi_supervisor {
    es_supervisor_spec spec;
    struct esi_child_list children;
    struct esi_intensity intensity;
    const char *name;
    int64_t partition; /* its number; ESI_NO_PARTITION: it is no partition */
    es_term args;      /* from its start: init gets them again at a code change */
    /* From this time on the log may say again that children find no room. */
    int64_t says_short_ns;
    /* The program's start function runs in this process, and may end in an error instead of an answer. These
     * fields hold the child that it starts, the function to call then, and the error. */
    struct esi_child *starting;
    esi_sup_failure *if_it_fails;
    es_term crash;
    struct esi_sup_entry entry;
    struct esi_repeats repeats;
    uint64_t reports_before_retry; /* esi_report_next_number() when the last retry began */
    bool start_was_retry;
    bool has_repeats_timer; /* it leads to esi_sup_check_repeats() */
    int64_t restart_ns;     /* when the last restart began */
    uint64_t failed_ticket; /* of the child whose restart has failed last */
    int leader_check_ms;    /* of the timer that leads to esi_sup_check_leader(); 0: none */
    bool start_was_early; /* the last start began while the child's predecessor was pending: predecessor.h */
};

static inline struct esi_supervisor *esi_sup_of(struct esi_gen *gen)
{
    return *(struct esi_supervisor **)esi_gen_state(gen);
}

static inline bool esi_sup_is_simple(const struct esi_supervisor *s)
{
    return s->spec.strategy == ES_SIMPLE_ONE_FOR_ONE;
}

/* ---- supervisor.c, for a behaviour that extends the supervisor ---- */

extern const struct esi_gen_kind esi_supervisor_kind;

/* Makes the caller a supervisor without a spec. Without memory it ends with system_limit. */
struct esi_supervisor *esi_sup_open(struct esi_gen *gen, int64_t partition, es_term args);

/* ---- partition.c ---- */

enum { ESI_NO_PARTITION = -1 };

/* True: its children are partitions. */
bool esi_sup_is_on_top(const es_supervisor_spec *spec, int64_t number);

/* The name of a partition: "calls/0". ES_ENOMEM, ES_ELIMIT: the atom cannot be made. */
es_err esi_partition_name(const es_behaviour *supervisor, int64_t number, es_atom *out);

/* Adds the partitions, each described by `spec`, as children that are down. False: no memory, or no atom for
 * a name. */
bool esi_partitions_admit(struct esi_supervisor *s, const es_behaviour *behaviour, const es_child_spec *spec);

/* From now on a partition that is started is one of `behaviour`. */
void esi_partitions_renew(struct esi_supervisor *s, const es_behaviour *behaviour);

/* ---- decision.c ---- */

enum { ESI_CHILD_TEXT = 96 };

/* Writes the name of a child for the log: its id. A child without an id gets its spec's id or behaviour, and
 * the pid that it has or had last: "call <0.12.0>". */
void esi_child_print(const struct esi_child *child, char text[ESI_CHILD_TEXT]);

/* Writes a line about a child to the log. */
void esi_sup_say(struct esi_supervisor *s, const struct esi_child *child, const char *what, es_term reason);

/* The end of a child, for one crash report or one line of the log. */
struct esi_ended {
    es_pid pid;
    es_term reason;
    int64_t at_ns;  /* when the supervisor learned of it */
    bool is_held;   /* its crash report waits for the decision */
    bool is_folded; /* repeats.h */
};

/* True: reports or warnings are on. Otherwise no esi_ended is made. */
static inline bool esi_sup_tells(void)
{
    return esi_log_is_on(ESI_LOG_WARNING) || esi_report_is_held();
}

/* Tells the final decision, with a format as for printf. It goes into the child's crash report. If no report
 * waits for it, it becomes a line of the log ("child ID ended: REASON; DECISION"). */
void esi_sup_decided(struct esi_supervisor *s, const struct esi_child *child, const struct esi_ended *ended,
                     const char *format, ...) __attribute__((format(printf, 4, 5)));

/* Tells that a restart was admitted. Call the first function before the restart, which may take long, and the
 * second one after it (`is_up`: the start did not fail). */
void esi_sup_restarts(struct esi_supervisor *s, const struct esi_child *child, struct esi_ended *ended);
void esi_sup_restarted(struct esi_supervisor *s, const struct esi_ended *ended, bool is_up);

/* A start failed. Reports that wait for a decision of this supervisor wait no longer. */
void esi_sup_undecided(void);

/* Counts the end of a child with a backoff, before the decision is told, and sets `ended->is_folded`. */
void esi_sup_count_end(struct esi_supervisor *s, const struct esi_child *child, struct esi_ended *ended);

/* Counts and logs the failed restart of a child with a backoff, and releases its crash report. */
void esi_sup_say_retry_failed(struct esi_supervisor *s, const struct esi_child *child, es_term reason);

/* For the cast check_repeats. */
void esi_sup_check_repeats(struct esi_supervisor *s);

/* Logs that a child is up. */
void esi_sup_is_up(struct esi_supervisor *s, const struct esi_child *child);

/* ---- child.c ---- */

/* Adds a child that is down. `spec` must live as long as the child. NULL: `*fault` holds the fault of the
 * spec, or system_limit. */
struct esi_child *esi_sup_admit(struct esi_supervisor *s, const es_child_spec *spec, es_term *fault);

/* Whether a start may use the places that are reserved above the limit of processes (proc/process/table.h).
 * Every start may, except that of a new child on request. A RETRY is the restart of a child with a backoff.
 * If it fails, the caller releases the crash report, which may be folded. */
enum esi_sup_urgency { ESI_START_NEW, ESI_START_URGENT, ESI_START_RETRY };

/* Starts a child. ES_OK: it is up. ES_EIGNORE: its init returned `ignore`, and it is down. On other errors
 * its state is unchanged, and the caller does with `*why` what `if_it_fails` does. If the start function ends
 * in an error, `if_it_fails` is called and this function does not return. */
es_err esi_sup_start(struct esi_supervisor *s, struct esi_child *child, enum esi_sup_urgency urgency,
                     esi_sup_failure *if_it_fails, es_term *why);

/* What a start lacked. A later try may succeed; the lack says nothing about the child. */
enum esi_lack {
    ESI_LACKS_NOTHING, /* the start failed for another reason */
    ESI_LACKS_PLACE,   /* the reason is process_limit */
    ESI_LACKS_MEMORY,  /* system_limit */
};

/* Finds the lack in `why`, a reason from esi_sup_start(). A lack deeper in the tree counts too. */
enum esi_lack esi_sup_lack_of(es_term why);

/* True: the module that held its behaviour or start function was closed, and it cannot be started any
 * more. */
bool esi_child_is_closed(const struct esi_child *child);

/* For struct esi_gen_kind. */
bool esi_sup_start_crashed(struct esi_gen *gen, es_term reason);
void esi_sup_start_failed(struct esi_gen *gen);

/* Checks a child that is up. If it has answered the last heartbeat request, sends the next one; if not, kills
 * it. */
void esi_sup_heartbeat(struct esi_supervisor *s, struct esi_child *child);

/* These start the timer for esi_sup_check_leader(). Call the first when the list has a guest or a due child. */
void esi_sup_watch_leader(struct esi_supervisor *s);
void esi_sup_check_leader_in(struct esi_supervisor *s, int delay_ms);

/* Notes the local timer of the child's next restart or heartbeat. */
void esi_child_note_timer(struct esi_child *child, es_ref timer);

/* Starts and notes that timer, which casts `cast` to the supervisor. Waits for memory. */
void esi_child_start_timer(struct esi_child *child, int64_t time_ms, es_literal cast);

/* Cancels that timer. */
void esi_child_forget_timer(struct esi_child *child);

/* ---- stop.c ---- */

/* Stops a child. It is down when this returns. */
void esi_sup_stop(struct esi_supervisor *s, struct esi_child *child);

/* Stops the children whose numbers are in `range`, the last one first, and removes the temporary ones. */
void esi_sup_stop_range(struct esi_supervisor *s, struct esi_range range);

/* Stops all children, the last one first; those of simple_one_for_one all at the same time. */
void esi_sup_stop_all(struct esi_supervisor *s);

/* ---- backoff.c ---- */

/* Applies the restart rules to a child that ended with `reason`. Does not return if the supervisor ends for
 * that. */
void esi_sup_child_ended(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child,
                         es_term reason);

/* Restarts a child, with the children that the strategy names. `ended`: the end that caused it, for the
 * report, or NULL. Does not return if there were too many restarts. */
void esi_sup_restart(struct esi_gen *gen, struct esi_supervisor *s, struct esi_child *child,
                     struct esi_ended *ended);

/* Has a child that is down started as soon as the messages that wait are handled. That is no restart. */
void esi_sup_start_soon(struct esi_supervisor *s, struct esi_child *child);

/* ---- respec.c ---- */

/* Writes the flags and children of `behaviour` to `spec`, and returns the answer of its init. */
es_answer esi_sup_wanted_spec(const es_behaviour *behaviour, const struct esi_supervisor *s,
                              es_supervisor_spec *spec);

/* Takes the restart intensity from s->spec, and publishes the flags (snapshot.h). */
void esi_sup_take_flags(struct esi_supervisor *s);

/* For struct esi_gen_kind. */
es_err esi_sup_code_change(struct esi_gen *gen, es_term old, es_term extra);
es_err esi_sup_prepare(struct esi_gen *gen, struct esi_move *move);
void esi_sup_commit(struct esi_gen *gen, struct esi_move *move);

/* ---- transition.c ---- */

/* For the cast '$transition'. */
void esi_sup_check_leader(struct esi_supervisor *s);

/* Serves a call of transition.h. False: `request` is none. */
bool esi_sup_serve_transition(struct esi_gen *gen, es_term request);

/* ---- proxied.c ---- */

/* Answers a request of proxied.h. False: `request` is none. */
bool esi_sup_serve_proxy(struct esi_supervisor *s, es_term request, es_from from);

/* ---- request.c ---- */

void esi_sup_call(struct esi_gen *gen, es_term request, es_from from);

/* A reference to this function makes the linker include node_stop.c. */
void esi_node_stop_is_wanted(void);

#endif
