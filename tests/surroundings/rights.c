/* tests/surroundings/rights.c - es_in_all_threads(), and the error of a node whose threads differ in their rights. */
#include <engset.h>
#include <dirent.h>
#include <errno.h>
#include <linux/capability.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <stddef.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/syscall.h>
#include "apart.h"
#include "platform/bare.h"
#include "procfs.h"

ES_ATOMS(logged);

/* ---------------------------------------------------------------- changes, and what /proc shows */

/* Bare, as the other functions for all threads: a sanitizer may have a thread of its own. */
static ESI_BARE int forbid_new_rights(void *unused)
{
    (void)unused;
    return (int)syscall(SYS_prctl, PR_SET_NO_NEW_PRIVS, 1L, 0L, 0L, 0L);
}

static ESI_BARE int refuse_call(void *call)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, (unsigned)(uintptr_t)call, 0, 1),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | EPERM),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {sizeof code / sizeof *code, code};
    if (forbid_new_rights(NULL) != 0)
        return -1;
    return (int)syscall(SYS_prctl, PR_SET_SECCOMP, (long)SECCOMP_MODE_FILTER, &program, 0L, 0L);
}

static ESI_BARE int drop_capabilities(void *unused)
{
    (void)unused;
    struct __user_cap_header_struct header = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct none[_LINUX_CAPABILITY_U32S_3] = {{0}};
    return (int)syscall(SYS_capset, &header, none);
}

static ESI_BARE int count_calls(void *count)
{
    ++*(int *)count;
    return 0;
}

/* A thread that ends meanwhile does not count. */
static int count_threads_without(const char *name, long long number)
{
    int count = 0;
    DIR *threads = opendir("/proc/self/task");
    for (pid_t tid; (tid = procfs_next_id(threads));) {
        const long long found = procfs_number(tid, "status", name);
        count += found >= 0 && found != number;
    }
    return count;
}

static bool has_capabilities(void)
{
    return procfs_number(0, "status", "CapEff:") > 0;
}

/* ---------------------------------------------------------------- all threads */

/* Long enough for another thread to take the scheduler. */
static void change_threads(void)
{
    es_node_info before, now;
    es_node_info_get(&before);
    do {
        usleep(1000);
        es_node_info_get(&now);
    } while (now.handovers == before.handovers);
    es_yield();
}

static void gives_up_capabilities(void *unused)
{
    (void)unused;
    change_threads();
    EXPECT(es_in_all_threads(drop_capabilities, NULL) == ES_OK);
    for (int i = 0; i < 5; i++) {
        change_threads();
        EXPECT(count_threads_without("CapPrm:", 0) == 0);
    }
}

static bool get_capabilities(void)
{
    return has_capabilities() || unshare(CLONE_NEWUSER) == 0;
}

TEST(test_capabilities_stay_away_when_a_process_changes_threads)
{
    play_apart(get_capabilities, gives_up_capabilities);
}

static struct {
    int pipe[2];
    _Atomic(pid_t) tid;
    ssize_t result;
} reader;

static void *reader_main(void *unused)
{
    char byte;
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    reader.tid = gettid();
    reader.result = read(reader.pipe[0], &byte, 1);
    return unused;
}

static bool reader_sleeps(void)
{
    return reader.tid && procfs_stat_of(reader.tid).state == 'S';
}

static void has_a_blocked_thread(void *unused)
{
    (void)unused;
    pthread_t thread;
    EXPECT(pipe(reader.pipe) == 0 && pthread_create(&thread, NULL, reader_main, NULL) == 0);
    while (!reader_sleeps())
        es_sleep(1);
    EXPECT(es_in_all_threads(refuse_call, (void *)SYS_umask) == ES_OK);
    EXPECT(count_threads_without("Seccomp:", SECCOMP_MODE_FILTER) == 0);
    EXPECT(write(reader.pipe[1], "x", 1) == 1 && pthread_join(thread, NULL) == 0);
    EXPECT(reader.result == 1);
}

