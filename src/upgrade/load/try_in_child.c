/* try_in_child.c - test-loads a version in a child OS process. The variable ES_PROBE, "HASH/VERSION/FOLDER",
 * names the version. The child writes the cause of a failure to its standard output, after a marker. */
#include "platform/dso.h"
#include "upgrade/load/try_in_child.h"
#include "platform/clock.h"

#include <engset/child.h>
#include <engset/stream.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/auxv.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>
#include "backtrace/origin.h"
#include "platform/program.h"
#include "proc/fault/module_kind.h"
#include "proc/schedule/active_time.h"
#include "supervise/application.h"

enum { PROBE_MS = 5000, OUTPUT_BYTES = 512 };
/* Not 0 and 1, with which a constructor may call exit(). */
enum { PROBE_IS_GOOD = 93, PROBE_IS_BAD = 94 };

static const char mark[] = "\nES_PROBE: ";

es_err esi_probe_application(const struct esi_loaded *loaded, const char *version, const es_application **out)
{
    const struct esi_copy *module = &loaded->files.all[loaded->files.count - 1];
    struct esi_span span = loaded->objects.span;
    const es_application *application = esi_application_within(span.start, span.end, version);
    if (!application)
        return es_fail(
            ES_EINVAL,
            "%s is no module: it has no ES_APPLICATION(), or a different copy of libengset than the program",
            module->name);
    if (!application->version || strcmp(application->version, version) != 0)
        return es_fail(ES_EINVAL,
                       "%s says that it is version %s: set .version = \"%s\" in its ES_APPLICATION()",
                       module->name, application->version ? application->version : "(none)", version);
    *out = application;
    return ES_OK;
}

/* ---- the new OS process ---- */

struct objects {
    const char *folder; /* of the release, without links */
    int known;          /* how many objects at the head of the loader's list belong to the program */
    es_err error;
};

static bool objects_count(const struct esi_dso *dso, void *argument)
{
    (void)dso;
    ((struct objects *)argument)->known++;
    return false;
}

/* A RUNPATH or LD_LIBRARY_PATH may lead the loader to a file of a version, in place of a checked copy. */
static bool objects_find_unchecked(const struct esi_dso *dso, void *argument)
{
    struct objects *objects = argument;
    char path[PATH_MAX], sums[PATH_MAX + 16];
    const size_t length = strlen(objects->folder);
    if (objects->known-- > 0 || esi_origin_find(dso->base, dso->path) || !realpath(dso->path, path) ||
        strncmp(path, objects->folder, length) != 0 || path[length] != '/')
        return false;
    snprintf(sums, sizeof sums, "%.*s/SHA256SUMS", (int)(strrchr(path, '/') - path), path);
    if (access(sums, F_OK) != 0)
        return false;
    objects->error = es_fail(
        ES_EINVAL,
        "it uses %s, which is not checked: put that into its directory and its SHA256SUMS, before the module",
        path + length + 1);
    return true;
}

/* Returns a number that grows with the number of threads. 0: it is not known. */
static nlink_t probe_count_tasks(void)
{
    struct stat status;
    return stat("/proc/self/task", &status) == 0 ? status.st_nlink : 0;
}

static es_err probe_try(const char *variable)
{
    static struct esi_loaded loaded;
    char hash[ESI_HASH_DIGITS + 1], version[ESI_VERSION_BYTES];
    const es_application *application;
    int folder_at = 0;
    if (getauxval(AT_SECURE)) /* whoever has set the variable must not choose what this program loads */
        return es_fail(ES_EINVAL,
                       "the program has more privileges than its user (set-user-ID, file capabilities, "
                       "seteuid() in the node), so it cannot try a version");
    if (sscanf(variable, "%64[^/]/%47[^/]/%n", hash, version, &folder_at) != 2 || folder_at == 0)
        return es_fail(ES_EINVAL, "ES_PROBE is set: unset it");
    struct objects objects = {.folder = variable + folder_at};
    const nlink_t tasks = probe_count_tasks();
    esi_dso_find(objects_count, &objects, NULL);
    es_err error = esi_files_open(objects.folder, version, true, &loaded.files);
    if (error == ES_OK && strcmp(loaded.files.hash, hash) != 0)
        error = es_fail(ES_EINVAL, "its files have changed while they were read");
    if (error == ES_OK)
        error = esi_module_load(&loaded, objects.folder, version, false);
    if (error == ES_OK && esi_dso_find(objects_find_unchecked, &objects, NULL))
        error = objects.error;
    if (error == ES_OK)
        error = esi_probe_application(&loaded, version, &application);
    if (error == ES_OK &&
        esi_module_kinds_have_flagless()) /* the program has the flags, or no node would run */
        error = es_fail(ES_EINVAL, "its module or a library " ESI_FLAGLESS);
    if (error == ES_OK && tasks && probe_count_tasks() == tasks) { /* a new thread would lose its code */
        esi_module_retire(&loaded);
        (void)esi_module_unload(&loaded.objects);
    }
    return error;
}

