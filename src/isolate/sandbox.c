/* sandbox.c - takes rights from all threads of the OS process of an isolated child, for ever:
 * es_isolation.confined. landlock decides here which files it can open, and filter.c which system calls it
 * can make. */
#include "isolate/isolate.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/landlock.h>
#include <poll.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

/* ---- the rules ---- */

#define FILE_ACCESS (LANDLOCK_ACCESS_FS_EXECUTE | LANDLOCK_ACCESS_FS_READ_FILE)
#define READ_ACCESS (FILE_ACCESS | LANDLOCK_ACCESS_FS_READ_DIR)

static const struct {
    const char *path;
    uint64_t access;
} allowed[] = {
    {"/usr", READ_ACCESS},
    {"/lib", READ_ACCESS},
    {"/lib64", READ_ACCESS},
    {"/etc", LANDLOCK_ACCESS_FS_READ_DIR}, /* its files: rules_allow_public() */
    {"/sys", READ_ACCESS},
    {"/proc/self", READ_ACCESS},
    {"/proc/self/exe", FILE_ACCESS},
    {"/dev/null", LANDLOCK_ACCESS_FS_READ_FILE | LANDLOCK_ACCESS_FS_WRITE_FILE},
    {"/dev/urandom", FILE_ACCESS},
};

/* The start of struct landlock_ruleset_attr, which is shorter in older headers: rights on files, rights in
 * the network, scopes. */
enum { RIGHT_KINDS = 3 };

/* Returns a set of rules that denies each right that this kernel knows, or -1. The kernel numbers the rights
 * of a kind from bit 0, and refuses a bit that it does not know. */
static int rules_open(void)
{
    uint64_t denied[RIGHT_KINDS] = {0};
    for (int kind = 0; kind < RIGHT_KINDS; kind++)
        for (uint64_t right = 1; right; right <<= 1) {
            uint64_t one[RIGHT_KINDS] = {0};
            one[kind] = right;
            const int rules = (int)syscall(SYS_landlock_create_ruleset, one, sizeof one, 0);
            if (rules < 0 && errno != EINVAL && errno != E2BIG)
                return -1;
            if (rules < 0)
                break;
            close(rules);
            denied[kind] |= right;
        }
    return (int)syscall(SYS_landlock_create_ruleset, denied, sizeof denied, 0);
}

static bool rules_allow(int rules, int fd, uint64_t access)
{
    const struct landlock_path_beneath_attr beneath = {.allowed_access = access, .parent_fd = fd};
    return syscall(SYS_landlock_add_rule, rules, LANDLOCK_RULE_PATH_BENEATH, &beneath, 0) == 0;
}

enum { DEPTH_MAX = 16 };

/* Allows the files at and below `name` that every user may read. Each file has its own rule, so that a key
 * which is put there later has none. After an error a file stays unreadable. */
static void rules_allow_public(int rules, int parent, const char *name, int depth)
{
    struct stat about;
    const int fd = openat(parent, name, O_PATH | O_CLOEXEC | (depth ? O_NOFOLLOW : 0));
    if (fd < 0)
        return;
    const mode_t mode = fstat(fd, &about) == 0 ? about.st_mode : 0;
    if (S_ISREG(mode) && (mode & S_IROTH))
        (void)rules_allow(rules, fd, FILE_ACCESS);
    if (S_ISDIR(mode) && (mode & S_IXOTH) && depth < DEPTH_MAX) {
        struct dirent **entries = NULL;
        const int count = scandirat(fd, ".", &entries, NULL, NULL);
        for (int i = 0; i < count; i++) {
            const char *entry = entries[i]->d_name;
            if (entries[i]->d_type != DT_LNK && strcmp(entry, ".") != 0 && strcmp(entry, "..") != 0)
                rules_allow_public(rules, fd, entry, depth + 1);
            free(entries[i]);
        }
        free(entries);
    }
    close(fd);
}

/* A path that does not exist needs no rule. */
static bool rules_allow_system(int rules)
{
    bool is_done = true;
    for (size_t i = 0; i < sizeof allowed / sizeof allowed[0] && is_done; i++) {
        const int fd = open(allowed[i].path, O_PATH | O_CLOEXEC);
        if (fd < 0)
            continue;
        is_done = rules_allow(rules, fd, allowed[i].access);
        close(fd);
    }
    if (is_done)
        rules_allow_public(rules, AT_FDCWD, "/etc", 0);
    return is_done;
}

/* ---- the threads that constructors have started ----
 *
 * Before version 8 of landlock a thread can restrict only itself, so each one gets a signal. Threads of
 * libraries often block all signals. glibc lets none block the signal with which it carries out setuid(), so
 * this file borrows that one. */

enum { RESTRICT_ALL_THREADS = 1 << 3 /* LANDLOCK_RESTRICT_SELF_TSYNC */ };
enum { SIGNAL_SETXID = 33, THREADS_MAX = 1024, ANSWER_MS = 10000, STEP_MS = 10 };

