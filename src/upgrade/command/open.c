/* open.c - opens a release: finds the version to start in, and sets the hooks of the lower modules. */
#include <engset/release.h>

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <stdio.h>
#include <string.h>
#include "base/last_message.h"
#include "base/removed_field.h"
#include "base/text.h"
#include "behaviour/part.h"
#include "behaviour/retry.h"
#include "cluster/epmd/registration.h"
#include "log/identifier.h"
#include "port/reserve.h"
#include "proc/fault/left_locks.h"
#include "proc/node/status.h"
#include "proc/schedule/hibernate_time.h"
#include "proc/schedule/schedule.h"
#include "upgrade/switch/changeover.h"
#include "upgrade/command/commands.h"
#include "upgrade/command/handler.h"
#include "upgrade/command/transition.h"
#include "upgrade/convert/struct_message.h"
#include "upgrade/switch/member_safe_point.h"
#include "upgrade/load/for_child.h"
#include "upgrade/load/setup.h"
#include "upgrade/trial/alarm.h"
#include "upgrade/release/attempts_io.h"
#include "upgrade/trial/killed_trials.h"
#include "upgrade/release/notes.h"
#include "upgrade/release/operators.h"
#include "upgrade/release/record_io.h"
#include "upgrade/release/starts.h"
#include "upgrade/release/state.h"
#include "upgrade/trial/trial_file.h"
#include "upgrade/restart/successor.h"
#include "upgrade/trial/lifecycle.h"
#include "proc/call/timeout.h"
#include "proc/node/hooks.h"
#include "proc/node/stages.h"
#include "supervise/application.h"

ES_ATOMS(opened, stop_begins);

static const char *const opened_already = "release_open: this node has already opened a release";

static _Atomic(bool) is_open;
static bool is_in_run; /* es_release_run() knows whether a stop is clean */

static const char *open_directory(void)
{
    return esi_release_options.folder;
}

static const struct esi_version_hooks version_hooks = {
    .declares = esi_version_declares,
    .is_current = esi_version_is_current,
    .is_next = esi_version_is_next,
    .name_at = esi_version_name_at,
    .is_in_module = esi_version_is_in_module,
    .is_changing = esi_transition_is_open,
    .directory = open_directory,
    .send = esi_version_send,
    .isolated_begins = esi_version_isolated_begins,
    .isolated_exited = esi_release_isolated_exited,
    .current = esi_version_current_of,
    .candidate = esi_version_candidate_of,
    .begins = esi_member_begins,
    .goes_back = esi_release_goes_back,
    .restart_failed = esi_release_restart_failed,
    .set_up = esi_setup_at_start,
    .conversion_failed = esi_member_conversion_failed,
};

static void open_process_crashed(const struct esi_process *self, es_term reason)
{
    esi_member_crashed(self, reason);
    esi_release_crashed(self, reason);
}

/* ---- the first version ---- */

static es_err open_choose_first(char name[static ESI_VERSION_BYTES])
{
    const es_release_options *o = &esi_release_options;
    char lower[ESI_VERSION_BYTES];
    if (esi_release_record_was_empty() && esi_starts_find_newest(name))
        return ES_OK;
    if (o->version || o->builtin) {
        snprintf(name, ESI_VERSION_BYTES, "%s", o->version ? o->version : o->builtin->version);
        return ES_OK;
    }
    es_err error = esi_version_highest(o, NULL, name);
    if (error == ES_OK && esi_version_highest(o, name, lower) == ES_OK)
        return es_fail(ES_EINVAL,
                       "%s has several versions, and no record of a good one: choose one with --version",
                       o->folder);
    return error;
}

/* An update of Engset must not revive an earlier version of the application. So once the known good version needs to be
 * compiled again, the earlier good ones are passed over. */