/* Runs after the library's other constructors. */
__attribute__((constructor(1000))) static void probe_main(void)
{
    const char *variable = getenv("ES_PROBE");
    if (!variable)
        return;
    (void)setrlimit(RLIMIT_CORE, &(struct rlimit){0, 0}); /* a core file would only be in the way */
    if (probe_try(variable) == ES_OK)
        _exit(PROBE_IS_GOOD);
    (void)dprintf(STDOUT_FILENO, "%s%s", mark, es_last_detail()); /* the status refuses it, too */
    _exit(PROBE_IS_BAD);
}

/* ---- the node ---- */

/* Keeps the end of what the child writes. */
static void probe_read_output(int fd, int64_t deadline_ns, char output[static 2 * OUTPUT_BYTES + 1])
{
    size_t length = 0;
    for (;;) {
        const int64_t got = es_read(fd, output + length, OUTPUT_BYTES, deadline_ns);
        if (got <= 0 || es_now_ns() >= deadline_ns)
            break;
        length += (size_t)got;
        if (length > OUTPUT_BYTES) {
            memmove(output, output + length - OUTPUT_BYTES, OUTPUT_BYTES);
            length = OUTPUT_BYTES;
        }
    }
    output[length] = '\0';
    for (size_t i = 0; i < length; i++)
        if (!output[i])
            output[i] = ' ';
}

static es_err probe_check_status(int status, const char *output)
{
    const char *reason = strstr(output, mark);
    if (status == PROBE_IS_GOOD)
        return ES_OK;
    if (status == PROBE_IS_BAD && reason)
        return es_fail(ES_EINVAL, "%s", reason + strlen(mark));
    if (status >= ES_CHILD_SIGNALED(0))
        return es_fail(ES_EINVAL, "a constructor or destructor crashes (signal %d, %s)",
                       status - ES_CHILD_SIGNALED(0), strsignal(status - ES_CHILD_SIGNALED(0)));
    return es_fail(ES_EINVAL, "a constructor or destructor exits the program with status %d", status);
}

static es_err probe_once(const es_release_options *release, const char *version, const char *hash,
                         int64_t limit_ms)
{
    char variable[PATH_MAX + 160], output[2 * OUTPUT_BYTES + 1];
    es_child child;
    int status = 0;
    if (!esi_program_has_path())
        return es_fail(ES_EOS, "/proc/self cannot be read: mount /proc");
    snprintf(variable, sizeof variable, "ES_PROBE=%s/%s/%s", hash, version, release->folder);
    es_err error = es_child_start(&(es_child_options){.program = ESI_PROGRAM_PATH,
                                                      .name = "engset-probe",
                                                      .environment = (const char *const[]){variable, NULL},
                                                      .input = ES_CHILD_NULL,
                                                      .output = ES_CHILD_PIPE,
                                                      .error = ES_CHILD_AS_OUTPUT,
                                                      .own_group = true,
                                                      .stop_signal = SIGKILL},
                                  &child);
    if (error != ES_OK)
        return error;
    const int64_t deadline_ns = es_now_ns() + limit_ms * ESI_NS_PER_MS;
    esi_active_watch(limit_ms);
    probe_read_output(child.output, deadline_ns, output);
    es_close(child.output);
    if (es_child_wait(child, deadline_ns, &status) == ES_OK)
        return probe_check_status(status, output);
    es_child_stop(child);
    (void)!es_child_wait(child, ES_INFINITY, NULL);
    return es_fail(ES_ETIMEOUT, "a constructor or destructor has not returned within %lld ms",
                   (long long)limit_ms);
}

/* A pause of the whole program may have taken the child's time. Then it gets a second try. */
es_err esi_probe(const es_release_options *release, const char *version, const char *hash)
{
    const int64_t limit_ms = release->probe_ms > 0 ? release->probe_ms : PROBE_MS;
    const es_err error = probe_once(release, version, hash, limit_ms);
    if (error != ES_ETIMEOUT || !esi_pause_ended_within(limit_ms))
        return error;
    return probe_once(release, version, hash, limit_ms);
}
