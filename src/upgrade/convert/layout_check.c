/* layout_check.c - runs engset-types, and keeps its reports. */
#include "upgrade/convert/layout_check.h"
#include "platform/clock.h"

#include <dlfcn.h>
#include <engset/child.h>
#include <engset/stream.h>
#include <fcntl.h>
#include <limits.h>
#include <link.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>
#include "base/alloc.h"
#include "platform/proc_self.h"
#include "proc/node/status.h"

enum { REPORTS = 2 * ESI_VERSIONS, REPORT_MAX_BYTES = 64 << 20, RUN_S = 60 };
enum { PROGRAM_BYTES = PATH_MAX + 32 };

/* The one that was used last comes first. */
static struct report {
    char hashes[2 * ESI_HASH_DIGITS + 2]; /* "": the text is not complete */
    char *text;
} reports[REPORTS];

/* The program is below the folder of libengset.so, when that is installed and in a build. */
static bool layout_find_program(char path[static PROGRAM_BYTES])
{
    static const char *const folders[] = {"engset", "cli"};
    char origin[PATH_MAX];
    struct link_map *library;
    Dl_info info;
    if (!dladdr1(reports, &info, (void **)&library, RTLD_DL_LINKMAP) || !*library->l_name ||
        dlinfo(library, RTLD_DI_ORIGIN, origin) != 0)
        return false;
    for (size_t i = 0; i < sizeof folders / sizeof *folders; i++) {
        snprintf(path, PROGRAM_BYTES, "%s/%s/engset-types", origin, folders[i]);
        if (access(path, X_OK) == 0)
            return true;
    }
    return false;
}

static bool layout_send_descriptor(int socket, int fd)
{
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof fd)];
    } control = {.bytes = {0}};
    char byte = 0;
    struct iovec part = {&byte, sizeof byte};
    const struct msghdr message = {
        .msg_iov = &part, .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    control.header.cmsg_len = CMSG_LEN(sizeof fd);
    control.header.cmsg_level = SOL_SOCKET;
    control.header.cmsg_type = SCM_RIGHTS;
    memcpy(CMSG_DATA(&control.header), &fd, sizeof fd);
    return sendmsg(socket, &message, MSG_NOSIGNAL) == sizeof byte;
}

/* Sends the copy that is loaded, whatever the release folder has now. A path in /proc would not do: a child may not
 * open the files of a node that has changed its user. */
static es_err layout_send_file(int socket, const struct esi_version *version)
{
    const struct esi_files *files = &version->loaded.files;
    const int fd = version->is_builtin ? open(ESI_PROC_SELF("exe"), O_RDONLY | O_CLOEXEC)
                                       : files->all[files->count - 1].fd;
    es_err error = ES_OK;
    if (fd < 0 || !layout_send_descriptor(socket, fd))
        error = es_fail(ES_EOS, "the file of version %s cannot be passed to engset-types: %s", version->name,
                        strerrordesc_np(*es_errno()));
    if (version->is_builtin && fd >= 0)
        close(fd);
    return error;
}

static es_err layout_start(const char *program, const struct esi_version *older,
                           const struct esi_version *newer, es_child *out)
{
    int ends[2];
    es_err error = es_stream_pair(ends);
    if (error != ES_OK)
        return error;
    (void)fcntl(ends[1], F_SETFL, 0); /* es_child_start() wants a descriptor that blocks */
    error = layout_send_file(ends[0], older);
    if (error == ES_OK)
        error = layout_send_file(ends[0], newer);
    if (error == ES_OK)
        error = es_child_start(&(es_child_options){.program = program,
                                                   .arguments = (const char *const[]){"-", "-", NULL},
                                                   .input = ES_CHILD_FD(ends[1]),
                                                   .output = ES_CHILD_PIPE,
                                                   .stop_signal = SIGKILL,
                                                   .limits = &(es_child_limit){RLIMIT_CORE, 0, 0},
                                                   .limit_count = 1},
                               out);
    es_close(ends[0]);
    es_close(ends[1]);
    return error;
}