static es_err open_load_candidate(struct esi_version **out)
{
    char reason[ESI_DETAIL_BYTES] = "";
    const struct esi_start_choice choice = esi_starts_choose();
    bool may_load_earlier = true;
    es_err error = ES_OK;
    for (int i = 0; i < choice.count; i++) {
        const struct esi_start_candidate *candidate = &choice.candidates[i];
        if (candidate->is_earlier_good && !may_load_earlier)
            continue;
        if (error != ES_OK)
            es_log(ES_LOG_ERROR, "release: %s; the node tries version %s", reason, candidate->name);
        error = esi_version_load(&esi_release_options, candidate->name, false, out);
        if (error == ES_OK || error == ES_ENOMEM)
            return error;
        snprintf(reason, sizeof reason, "%s", es_last_detail());
        if (strcmp(candidate->name, esi_release_good()) == 0 && strstr(reason, ESI_COMPILE_AGAIN))
            may_load_earlier = false;
    }
    return es_fail(error, "%s; --version can name another version", reason);
}

/* Makes `name` the known good version. The handler writes a new one down when its application has started.
 * noinline: test_thread_pointer.py takes a popped argument of es_log() for one of the caller's next call. */
static __attribute__((noinline)) void open_make_good(const char *name)
{
    struct esi_record *record = &esi_release_record;
    if (esi_record_was_good(record, name)) {
        while (strcmp(esi_release_good(), name) != 0)
            esi_record_forget(record, esi_release_good());
        return;
    }
    const char *refusal = esi_record_refusal(record, name);
    if (refusal)
        es_log(ES_LOG_WARNING,
               "release: no good version can be loaded, so version %s starts although it was refused: %s",
               name, refusal);
    esi_record_promote(record, name);
    esi_release_mark_unrecorded();
    /* Take back that refusal at once. If this start fails, the next one would find no version to load. */
    const char *crashed = esi_release_crashed_good();
    if (!crashed || strcmp(name, crashed) != 0)
        return;
    if (esi_release_save() != ES_OK)
        es_log(ES_LOG_WARNING, "release: %s", es_last_detail());
}

static void open_log_unused_option(const char *started)
{
    const char *named = esi_release_options.version;
    if (!named || strcmp(named, started) == 0)
        return;
    const es_log_level level =
        esi_record_was_good(&esi_release_record, named) ? ES_LOG_NOTICE : ES_LOG_WARNING;
    const char *source = esi_successor_version() ? "the restart" : "the record";
    es_log(level, "release: --version %s is not used: %s names version %s, and `engset upgrade` changes that",
           named, source, started);
}

static es_err open_load_first(void)
{
    char name[ESI_VERSION_BYTES];
    struct esi_version *version;
    es_err error = esi_release_read();
    if (error != ES_OK)
        return error;
    if (!esi_release_good()) {
        error = open_choose_first(name);
        if (error != ES_OK)
            return error;
        esi_record_promote(&esi_release_record, name);
    }
    esi_starts_refuse_failed();
    if (!esi_successor_version()) /* the trial of a predecessor may still be counted */
        esi_killed_trials_refuse();
    error = esi_successor_version()
                ? esi_version_load(&esi_release_options, esi_successor_version(), false, &version)
                : open_load_candidate(&version);
    if (error != ES_OK)
        return error;
    esi_log_note_application(version->application->name);
    bool has_older = false;
    if (!esi_successor_version()) {
        const bool was_good = esi_record_was_good(&esi_release_record, version->name);
        open_make_good(version->name);
        has_older = was_good && esi_release_record.good_count > 1;
    }
    open_log_unused_option(version->name);
    esi_starts_begin(version, has_older);
    esi_trial_start(version);
    esi_version_make_current(version);
    es_log(ES_LOG_NOTICE, "release: %s starts in version %s", version->application->name, version->name);
    esi_trial_file_read();
    return ES_OK;
}

/* ---- opening ---- */

/* An earlier node of this OS process has left its versions loaded: threads might still have run their code.
 * A version whose start has just failed is left to the handler, as any old one. */