/* The argument of rt_sigaction(2). sigaction() refuses that signal. */
struct kernel_action {
    void (*handler)(int);
    unsigned long flags;
    void (*restorer)(void);
    uint64_t mask;
};

static struct {
    int rules;
    int answers[2]; /* a pipe; each thread writes whether it is restricted */
} others;

/* The signal may interrupt a sanitizer, or come to a thread of its own. With no_sanitize alone clang still
 * tells ThreadSanitizer of each call. */
#if __has_attribute(disable_sanitizer_instrumentation)
__attribute__((disable_sanitizer_instrumentation))
#endif
static __attribute__((no_sanitize("address", "thread"))) void
thread_restrict_self(int number)
{
    (void)number;
    const int error_before = errno;
    const bool is_done = syscall(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) == 0 &&
                         syscall(SYS_landlock_restrict_self, others.rules, 0) == 0;
    (void)syscall(SYS_write, others.answers[1], &is_done, sizeof is_done); /* no answer counts as false */
    errno = error_before;
}

/* True: the thread is restricted, or has ended. */
static bool thread_restrict(pid_t thread)
{
    bool is_done = false;
    struct pollfd answer = {.fd = others.answers[0], .events = POLLIN};
    if (tgkill(getpid(), thread, SIGNAL_SETXID) != 0)
        return errno == ESRCH;
    for (int waited_ms = 0; waited_ms < ANSWER_MS; waited_ms += STEP_MS) {
        const bool has_ended = tgkill(getpid(), thread, 0) != 0; /* first: it may answer and then end */
        if (poll(&answer, 1, has_ended ? 0 : STEP_MS) == 1)
            return read(answer.fd, &is_done, sizeof is_done) == sizeof is_done && is_done;
        if (has_ended)
            return true;
    }
    return false;
}

/* Restricts each thread that is not among the `*count` of `known`, and adds it. */
static bool threads_restrict_new(pid_t known[THREADS_MAX], int *count, bool can_signal)
{
    struct dirent **entries = NULL;
    const int found = scandir("/proc/self/task", &entries, NULL, NULL);
    bool is_done = found > 0;
    for (int i = 0; i < found; i++) {
        const pid_t thread = (pid_t)strtol(entries[i]->d_name, NULL, 10);
        int at = 0;
        while (at < *count && known[at] != thread)
            at++;
        if (is_done && thread && at == *count) {
            is_done = can_signal && *count < THREADS_MAX && thread_restrict(thread);
            if (is_done)
                known[(*count)++] = thread;
        }
        free(entries[i]);
    }
    free(entries);
    return is_done;
}

static bool threads_restrict_others(int rules)
{
    pid_t known[THREADS_MAX] = {gettid()};
    struct kernel_action before = {0};
    others.rules = rules;
    if (syscall(SYS_rt_sigaction, SIGNAL_SETXID, NULL, &before, sizeof before.mask) != 0 ||
        pipe2(others.answers, O_CLOEXEC) != 0)
        return false;
    /* glibc sets its action, with the flags and the restorer that a handler needs, for the first thread. */
    struct kernel_action action = before;
    action.handler = thread_restrict_self;
    const bool can_signal = before.handler != SIG_DFL && before.handler != SIG_IGN &&
                            syscall(SYS_rt_sigaction, SIGNAL_SETXID, &action, NULL, sizeof action.mask) == 0;
    bool is_done = true;
    /* A thread may start another one before it is restricted. */
    for (int count = 1, count_before = 0; is_done && count != count_before;) {
        count_before = count;
        is_done = threads_restrict_new(known, &count, can_signal);
    }
    if (!is_done)
        return false; /* a signal may still come, and needs the handler and the pipe */
    close(others.answers[0]);
    close(others.answers[1]);
    return syscall(SYS_rt_sigaction, SIGNAL_SETXID, &before, NULL, sizeof before.mask) == 0;
}

/* ---- all of it ---- */

static const char no_landlock[] =
    "landlock is refused: a confined child needs Linux 5.13 with landlock enabled, "
    "and a filter of system calls must allow landlock_*";

static const char *rules_enforce(int rules)
{
    if (!rules_allow_system(rules) || prctl(PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L) != 0)
        return no_landlock;
    if (syscall(SYS_landlock_restrict_self, rules, RESTRICT_ALL_THREADS) == 0)
        return NULL;
    if (!threads_restrict_others(rules))
        return "a thread that a constructor has started cannot be confined: start it in the child's init";
    return syscall(SYS_landlock_restrict_self, rules, 0) == 0 ? NULL : no_landlock;
}

const char *esi_isolated_confine(void)
{
    const int rules = rules_open();
    if (rules < 0)
        return no_landlock;
    const char *error = rules_enforce(rules);
    close(rules);
    if (!error && !esi_isolated_filter())
        return "seccomp is refused: a confined child needs it for all threads, and a filter of system calls "
               "must allow seccomp";
    return error;
}
