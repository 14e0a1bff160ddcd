/* state.c - the state of the open release: reads and writes its files, sends output to the client, and counts
 * crashes and timeouts by version. */
#include "upgrade/release/state.h"
#include "base/assert.h"

#include <engset/event.h>
#include <engset/file.h>
#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <errno.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>
#include "base/text.h"
#include "base/uninterrupted.h"
#include "platform/clock.h"
#include "proc/fault/fault.h"
#include "proc/process/kin.h"
#include "proc/process/memory.h"
#include "proc/schedule/schedule.h"
#include "proc/schedule/worker.h"
#include "term/atom.h"

ES_ATOMS(line, wake_up, engset_release_nobody);

enum { LINE_BYTES = 512, CRASHES_READ_BYTES = 8192, ANSWER_MS = 10000 };

struct esi_release esi_release = {.crashes_fd = -1};

const char *esi_release_good(void)
{
    return esi_record_good(&esi_release.record, 0);
}

struct esi_crashes esi_release_crashes_of(const struct esi_version *version)
{
    return (struct esi_crashes){version->crashes, (int64_t)esi_clock_now_ns() - version->since_ns};
}

struct esi_crashes esi_release_timeouts_of(const struct esi_version *version)
{
    return (struct esi_crashes){esi_release.timeouts[version - esi_versions],
                                esi_release_crashes_of(version).time_ns};
}

struct esi_version *esi_release_version_of(const void *function)
{
    if ((uintptr_t)function == (uintptr_t)es_event_manager.main)
        return esi_version_current;
    return esi_version_at((uintptr_t)function);
}

int64_t esi_release_reductions(const struct esi_version *version, int64_t *processes)
{
    int64_t sum = 0;
    struct esi_kin process;
    *processes = 0;
    for (uint64_t index = 0; esi_kin_next(&index, &process);) {
        es_info info;
        if (!es_process_info(process.pid, &info) ||
            !esi_span_has(esi_version_span(version), (uintptr_t)info.function))
            continue;
        sum += info.reductions;
        if (++*processes % 4096 == 0)
            es_yield();
    }
    return sum;
}

/* ---- the files ---- */

static const char *state_path(const char *name, char out[static PATH_MAX + 16])
{
    snprintf(out, PATH_MAX + 16, "%s/%s", esi_release.folder, name);
    return out;
}

/* The descriptor belongs to no process, and keeps its number: a signal handler writes there. */
static void state_open_crashes(void)
{
    char path[PATH_MAX + 16];
    const int fd =
        open(state_path("crashes", path), O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0644);
    const int before = esi_release.crashes_fd;
    if (fd < 0 || (before >= 0 && dup3(fd, before, O_CLOEXEC) < 0))
        es_log(ES_LOG_WARNING, "release: %s cannot be written: crashes of the node refuse no version", path);
    if (before < 0)
        esi_release.crashes_fd = fd;
    else if (fd >= 0)
        close(fd);
}

void esi_release_follow_link(void)
{
    char path[PATH_MAX + 16];
    if (esi_node.is_sim || !realpath(esi_release.given_folder, path) || strcmp(path, esi_release.folder) == 0)
        return;
    memcpy(esi_release.folder, path, strlen(path) + 1);
    esi_release.is_recorded = false;
    state_open_crashes();
    esi_release_log("the release folder is %s now", esi_release.folder);
    const struct esi_version *good = esi_version_named(esi_release_good());
    if (!(good && good->is_builtin) && access(state_path(esi_release_good(), path), F_OK) != 0)
        esi_release_log("warning: the next start needs the known good version %s: copy it there",
                        esi_release_good());
}

es_err esi_release_save(void)
{
    static char text[ESI_RECORD_BYTES];
    char path[PATH_MAX + 16];
    esi_release_follow_link();
    size_t length = esi_record_print(&esi_release.record, text);
    es_err error =
        esi_node.is_sim ? ES_OK : es_file_write_all(state_path("record", path), es_bytes(text, length));
    esi_release.is_recorded |= error == ES_OK;
    return error == ES_OK ? ES_OK : esi_fail_within(error, "the record cannot be written");
}

void esi_release_forget_crashes(void)
{
    if (esi_release.crashes_fd >= 0 && ftruncate(esi_release.crashes_fd, 0) != 0)
        es_log(ES_LOG_WARNING, "release: the file crashes cannot be emptied");
}

