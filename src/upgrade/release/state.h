/* upgrade/release/state.h - the release that this node has opened: its record on disk, the crashes of its
 * versions, and the client that gets the lines of progress.
 *
 * It belongs to the release handler. The atomics (seq_cst) and the options are for any thread. */
#ifndef UPGRADE_RELEASE_STATE_H
#define UPGRADE_RELEASE_STATE_H

#include <limits.h>
#include "upgrade/release/record.h"
#include "upgrade/trial/verdict.h"
#include "upgrade/load/version.h"

/* The cause of a fall-back. */
enum esi_alarm {
    ESI_ALARM_NONE,
    ESI_ALARM_CRASHES,
    ESI_ALARM_INTENSITY,
    ESI_ALARM_TIMEOUTS,
    ESI_ALARM_HANG,
    ESI_ALARM_HEALTH,
    ESI_ALARM_ASKED, /* by command, while a proxy runs */
    ESI_ALARM_STUCK  /* the fall-back has failed */
};

struct esi_release {
    es_release_options options; /* with the defaults, and the absolute path of the folder */
    char folder[PATH_MAX];
    char given_folder[2 * PATH_MAX]; /* absolute, with its symbolic links */
    struct esi_record record;
    bool is_recorded;          /* the file has a known good version */
    _Atomic(bool) was_up;      /* the application has been running */
    int64_t reductions;        /* of the current version's processes, when its trial began */
    _Atomic int crashes_fd;    /* -1: crashes of the node are not recorded */
    _Atomic(uint64_t) handler; /* its pid id */
    _Atomic(bool) is_on_trial;
    _Atomic(bool) has_good_rates; /* false: the trial began with this OS process */
    _Atomic(enum esi_alarm) alarm;
    _Atomic int64_t good_crashes, good_timeouts,
        good_time_ns;                       /* of the known good version, before the trial */
    _Atomic int64_t timeouts[ESI_VERSIONS]; /* by slot, since the version's `since_ns` */
    _Atomic(uint64_t) timed_out;            /* the pid id of the last server with a timeout in a trial */
    _Atomic int64_t killing_until_ns; /* until then no supervisor gives up: the node kills its children */
    es_pid client;                    /* none: no command runs */
    es_ref tag;
    const struct esi_version *started; /* the version in which this node has started */
    /* The good versions whose starts have failed in the earlier nodes of this es_release_run(). */
    char failed[ESI_GOOD_MAX][ESI_VERSION_BYTES];
    int failed_count;
};
extern struct esi_release esi_release;

/* Returns the name of the known good version. */
const char *esi_release_good(void);

struct esi_crashes esi_release_crashes_of(const struct esi_version *version);
struct esi_crashes esi_release_timeouts_of(const struct esi_version *version);

/* Returns the version for which a process with this function counts: for an event manager the current one.
 * NULL: none. Any thread. */
struct esi_version *esi_release_version_of(const void *function);

/* Adds up the reductions of the living processes of `version`, and counts them. */
int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes);

/* ---- record_io.c ---- */

/* Reads the record and the crashes of the node, and refuses versions for these. ES_ESYNTAX, ES_EOS. */
es_err esi_release_read(void);

/* Resolves the path of the folder again. If a symbolic link leads to another folder now, the node uses that
 * one, and keeps its record. */
void esi_release_follow_link(void);

/* Writes the record. In a simulated world nothing is read or written. ES_EOS, ES_ENOMEM. */
es_err esi_release_save(void);
void esi_release_forget_crashes(void);

/* ---- client_output.c ---- */

/* Sends a line to the client. esi_release_log() also logs it. */
void esi_release_reply(const char *format, ...) __attribute__((format(printf, 1, 2)));
void esi_release_log(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* Returns true when the node of `client` has received all that the caller has sent there since it was last
 * connected. False: no connection can be made, or it has ended. Any process. */
bool esi_release_reaches(es_pid client);

/* Copies the last line that was logged. Any process. */
void esi_release_last_line(char *out, size_t size);

/* ---- alarm.c ---- */

/* Kills a process. For a while its supervisor does not give up. */
void esi_release_kill(es_pid pid);

/* Sets the alarm if it is ESI_ALARM_NONE, and wakes the handler. In the runtime. */
void esi_release_raise_alarm(enum esi_alarm cause);
/* Sets the alarm to ESI_ALARM_NONE, or a raised one to ESI_ALARM_STUCK. Only these two functions change
 * it. */
void esi_release_end_alarm(enum esi_alarm outcome);

/* The hooks of the lower modules, which open.c registers. */
struct esi_process;
void esi_release_crashed(const struct esi_process *self, es_term reason);
void esi_release_timed_out(uint64_t server, bool is_call);
void esi_release_node_crashes(void);
bool esi_release_goes_back(const void *address);

#endif