static es_err report_read(struct report *report, int fd, int64_t deadline_ns)
{
    for (size_t length = 0, capacity = 0;;) {
        if (length == capacity) {
            capacity = capacity ? 2 * capacity : 4096;
            char *text = capacity <= REPORT_MAX_BYTES ? esi_realloc(report->text, capacity) : NULL;
            if (!text)
                return ES_ENOMEM;
            report->text = text;
        }
        const int64_t got = es_read(fd, report->text + length, capacity - length, deadline_ns);
        if (got <= 0) {
            report->text[length] = '\0';
            return (es_err)got;
        }
        length += (size_t)got;
    }
}

static es_err layout_run(const char *program, const struct esi_version *older,
                         const struct esi_version *newer, struct report *report)
{
    const int64_t deadline_ns = es_now_ns() + RUN_S * ESI_NS_PER_S;
    es_child child;
    int status = 0;
    es_err error = layout_start(program, older, newer, &child);
    if (error != ES_OK)
        return error;
    error = report_read(report, child.output, deadline_ns);
    if (error != ES_OK)
        es_child_stop(child);
    es_close(child.output);
    const es_err waited = es_child_wait(child, ES_INFINITY, &status);
    if (error == ES_ENOMEM || waited == ES_ENOMEM)
        return es_fail(ES_ENOMEM, "there is no memory");
    if (error != ES_OK)
        return es_fail(ES_EINVAL, "engset-types did not finish within %d s", RUN_S);
    return status == 0 ? ES_OK : es_fail(ES_EINVAL, "engset-types has ended with status %d", status);
}

/* Moves the report with `hashes`, or else the oldest one, to the front. */
static void reports_choose(const char *hashes)
{
    size_t i = 0;
    while (i < REPORTS - 1 && strcmp(reports[i].hashes, hashes) != 0)
        i++;
    const struct report chosen = reports[i];
    memmove(reports + 1, reports, i * sizeof *reports);
    reports[0] = chosen;
}

es_err esi_layout_report(const struct esi_version *older, const struct esi_version *newer, const char **out)
{
    char hashes[sizeof reports->hashes], program[PROGRAM_BYTES];
    *out = "both absent a simulated world reads no debug information\n";
    if (esi_node_is_simulated())
        return ES_OK;
    snprintf(hashes, sizeof hashes, "%s %s", older->loaded.files.hash, newer->loaded.files.hash);
    reports_choose(hashes);
    if (strcmp(reports->hashes, hashes) != 0) {
        *out = "both absent engset-types is missing: install Engset with libdw\n";
        if (!layout_find_program(program))
            return ES_OK;
        *out = "";
        *reports->hashes = '\0';
        const es_err error = layout_run(program, older, newer, reports);
        if (error != ES_OK)
            return esi_fail_within(error,
                                   "the types of %s and %s cannot be compared (--unchecked skips this)",
                                   older->name, newer->name);
        memcpy(reports->hashes, hashes, sizeof hashes);
    }
    *out = reports->text;
    return ES_OK;
}

bool esi_layout_next(const char **report, const char *key, const char *kind,
                     char text[static ESI_LAYOUT_TEXT_BYTES])
{
    const size_t key_length = strcspn(key, "*"), kind_length = strlen(kind);
    for (const char *end; (end = strchr(*report, '\n'));) {
        const char *line = *report;
        *report = end + 1;
        if (strncmp(line, key, key_length) != 0)
            continue;
        const char *rest = line + key_length;
        const int rest_length = key[key_length] ? (int)strcspn(rest, " \n") : 0;
        line = rest + rest_length;
        if (*line != ' ' || strncmp(line + 1, kind, kind_length) != 0 || line[kind_length + 1] != ' ')
            continue;
        line += kind_length + 2;
        snprintf(text, ESI_LAYOUT_TEXT_BYTES, "%.*s%s%.*s", rest_length, rest, rest_length ? ": " : "",
                 (int)(end - line), line);
        return true;
    }
    return false;
}