static void state_read_crashes(void)
{
    char text[CRASHES_READ_BYTES];
    state_open_crashes();
    const int fd = esi_release.crashes_fd;
    if (fd < 0)
        return;
    const off_t size = lseek(fd, 0, SEEK_END),
                from = size > CRASHES_READ_BYTES ? size - CRASHES_READ_BYTES : 0;
    const ssize_t got = pread(fd, text, sizeof text, from);
    const char *first = got <= 0 ? NULL : from > 0 ? memchr(text, '\n', (size_t)got) : text;
    if (!first ||
        !esi_record_check_crashes(&esi_release.record, first, (size_t)(text + got - first), time(NULL)))
        return;
    const struct esi_refusal *refusal = &esi_release.record.refused[esi_release.record.refused_count - 1];
    es_log(ES_LOG_ERROR, "release: version %s is refused: %s", refusal->version, refusal->reason);
    if (esi_release_save() == ES_OK)
        esi_release_forget_crashes();
}

es_err esi_release_read(void)
{
    char path[PATH_MAX + 16];
    es_term text = es_none();
    es_bin bytes = {0};
    esi_release.record.good_count = esi_release.record.refused_count = 0;
    if (esi_node.is_sim)
        return ES_OK;
    es_err error = es_file_read_all(state_path("record", path), &text);
    if (error == ES_OK && es_get_bin(text, &bytes) &&
        (error = esi_record_parse((const char *)bytes.data, bytes.size, &esi_release.record)) != ES_OK)
        esi_fail_within(error, "%s is damaged, or of a later version of Engset; correct or remove it", path);
    es_drop(text);
    if (error != ES_OK && error != ES_ENOTFOUND)
        return error;
    esi_release.is_recorded = esi_release.record.good_count > 0;
    state_read_crashes();
    return ES_OK;
}

/* ---- output ---- */

static pthread_mutex_t last_lock = PTHREAD_MUTEX_INITIALIZER;
static char last_line[LINE_BYTES];

static void state_send(const char *text)
{
    if (!es_pid_is_none(esi_release.client))
        es_send(esi_release.client, ES_TUPLE(esi_release.tag, ES_TUPLE(line, text)));
}

void esi_release_reply(const char *format, ...)
{
    char text[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    state_send(text);
}

void esi_release_log(const char *format, ...)
{
    char text[LINE_BYTES] = "";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    es_log(ES_LOG_NOTICE, "release: %s", text);
    uint32_t before = esi_uninterrupted_lock(&last_lock);
    memcpy(last_line, text, sizeof text);
    esi_uninterrupted_unlock(&last_lock, before);
    state_send(text);
}

/* No process has the name, so the other node answers the monitor at once. */
bool esi_release_reaches(es_pid client)
{
    es_term reason;
    if (!client.node)
        return true;
    const es_ref monitor = es_monitor(ES_AT(engset_release_nobody, esi_atom_of_index(client.node)));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            return es_is(reason, es_am_noproc);
        es_after(ANSWER_MS)
            es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    }
    return false;
}

void esi_release_last_line(char *out, size_t size)
{
    uint32_t before = esi_uninterrupted_lock(&last_lock);
    snprintf(out, size, "%s", last_line);
    esi_uninterrupted_unlock(&last_lock, before);
}

/* ---- crashes ---- */

static bool alarm_is_raised(enum esi_alarm state)
{
    return state != ESI_ALARM_NONE && state != ESI_ALARM_STUCK;
}

void esi_release_end_alarm(enum esi_alarm outcome)
{
    const enum esi_alarm before = atomic_exchange(&esi_release.alarm, outcome);
    esi_assert(!alarm_is_raised(outcome));
    esi_assert(outcome == ESI_ALARM_NONE || alarm_is_raised(before));
}

void esi_release_raise_alarm(enum esi_alarm cause)
{
    enum esi_alarm none = ESI_ALARM_NONE;
    struct esi_message *message;
    esi_assert(alarm_is_raised(cause));
    /* Without memory the handler finds the alarm at its next check. */
    if (atomic_compare_exchange_strong(&esi_release.alarm, &none, cause) &&
        esi_message_copy(es_from_atom(wake_up), &message) == ES_OK &&
        !esi_signal_push(esi_release.handler, message))
        esi_message_free(message);
}

