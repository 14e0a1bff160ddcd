/* tests/surroundings/child.c - what child programs inherit from a node whose rights and limits have
 * changed. */
#include <engset/child.h>
#include <engset/port.h>
#include <engset/rights.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>
#include "apart.h"
#include "platform/sanitize.h"
#include "platform/valgrind.h"
#include "port/child_server.h"
#include "port/child_text.h"
#include "procfs.h"

#define OPTIONS(command, ...)                                                             \
    (&(const es_child_options){.program = "/bin/sh",                                      \
                               .arguments = (const char *const[]){"-c", (command), NULL}, \
                               .output = ES_CHILD_PIPE,                                   \
                               __VA_ARGS__})

/* Does the child write `expected` and end with 0? */
static bool says(const es_child_options *options, const char *expected)
{
    char text[1024] = "";
    es_child child;
    int status = -1;
    if (es_child_start(options, &child) != ES_OK) {
        fprintf(stderr, "%s\n", es_last_detail());
        return false;
    }
    int64_t length = es_read_exactly(child.output, text, sizeof text - 1, ES_INFINITY);
    es_err error = es_child_wait(child, ES_INFINITY, &status);
    es_close(child.output);
    if (error == ES_OK && status == 0 && strcmp(text, expected) == 0)
        return true;
    fprintf(stderr, "status %d, %d bytes: %s\nexpected: %s\n", status, (int)length, text, expected);
    return false;
}

/* ---------------------------------------------------------------- the servers that start children */

/* Counts the OS processes that start this node's children, including zombies. `last` receives the pid of
 * one. */
static int count_servers(pid_t *last)
{
    int count = 0;
    DIR *all = opendir("/proc");
    for (pid_t pid; (pid = procfs_next_id(all));) {
        const struct procfs_stat about = procfs_stat_of(pid);
        if (strcmp(about.name, "engset-children") == 0 && about.parent == getpid()) {
            count++;
            *last = pid;
        }
    }
    return count;
}

/* Waits until the servers have ended and are no zombies. No event tells it. */
static bool servers_end(void)
{
    pid_t server;
    const int64_t deadline_ns = es_deadline_in_ms(STORY_PATIENCE_MS);
    while (count_servers(&server) > 0 && es_now_ns() < deadline_ns)
        es_sleep(10);
    return count_servers(&server) == 0;
}

static void outlives_its_servers(void *unused)
{
    (void)unused;
    pid_t server;
    EXPECT(count_servers(&server) == 0);
    EXPECT(says(OPTIONS("id -u"), "0\n"));
    EXPECT(count_servers(&server) == 1);
    EXPECT(become_nobody());
    EXPECT(servers_end());
    EXPECT(says(OPTIONS("id -u"), "65534\n"));
}

TEST(test_a_server_begins_with_the_first_child_and_ends_when_the_node_gives_up_rights)
{
    play_apart(NULL, outlives_its_servers);
}

static void keeps_an_old_child(void *unused)
{
    (void)unused;
    es_child old;
    int status = -1;
    EXPECT(es_child_start(OPTIONS("cat", .input = ES_CHILD_PIPE), &old) == ES_OK);
    EXPECT(become_nobody());
    EXPECT(es_close(old.input) == ES_OK);
    EXPECT(es_child_wait(old, ES_INFINITY, &status) == ES_OK && status == 0);
    EXPECT(servers_end());
}

TEST(test_a_server_with_old_rights_ends_after_its_last_child)
{
    play_apart(NULL, keeps_an_old_child);
}

static int changes_nothing(void *unused)
{
    (void)unused;
    return 0;
}

/* Landlock is such a change: /proc does not show it. */
static void changes_unseen(void *unused)
{
    (void)unused;
    EXPECT(says(OPTIONS("true"), ""));
    EXPECT(es_in_all_threads(changes_nothing, NULL) == ES_OK);
    EXPECT(servers_end());
}

TEST(test_a_server_ends_after_any_change_in_all_threads)
{
    play_apart(NULL, changes_unseen);
}

/* Each server is a copy of the node as it is then, with its arguments. */
static void reads_its_server(void *unused)
{
    (void)unused;
    EXPECT(says(OPTIONS("cat /proc/$PPID/cmdline /proc/$PPID/environ | tr -d '\\0'"), "engset-children"));
}