static es_err open_clear(void)
{
    const char *obstacle;
    es_err error = ES_OK;
    esi_changeover_clear();
    esi_version_current = NULL;
    esi_version_candidate = NULL;
    for (int i = 0; i < ESI_VERSIONS && error == ES_OK && !esi_starts_have_failed(); i++)
        error = esi_versions[i].end ? esi_version_unload(&esi_versions[i], &obstacle) : ES_OK;
    esi_release_close_files();
    esi_starts_set_was_up(false);
    esi_attempts_open();
    esi_release_notes_clear_history();
    esi_trial_open();
    return error;
}

static void open_close(void)
{
    esi_starts_close();
    esi_killed_trials_close();
    esi_operators_set(NULL);
    esi_fd_reserve_keep(false);
    esi_registration_allow_delay(false);
    esi_transition_clear();
    esi_version_hooks = NULL;
    esi_code_hooks.has_versions = false;
    is_open = false;
}

/* The handler clears the counts of `attempts` now, since a SIGKILL may end the stop. */
static void open_stop_begins(void)
{
    if (is_open)
        es_send((es_pid){.id = esi_release_handler},
                stop_begins); /* without memory it does so at its next check */
}

static void open_node_stops(void)
{
    if (!is_in_run)
        esi_release_end_short_runs();
    is_in_run = false;
    open_close();
}

/* A successor takes the name that its predecessor had before NAME_oldPID@HOST. The name in its options
 * differs if it is derived from the folder, and a link to the folder was moved. */
static void open_inherit_name(void)
{
    static char name[256];
    const es_atom predecessor = es_release_predecessor();
    const char *old = predecessor.w ? es_atom_text(predecessor) : "";
    const char *host = strchrnul(old, '@'), *suffix = memrchr(old, '_', (size_t)(host - old));
    if (!suffix || !esi_release_options.node)
        return;
    snprintf(name, sizeof name, "%.*s%s", (int)(suffix - old), old, host);
    esi_release_set_node(name);
}

static es_err open_all(const es_release_options *options)
{
    es_err error = open_clear();
    if (error == ES_OK)
        error = esi_release_set_options(options);
    if (error != ES_OK)
        return error;
    esi_restart_init();
    esi_version_hooks = &version_hooks;
    esi_code_hooks.has_versions = true;
    error = open_load_first();
    if (error != ES_OK)
        return error;
    error = esi_successor_await_name(esi_version_current->application->name);
    if (error != ES_OK)
        return error;
    open_inherit_name();
    const char *node = esi_release_options.node;
    if (!node)
        return ES_OK;
    esi_fd_reserve_keep(!esi_node_is_simulated());
    esi_registration_allow_delay(options->starts_without_loopback);
    error = esi_release_join(options, node, false);
    if (error != ES_OK)
        return error;
    /* The port mapper may have started just now, and the application may call the predecessor at once. */
    const es_atom predecessor = es_release_predecessor();
    if (predecessor.w)
        esi_registration_await(es_atom_text(predecessor));
    es_log(ES_LOG_NOTICE, "release: the node %s takes commands", es_atom_text(es_node_name()));
    return ES_OK;
}

/* Opens the release, and then is its server. The caller may therefore end at any time. `arguments` is
 * {Caller, Options}. */
static void open_main(es_term arguments)
{
    char reason[ESI_DETAIL_BYTES];
    es_release_options options;
    es_pid caller = ES_NO_PID;
    es_bin bytes;
    if (!es_match(arguments, ES_TUPLE(&caller, &bytes)) || atomic_exchange(&is_open, true))
        es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE((int)ES_EEXIST, opened_already)));
    es_set_group_leader(es_self(), es_self()); /* it does not end with an application */
    memcpy(&options, bytes.data, sizeof options);
    const es_err error = open_all(&options);
    if (error != ES_OK) {
        snprintf(reason, sizeof reason, "%s", es_last_detail());
        esi_successor_notify(reason);
        esi_version_current = NULL;
        open_close();
        es_exit(ES_TUPLE(es_am_shutdown, ES_TUPLE((int)error, reason)));
    }
    ESI_RETRY(es_send(caller, ES_TUPLE(opened, es_self())));
    esi_release_server_main();
}