TEST(test_a_thread_that_blocks_all_signals_is_changed_and_its_read_continues)
{
    play_apart(NULL, has_a_blocked_thread);
}

enum { CHAINS = 4, ROUNDS = 20 };

static struct {
    _Atomic(bool) is_over;
    sem_t ended;
} chains;

/* Each thread starts the next one, and ends. */
static void *chain_main(void *unused)
{
    pthread_t next;
    pthread_detach(pthread_self());
    if (chains.is_over || !EXPECT(pthread_create(&next, NULL, chain_main, NULL) == 0))
        sem_post(&chains.ended);
    return unused;
}

/* The number of filters shows a thread that was left out, and one that was changed twice. */
static void has_threads_that_come_and_go(void *unused)
{
    (void)unused;
    pthread_t thread;
    const long long filters = procfs_number(0, "status", "Seccomp_filters:");
    EXPECT(sem_init(&chains.ended, 0, 0) == 0);
    for (int i = 0; i < CHAINS; i++)
        EXPECT(pthread_create(&thread, NULL, chain_main, NULL) == 0);
    for (int i = 1; i <= ROUNDS; i++) {
        EXPECT(es_in_all_threads(refuse_call, (void *)SYS_umask) == ES_OK);
        const long long now = procfs_number(0, "status", "Seccomp_filters:");
        EXPECT(now > filters && count_threads_without("Seccomp_filters:", now) == 0);
    }
    chains.is_over = true;
    for (int i = 0; i < CHAINS; i++)
        while (sem_wait(&chains.ended) != 0)
            ;
}

static bool shows_filters(void)
{
    return procfs_number(0, "status", "Seccomp_filters:") >= 0;
}

TEST(test_each_thread_is_changed_once_while_threads_start_and_end)
{
    play_apart(shows_filters, has_threads_that_come_and_go);
}

static void *calls_often(void *unused)
{
    for (int i = 0; i < ROUNDS; i++) {
        int count = 0;
        EXPECT(es_in_all_threads(count_calls, &count) == ES_OK && count > 1);
    }
    return unused;
}

static void *sets_its_user_often(void *unused)
{
    for (int i = 0; i < 10 * ROUNDS; i++)
        EXPECT(setuid(getuid()) == 0);
    return unused;
}

static void has_several_callers(void *unused)
{
    pthread_t threads[2];
    EXPECT(pthread_create(&threads[0], NULL, calls_often, NULL) == 0);
    EXPECT(pthread_create(&threads[1], NULL, sets_its_user_often, NULL) == 0);
    calls_often(unused);
    EXPECT(pthread_join(threads[0], NULL) == 0 && pthread_join(threads[1], NULL) == 0);
}

TEST(test_two_calls_and_setuid_may_run_at_the_same_time)
{
    play_apart(NULL, has_several_callers);
}

TEST(test_it_runs_without_a_node)
{
    int count = 0;
    assert_int_equal(es_in_all_threads(count_calls, &count), ES_OK);
    assert_true(count >= 1);
    assert_int_equal(es_in_all_threads(NULL, NULL), ES_EINVAL);
}

/* ---------------------------------------------------------------- refusals */

static ESI_BARE int fails_in_the_second(void *count)
{
    return ++*(int *)count == 2 ? (int)syscall(SYS_close, -1) : 0;
}

static void has_a_failure(void *unused)
{
    (void)unused;
    char expected[64];
    int count = 0;
    EXPECT(es_in_all_threads(fails_in_the_second, &count) == ES_EOS && errno == EBADF);
    snprintf(expected, sizeof expected, "in 1 of %d threads", count);
    EXPECT(count > 2 && strstr(es_last_detail(), expected));
}

TEST(test_a_failure_in_one_thread_is_reported)
{
    play_apart(NULL, has_a_failure);
}

static bool is_refused(es_err error, const char *words)
{
    int count = 0;
    const es_err result = es_in_all_threads(count_calls, &count);
    if (result == error && count == 0 && strstr(es_last_detail(), words))
        return true;
    fprintf(stderr, "%s after %d calls: %s\n", es_err_name(result), count, es_last_detail());
    return false;
}