TEST(test_a_server_shows_neither_arguments_nor_environment)
{
    play_apart(NULL, reads_its_server);
}

/* ---------------------------------------------------------------- inherited state */

static void gives_up_its_user(void *unused)
{
    (void)unused;
    pid_t server;
    es_child old;
    int status;
    EXPECT(es_child_start(OPTIONS("exec sleep 1000"), &old) == ES_OK);
    EXPECT(become_nobody());
    umask(027);
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){100, 123}) == 0);
    EXPECT(setpriority(PRIO_PROCESS, (id_t)getpid(), 15) == 0);
    EXPECT(says(OPTIONS("id -u; id -G; umask; ulimit -Sn; ulimit -Hn; nice"),
                "65534\n65534 7\n0027\n100\n123\n15\n"));
    EXPECT(count_servers(&server) == 2);
    /* Only its old server may stop the old child. That server ends with the child. */
    EXPECT(es_child_stop(old) == ES_OK);
    EXPECT(es_child_wait(old, ES_INFINITY, &status) == ES_OK && status == ES_CHILD_SIGNALED(SIGTERM));
    do
        EXPECT(says(OPTIONS("echo"), "\n"));
    while (count_servers(&server) > 1);
}

TEST(test_a_child_has_the_user_groups_umask_limits_and_nice_value_that_the_node_has_now)
{
    play_apart(NULL, gives_up_its_user);
}

/* The line of /proc/self/status. */
static const char *bounding_set(void)
{
    static char line[64];
    unsigned long long set = 0;
    for (int i = 0; i < 64; i++)
        set |= (unsigned long long)(prctl(PR_CAPBSET_READ, i) == 1) << i;
    snprintf(line, sizeof line, "CapBnd:\t%016llx\n", set);
    return line;
}

static void gives_up_rights(void *unused)
{
    (void)unused;
    struct sock_filter allow = BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW);
    struct sock_fprog program = {1, &allow};
    EXPECT(says(OPTIONS("true"), ""));
    EXPECT(prctl(PR_CAPBSET_DROP, CAP_SYS_TIME) == 0);
    EXPECT(says(OPTIONS("grep CapBnd: /proc/self/status"), bounding_set()));
    EXPECT(prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) == 0);
    EXPECT(prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) == 0);
    EXPECT(
        says(OPTIONS("grep -E '^(NoNewPrivs|Seccomp):' /proc/self/status"), "NoNewPrivs:\t1\nSeccomp:\t2\n"));
}

TEST(test_a_child_has_the_capabilities_and_filters_that_the_node_has_now)
{
    play_apart(NULL, gives_up_rights);
}

/* Mounts the whole system over this folder, with an additional file. */
static char other_root[] = "/tmp/engset-root-XXXXXX";

static bool make_other_root(void)
{
    char path[64];
    snprintf(path, sizeof path, "%s/tmp", other_root);
    if (unshare(CLONE_NEWNS | CLONE_NEWUTS) != 0 || mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) != 0 ||
        mount("/", other_root, NULL, MS_BIND | MS_REC, NULL) != 0 ||
        mount("none", path, "tmpfs", 0, NULL) != 0)
        return false;
    snprintf(path, sizeof path, "%s/tmp/here", other_root);
    return mknod(path, S_IFREG | 0644, 0) == 0;
}

static void changes_its_root(void *unused)
{
    (void)unused;
    EXPECT(says(OPTIONS("test -e /tmp/here || echo no"), "no\n"));
    EXPECT(chroot(other_root) == 0 && chdir("/") == 0);
    EXPECT(says(OPTIONS("test -e /tmp/here && echo yes"), "yes\n"));
    EXPECT(unshare(CLONE_NEWUTS) == 0 && sethostname("elsewhere", 9) == 0);
    EXPECT(says(OPTIONS("cat /proc/sys/kernel/hostname"), "elsewhere\n"));
}

TEST(test_a_child_has_the_root_and_the_namespaces_that_the_node_has_now)
{
    assert_non_null(mkdtemp(other_root));
    play_apart(make_other_root, changes_its_root);
    rmdir(other_root);
}

static void changes_without_proc(void *unused)
{
    (void)unused;
    umask(027);
    EXPECT(says(OPTIONS("umask"), "0027\n"));
    umask(022);
    EXPECT(become_nobody());
    EXPECT(says(OPTIONS("id -u; umask"), "65534\n0022\n"));
}