static es_err open_and_await(const es_release_options *options)
{
    es_ref monitor;
    es_bin reason;
    int code;
    const es_pid server = es_spawn_opt(ES_WITH(.name = "engset_release", .monitor = &monitor), open_main,
                                       ES_TUPLE(es_self(), es_bytes(options, sizeof *options)));
    if (es_pid_is_none(server))
        return es_last_error() == ES_ETAKEN ? es_fail(ES_EEXIST, "%s", opened_already) : es_last_error();
    es_receive {
        es_case(ES_TUPLE(opened, server))
            es_demonitor(monitor, ES_DEMONITOR_FLUSH);
        es_case(
            ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_TUPLE(es_am_shutdown, ES_TUPLE(&code, &reason))))
            return es_fail((es_err)code, "%.*s", (int)reason.size, (const char *)reason.data);
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, ES_ANY))
            return es_fail(ES_ENOMEM,
                           "release_open: its process has exited: there is no memory, or it was killed");
    }
    return ES_OK;
}

es_err es_release_open(const es_release_options *options)
{
    struct esi_process *self = esi_enter();
    if (!self)
        return es_fail(ES_ENOPROC, "release_open: only a process may call this");
    /* Another process reads the strings of the options, which may lie on the caller's stack. */
    const int32_t hibernate_after_ms = esi_hibernate_time_set(self, ES_INFINITY);
    esi_leave();
    const es_err error = open_and_await(options);
    self = esi_enter();
    esi_hibernate_time_set(self, hibernate_after_ms);
    esi_leave();
    return error;
}

/* ---- a program that is a release ---- */

struct run {
    const es_release_options *options;
    struct esi_program program;
};

static void run_main(void *argument)
{
    struct run *run = argument;
    is_in_run = true;
    if (es_release_open(run->options) != ES_OK) {
        char bytes[4 * ESI_DETAIL_BYTES];
        struct esi_text cause;
        esi_text_init(&cause, bytes, sizeof bytes);
        const char *detail = es_last_detail();
        esi_text_printable(&cause, detail, strlen(detail));
        esi_last_printf("engset: %s\n", bytes);
        es_exit(es_am_error);
    }
    run->program.application = esi_version_current->application;
    esi_program_main(&run->program);
}

int es_release_run(const es_release_options *options, es_args args, const es_options *node_options)
{
    struct run run;
    const char *failure;
    int status;
    do {
        run = (struct run){options, {NULL, args}};
        status = esi_run_to_the_end(run_main, &run, node_options);
        failure = run.program.application ? esi_program_failure() : NULL;
    } while (status != 0 && !failure && run.program.application && esi_starts_try_older());
    esi_starts_forget_failed();
    if (status == 0)
        esi_release_end_short_runs();
    if (failure) {
        esi_successor_notify(failure);
        return status;
    }
    /* If a good version does not start, the machine is the likely cause. That does not count as a crash. */
    if (status != 0 && run.program.application && (esi_starts_was_up() || esi_version_is_on_trial()))
        esi_release_node_crashes();
    return status;
}

__attribute__((constructor(150))) static void open_register(void)
{
    static struct esi_node_hooks hooks = {.without_processes = open_node_stops};
    esi_node_hooks_add(&hooks);
    esi_stop_begins_hook = open_stop_begins;
    esi_timeout_hook = esi_release_timed_out;
    esi_left_locks_is_current_hook = esi_version_is_current;
    esi_code_hooks.crashed = open_process_crashed;
    esi_code_hooks.node_crashes = esi_release_node_crashes;
    esi_code_hooks.convert_struct = esi_struct_message_convert;
}