/* The system call also blocks the signals of glibc. */
static void *deaf_main(void *unused)
{
    char byte;
    uint64_t all = UINT64_MAX, before;
    syscall(SYS_rt_sigprocmask, SIG_SETMASK, &all, &before, sizeof all);
    reader.tid = gettid();
    reader.result = read(reader.pipe[0], &byte, 1);
    syscall(SYS_rt_sigprocmask, SIG_SETMASK, &before, NULL, sizeof all);
    return unused;
}

static void has_a_deaf_thread(void *unused)
{
    (void)unused;
    char words[32];
    pthread_t thread;
    EXPECT(pipe(reader.pipe) == 0 && pthread_create(&thread, NULL, deaf_main, NULL) == 0);
    while (!reader.tid)
        es_sleep(1);
    snprintf(words, sizeof words, "thread %d takes", (int)reader.tid);
    EXPECT(is_refused(ES_ETIMEOUT, words));
    EXPECT(write(reader.pipe[1], "x", 1) == 1 && pthread_join(thread, NULL) == 0);
    EXPECT(es_in_all_threads(forbid_new_rights, NULL) == ES_OK);
}

TEST(test_it_changes_nothing_if_a_thread_takes_no_signal)
{
    play_apart(NULL, has_a_deaf_thread);
}

static void has_no_signals(void *unused)
{
    (void)unused;
    EXPECT(es_in_all_threads(refuse_call, (void *)SYS_rt_tgsigqueueinfo) == ES_OK);
    EXPECT(is_refused(ES_ELIMIT, "rt_tgsigqueueinfo"));
}

TEST(test_it_changes_nothing_if_a_filter_refuses_its_signal)
{
    play_apart(NULL, has_no_signals);
}

static void has_no_proc(void *unused)
{
    (void)unused;
    EXPECT(is_refused(ES_ENOTFOUND, "mount /proc"));
}

TEST(test_it_changes_nothing_without_proc)
{
    play_apart(hide_proc, has_no_proc);
}

/* ---------------------------------------------------------------- threads that differ */

static struct {
    int (*change)(void *argument);
    const char *kind; /* as the log names it */
    es_pid reader;
} mistake;

static es_err log_to_reader(const es_log_event *event, void *unused)
{
    (void)unused;
    if (strstr(event->message, mistake.kind) && strstr(event->message, "es_in_all_threads()"))
        es_send(mistake.reader, logged);
    return ES_OK;
}

static void changes_one_thread(void *unused)
{
    (void)unused;
    mistake.reader = es_self();
    EXPECT(es_log_remove_handler("default") == ES_OK);
    EXPECT(es_log_add_handler("test", ES_LOG_ERROR, log_to_reader, NULL) == ES_OK);
    EXPECT(mistake.change((void *)SYS_umask) == 0);
    bool is_logged = false;
    /* The node checks only after it has run. */
    for (int waited_ms = 0; !is_logged && waited_ms < STORY_PATIENCE_MS; waited_ms += 100)
        es_receive {
            es_case(logged)
                is_logged = true;
            es_after(100) {
            }
        }
    EXPECT(is_logged);
}

static bool may_get_new_rights(void)
{
    return prctl(PR_GET_NO_NEW_PRIVS, 0, 0, 0, 0) == 0;
}

TEST(test_no_new_privs_in_one_thread_is_logged)
{
    mistake.change = forbid_new_rights;
    mistake.kind = "no_new_privs";
    play_apart(may_get_new_rights, changes_one_thread);
}

TEST(test_a_filter_in_one_thread_is_logged)
{
    mistake.change = refuse_call;
    mistake.kind = "seccomp";
    play_apart(shows_filters, changes_one_thread);
}

TEST(test_capabilities_in_one_thread_are_logged)
{
    mistake.change = drop_capabilities;
    mistake.kind = "capabilities";
    play_apart(get_capabilities, changes_one_thread);
}