TEST(test_a_child_has_what_the_node_has_now_where_there_is_no_proc)
{
    play_apart(hide_proc, changes_without_proc);
}

/* ---------------------------------------------------------------- requested state */

static void asks_for_others(void *unused)
{
    (void)unused;
    pid_t server;
    es_child child;
    umask(077);
    EXPECT(setpriority(PRIO_PROCESS, (id_t)getpid(), 5) == 0);
    const uid_t root = 0, nobody = NOBODY;
    const gid_t groups[] = {NOBODY, 7, 8};
    const mode_t no_umask = 0;
    const int usual = 0;
    const es_child_limit limits[] = {{RLIMIT_NOFILE, 50, 60}, {RLIMIT_CORE, 0, 0}};
    EXPECT(says(OPTIONS("id -u; id -G; umask; nice; ulimit -Sn; ulimit -Hn; ulimit -Hc", .user = &nobody,
                        .groups = groups, .group_count = 3, .umask = &no_umask, .nice = &usual,
                        .limits = limits, .limit_count = 2),
                "65534\n65534 7 8\n0000\n0\n50\n60\n0\n"));
    EXPECT(says(OPTIONS("id -u; umask; nice", .user = &root), "0\n0077\n5\n"));
    /* A child of another user also dies with its server. */
    EXPECT(es_child_start(OPTIONS("exec sleep 1000", .user = &nobody, .groups = groups, .group_count = 1),
                          &child) == ES_OK);
    EXPECT(count_servers(&server) == 1 && kill(server, SIGKILL) == 0);
    char byte;
    EXPECT(es_read(child.output, &byte, 1, ES_INFINITY) <= 0);
}

TEST(test_options_give_a_child_another_user_umask_nice_value_and_limits)
{
    play_apart(NULL, asks_for_others);
}

static bool fails(const es_child_options *options, es_err error, const char *words)
{
    es_child child;
    es_err got = es_child_start(options, &child);
    if (got == error && strstr(es_last_detail(), words))
        return true;
    fprintf(stderr, "%s: %s\n", es_err_name(got), es_last_detail());
    return false;
}

static void asks_for_too_much(void *unused)
{
    (void)unused;
    const uid_t root = 0, none = (uid_t)-1;
    const int fast = -5, faster = -21;
    const mode_t mode = 01000;
    const es_child_limit more = {RLIMIT_NOFILE, 1, RLIM_INFINITY}, crossed = {RLIMIT_NOFILE, 2, 1},
                         unknown = {99, 1, 1};
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){100, 100}) == 0);
    EXPECT(become_nobody());
    EXPECT(
        fails(OPTIONS("true", .user = &root, .groups = &(gid_t){0}, .group_count = 1), ES_EOS, "CAP_SETUID"));
    EXPECT(*es_errno() == EPERM);
    EXPECT(fails(OPTIONS("true", .nice = &fast), ES_EOS, "CAP_SYS_NICE"));
    EXPECT(fails(OPTIONS("true", .limits = &more, .limit_count = 1), ES_EOS, "CAP_SYS_RESOURCE"));
    EXPECT(fails(OPTIONS("true", .user = &none), ES_EINVAL, "no user"));
    EXPECT(fails(OPTIONS("true", .nice = &faster), ES_EINVAL, ".nice -21"));
    EXPECT(fails(OPTIONS("true", .umask = &mode), ES_EINVAL, ".umask 01000"));
    EXPECT(fails(OPTIONS("true", .limits = &crossed, .limit_count = 1), ES_EINVAL, ".limits[0]"));
    EXPECT(fails(OPTIONS("true", .limits = &unknown, .limit_count = 1), ES_EINVAL, ".limits[0]"));
}

TEST(test_what_the_node_may_not_give_is_refused)
{
    play_apart(NULL, asks_for_too_much);
}

/* ---------------------------------------------------------------- a limit of OS processes */

/* A control group that counts the OS processes of this test. */
static char group[64];

/* Version 1 or version 2 of control groups. */
static bool make_group(void)
{
    static const char *const mounts[] = {"/sys/fs/cgroup/pids", "/sys/fs/cgroup"};
    char path[128];
    for (int i = 0; i < 2; i++) {
        snprintf(group, sizeof group, "%s/engset-test-XXXXXX", mounts[i]);
        if (!mkdtemp(group))
            continue;
        snprintf(path, sizeof path, "%s/pids.max", group);
        if (access(path, W_OK) == 0)
            return true;
        rmdir(group);
    }
    return false;
}

