/* tests/support/last_run.h - a node that ends with its OS process: how it ended, its output, and its dump.
 *
 *     end_by(misdeed);                             // in a process of a node in an OS process of its own
 *     assert_node_ended_by(SIGSEGV, "rule: rule 7");
 *
 * The group of tests has make_folder and remove_folder as its setup and teardown. */
#ifndef TESTS_SUPPORT_LAST_RUN_H
#define TESTS_SUPPORT_LAST_RUN_H

#include <fcntl.h>
#include <signal.h>
#include <sys/stat.h>
#include <engset.h>
#include "os_process.h"

static struct {
    int status;
    char dump[65536], said[16384];
    bool has_dump;
    mode_t mode;
} outcome;
static char folder[] = "/tmp/engset-end-XXXXXX";

/* Runs a node in an OS process of its own. SIGALRM ends that process if it hangs. */
static inline void run_to_its_end(void (*first)(void *))
{
    const pid_t pid = os_process_capture(outcome.said, sizeof outcome.said);
    if (pid == 0) {
        signal(SIGALRM, SIG_DFL);
        alarm(30);
        dup2(open("/dev/null", O_WRONLY), STDOUT_FILENO);
        _exit(es_run(first, NULL, &(es_options){.schedulers = 2}));
    }
    outcome.status = os_process_wait(pid);
    char path[512];
    struct stat info;
    snprintf(path, sizeof path, "%s/engset-crash-%d.dump", folder, (int)pid);
    outcome.dump[0] = '\0';
    outcome.has_dump = stat(path, &info) == 0;
    if (outcome.has_dump) {
        outcome.mode = info.st_mode & 07777;
        read_all(open(path, O_RDONLY), outcome.dump, sizeof outcome.dump);
        unlink(path);
    }
}

static inline void assert_has(const char *text, const char *part)
{
    if (!strstr(text, part))
        fail_msg("\"%s\" is missing in:\n%s", part, text);
}

static inline void assert_node_ended_by(int signo, const char *rule)
{
    if (!WIFSIGNALED(outcome.status) || WTERMSIG(outcome.status) != signo)
        fail_msg("status %x, said %s", (unsigned)outcome.status, outcome.said);
    assert_true(outcome.has_dump);
    assert_int_equal(outcome.mode, 0600);
    assert_has(outcome.dump, rule);
    assert_has(outcome.said, "engset: the node ends: ");
}

static inline void wait_for_ever(void)
{
    es_sleep(60000);
}

/* Runs the misdeed in a process of its own, and waits until the node ends. */
static void (*misdeed)(void);
static inline void misdeed_first(void *unused)
{
    (void)unused;
    es_spawn(wait_for_ever);
    es_spawn_opt(ES_WITH(.label = "crasher"), misdeed);
    es_sleep(5000);
}

static inline void end_by(void (*what)(void))
{
    misdeed = what;
    run_to_its_end(misdeed_first);
}

static inline int make_folder(void **state)
{
    (void)state;
    if (!mkdtemp(folder))
        return -1;
    return setenv("ES_DUMP_DIR", folder, 1);
}

static inline int remove_folder(void **state)
{
    (void)state;
    return rmdir(folder);
}

#endif