/* A process that traps exits may end itself with the reason of an exit signal. */
static bool is_crash(es_term reason)
{
    return !es_is(reason, es_am_normal) && !es_is(reason, es_am_shutdown) && !es_is(reason, es_am_killed) &&
           !(es_tuple_size(reason) == 2 && es_is(es_tuple_get(reason, 0), es_am_shutdown));
}

/* The innermost module of a fault need not be that of the process: an event handler and an exported function
 * run in processes of the runtime. NULL: the process has no fault, or had it outside of all modules. */
static struct esi_version *version_of_fault(void)
{
    const struct esi_worker *worker = esi_worker_self();
    const struct esi_fault *fault = worker ? worker->fault : NULL;
    for (int i = 0; fault && fault->is_handling && i < fault->frame_count; i++) {
        struct esi_version *version = esi_version_at(fault->frames[i]);
        if (version && !version->is_builtin)
            return version;
    }
    return NULL;
}

void esi_release_crashed(const struct esi_process *self, es_term reason)
{
    if (!esi_version_current || !is_crash(reason) || self->defers_frees)
        return;
    struct esi_version *version = version_of_fault();
    if (!version && !self->has_behaviour)
        version = esi_version_at((uintptr_t)self->react);
    if (!version && !(version = esi_version_at((uintptr_t)self->function)))
        return;
    version->violations += es_is(reason, es_am_protocol) || es_is(es_tuple_get(reason, 0), es_am_protocol);
    version->crashes++;
    if (version == esi_version_current && esi_release.is_on_trial &&
        esi_verdict_crashes_too_often(
            esi_release_crashes_of(version),
            (struct esi_crashes){esi_release.good_crashes, esi_release.good_time_ns}))
        esi_release_raise_alarm(ESI_ALARM_CRASHES);
}

void esi_release_timed_out(uint64_t server, bool is_call)
{
    es_info info;
    if (!esi_version_current || !es_process_info((es_pid){.id = server}, &info))
        return;
    const struct esi_version *version = esi_release_version_of(info.function);
    /* Calls of a good version time out, too: without its rate they prove nothing. */
    if (!version || (is_call && esi_release.is_on_trial && !esi_release.has_good_rates))
        return;
    esi_release.timeouts[version - esi_versions]++;
    if (version != esi_version_current || !esi_release.is_on_trial)
        return;
    esi_release.timed_out = server;
    if (esi_verdict_crashes_too_often(
            esi_release_timeouts_of(version),
            (struct esi_crashes){esi_release.good_timeouts, esi_release.good_time_ns}))
        esi_release_raise_alarm(ESI_ALARM_TIMEOUTS);
}

void esi_release_kill(es_pid pid)
{
    enum { RESTARTS_MS = 5000 };
    esi_release.killing_until_ns = (int64_t)esi_deadline_in_ms(RESTARTS_MS);
    es_send_exit(pid, es_am_kill);
}

bool esi_release_goes_back(const void *address)
{
    const struct esi_version *version = esi_version_at((uintptr_t)address);
    if (version && (int64_t)esi_clock_now_ns() < esi_release.killing_until_ns)
        return true;
    if (!esi_release.is_on_trial || !version || version != esi_version_current ||
        version->crashes + esi_release_timeouts_of(version).count == 0)
        return false;
    esi_enter();
    esi_release_raise_alarm(ESI_ALARM_INTENSITY);
    esi_leave();
    return esi_release.alarm != ESI_ALARM_STUCK;
}

void esi_release_node_crashes(void)
{
    const struct esi_version *version = esi_version_in_loader;
    const int fd = esi_release.crashes_fd;
    char bytes[ESI_VERSION_BYTES + 32];
    if (!version && !(version = esi_version_candidate))
        version = esi_version_current;
    if (!version || fd < 0)
        return;
    struct esi_text text;
    esi_text_init(&text, bytes, sizeof bytes);
    esi_text_str(&text, "\n"); /* the line before may be torn */
    esi_text_str(&text, version->name);
    esi_text_str(&text, " ");
    esi_text_i64(&text, time(NULL));
    esi_text_str(&text, "\n");
    if (write(fd, bytes, text.length) > 0)
        (void)fsync(fd); /* the node ends in any case */
}