static bool write_group(const char *name, long number)
{
    char path[128];
    snprintf(path, sizeof path, "%s/%s", group, name);
    FILE *file = fopen(path, "we");
    bool is_open = file && fprintf(file, "%ld\n", number) > 0;
    return file && fclose(file) == 0 && is_open;
}

static bool enter_group(void)
{
    return write_group("cgroup.procs", getpid());
}

static void has_too_many(void *unused)
{
    (void)unused;
    EXPECT(says(OPTIONS("true"), ""));
    EXPECT(write_group("pids.max", 1));
    EXPECT(fails(OPTIONS("true"), ES_EOS, "pids.max") && *es_errno() == EAGAIN);
    EXPECT(write_group("pids.max", 1000));
    EXPECT(says(OPTIONS("true"), ""));
}

TEST(test_a_full_control_group_is_named)
{
    if (!make_group())
        skip_since("there is no control group for the number of OS processes, or it cannot be changed");
    play_apart(enter_group, has_too_many);
    rmdir(group);
}

/* ---------------------------------------------------------------- the server's socket */

/* The server's answer to a request for /bin/true. */
static struct esi_child_answer ask_for_true(int server)
{
    struct esi_child_answer answer = {.kind = 0};
    struct esi_inherited now;
    int line[2], fds[ESI_CHILD_FDS];
    const es_child_options options = {.program = "true"};
    esi_inherit_now(&now);
    assert_int_equal(socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, line), 0);
    for (int i = 0; i < ESI_CHILD_FDS; i++)
        fds[i] = open("/dev/null", O_RDWR | O_CLOEXEC);
    fds[ESI_CHILD_FD_LINE] = line[1];
    fds[ESI_CHILD_FD_DIRECTORY] = open("/", O_PATH | O_CLOEXEC);
    assert_int_equal(esi_child_write_request(&options, "/bin/true", &now, &fds[ESI_CHILD_FD_TEXT]), ES_OK);
    assert_int_equal(esi_child_server_ask(server, fds), ES_OK);
    assert_int_equal(recv(line[0], &answer, sizeof answer, 0), sizeof answer);
    return answer;
}

TEST(test_a_server_serves_only_its_own_user)
{
    int socket, pid;
    assert_int_equal(esi_child_server_begin(&socket, &pid), ES_OK);
    assert_int_equal(ask_for_true(socket).kind, ESI_CHILD_STARTED);
    const pid_t other = os_process_fork();
    if (other == 0) {
        if (setresuid(NOBODY, NOBODY, NOBODY) != 0)
            _exit(1);
        struct esi_child_answer answer = ask_for_true(socket);
        _exit(answer.kind != ESI_CHILD_FAILED || answer.value != EPERM);
    }
    assert_int_equal(os_process_wait(other), 0);
    close(socket);
    esi_child_server_wait(pid);
}

/* ---------------------------------------------------------------- memory */

enum { MEMORY = 64 << 20, PAGE = 4096 };

static bool use_memory(void)
{
    char *memory = mmap(NULL, MEMORY, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    for (size_t i = 0; i < MEMORY; i += PAGE)
        memory[i] = 1;
    return true;
}

static bool is_server_small(void)
{
    pid_t server = 0;
    EXPECT(count_servers(&server) == 1);
    return procfs_bytes(server, "status", "VmSize:") < MEMORY / 2;
}

static void has_small_servers(void *unused)
{
    (void)unused;
    pid_t server;
    EXPECT(says(OPTIONS("true"), ""));
    EXPECT(is_server_small());
    EXPECT(become_nobody());
    do
        EXPECT(says(OPTIONS("true"), ""));
    while (count_servers(&server) > 1);
    EXPECT(is_server_small());
}

TEST(test_the_server_that_starts_children_does_not_keep_the_nodes_memory)
{
    if (ESI_ASAN || ESI_TSAN || esi_valgrind_is_running())
        skip_since("a checker's memory stays mapped");
    play_apart(use_memory, has_small_servers);
}

int main(void)
{
    if (geteuid() != 0) {
        puts("skipped: only root can give up rights");
        return SKIPPED;
    }
    return run_all_tests(NULL, NULL);
}
