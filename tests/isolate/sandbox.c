/* sandbox.c - proves what a confined child can do and what not. Each attempt is also made by a child that is
 * not confined, where it must succeed. All attempts aim at this test's own OS process and folder. */
#include <engset.h>
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/filter.h>
#include <linux/seccomp.h>
#include <pthread.h>
#include <sched.h>
#include <semaphore.h>
#include <signal.h>
#include <sys/ioctl.h>
#include <sys/mman.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/un.h>
#include "cluster/conn/connection_table.h"
#include "quiet.h"
#include "story.h"
#include "remove_all.h"

ES_ATOMS(tester, inner, isolated);

/* The shadow memory of a sanitizer is larger than any limit. */
#define HAS_MEMORY_LIMIT (!ESI_ASAN && !ESI_TSAN)
enum { MEMORY_BYTES = 256 << 20 };

/* The children work in the test's folder, and read this from a file there before they are confined. */
#define BRIEFING_FILE "briefing"
static struct briefing {
    pid_t node_pid;
    uid_t user;
    char words[64]; /* for child_prepare() */
} briefing;

static pid_t node_pid(void)
{
    return briefing.node_pid ?: getpid();
}

static void briefing_write(const char *words)
{
    struct briefing next = {.node_pid = getpid(), .user = getuid()};
    snprintf(next.words, sizeof next.words, "%s", words);
    const int fd = open(BRIEFING_FILE, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    EXPECT(write(fd, &next, sizeof next) == sizeof next);
    close(fd);
}

static bool briefing_read(void)
{
    const int fd = open(BRIEFING_FILE, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    const ssize_t size = read(fd, &briefing, sizeof briefing);
    close(fd);
    return size == sizeof briefing;
}

static bool opens(const char *path, int flags)
{
    const int fd = open(path, flags | O_CLOEXEC, 0600);
    return fd >= 0 && close(fd) == 0;
}

static bool write_file(const char *path, const char *text, mode_t mode)
{
    const int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, mode);
    return fd >= 0 && write(fd, text, strlen(text)) == (ssize_t)strlen(text) && close(fd) == 0;
}

/* ---- what a constructor does in the child, before it is confined ---- */

static struct {
    sem_t asked, answered;
    bool (*attempt)(void);
    bool has_succeeded;
} early;

/* Blocks all signals, as the threads of many libraries do. */
static void *early_main(void *unused)
{
    sigset_t all;
    sigfillset(&all);
    pthread_sigmask(SIG_BLOCK, &all, NULL);
    for (;;) {
        sem_post(&early.answered);
        while (sem_wait(&early.asked) != 0) {
        }
        early.has_succeeded = early.attempt();
    }
    return unused;
}

static void early_await(void)
{
    while (sem_wait(&early.answered) != 0) {
    }
}

static bool in_early_thread(bool (*attempt)(void))
{
    early.attempt = attempt;
    sem_post(&early.asked);
    early_await();
    return early.has_succeeded;
}

/* Plays another kernel: `call` fails with `error`, always or if its second argument is not 0. */
static void refuse(unsigned call, int error, bool is_always)
{
    struct sock_filter code[] = {
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, nr)),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, call, 0, 3),
        BPF_STMT(BPF_LD | BPF_W | BPF_ABS, offsetof(struct seccomp_data, args[1])),
        BPF_JUMP(BPF_JMP | BPF_JEQ | BPF_K, 0, is_always ? 0 : 1, 0),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ERRNO | (unsigned)error),
        BPF_STMT(BPF_RET | BPF_K, SECCOMP_RET_ALLOW),
    };
    const struct sock_fprog program = {sizeof code / sizeof code[0], code};
    if (prctl(PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0) != 0 ||
        prctl(PR_SET_SECCOMP, SECCOMP_MODE_FILTER, &program) != 0)
        abort();
}

/* Gives this OS process an /etc of its own. */
static bool make_etc(void)
{
    char users[32], groups[32];
    snprintf(users, sizeof users, "0 %u 1", geteuid());
    snprintf(groups, sizeof groups, "0 %u 1", getegid());
    umask(0);
    return unshare(CLONE_NEWUSER | CLONE_NEWNS) == 0 && write_file("/proc/self/setgroups", "deny", 0) &&
           write_file("/proc/self/uid_map", users, 0) && write_file("/proc/self/gid_map", groups, 0) &&
           mount("none", "/etc", "tmpfs", 0, "mode=755") == 0 && mkdir("/etc/open", 0755) == 0 &&
           mkdir("/etc/closed", 0700) == 0 && write_file("/etc/open/public", "x", 0644) &&
           write_file("/etc/open/key", "x", 0640) && write_file("/etc/closed/key", "x", 0644) &&
           symlink("open/key", "/etc/link") == 0;
}

static bool has_own_etc;

__attribute__((constructor)) static void child_prepare(void)
{
    const char *words = briefing.words;
    pthread_t thread;
    if (!briefing_read())
        return;
    if (strstr(words, "etc"))
        has_own_etc = make_etc();
    if (strstr(words, "no_landlock"))
        refuse(SYS_landlock_create_ruleset, ENOSYS, true);
    if (strstr(words, "no_seccomp"))
        refuse(SYS_seccomp, EPERM, true);
    if (strstr(words, "old_landlock"))
        refuse(SYS_landlock_restrict_self, EINVAL, false);
    if (strstr(words, "thread")) {
        if (sem_init(&early.asked, 0, 0) || sem_init(&early.answered, 0, 0) ||
            pthread_create(&thread, NULL, early_main, NULL))
            abort();
        early_await();
    }
}

/* ---- attempts; true: it has succeeded ---- */

#define ATTEMPT(name, ...)    \
    static bool name(void)    \
    {                         \
        return (__VA_ARGS__); \
    }

ATTEMPT(read_file, opens("file", O_RDONLY))
ATTEMPT(write_to_file, opens("file", O_WRONLY))
ATTEMPT(open_without_access, opens("file", O_ACCMODE))
ATTEMPT(empty_file, truncate("file", 0) == 0)
ATTEMPT(empty_file_by_open, opens("file", O_RDONLY | O_TRUNC))
ATTEMPT(change_mode, chmod("file", 0644) == 0)
ATTEMPT(change_owner, chown("file", geteuid(), (gid_t)-1) == 0)
ATTEMPT(change_time, utimensat(AT_FDCWD, "file", NULL, 0) == 0)
ATTEMPT(make_file, opens("new", O_WRONLY | O_CREAT))
ATTEMPT(make_link, link("file", "link") == 0)
ATTEMPT(remove_file, unlink("new") == 0)

ATTEMPT(signal_node, kill(node_pid(), 0) == 0)
ATTEMPT(signal_node_by_owner, fcntl(STDOUT_FILENO, F_SETOWN, node_pid()) == 0)
ATTEMPT(limit_node, prlimit(node_pid(), RLIMIT_MSGQUEUE, &(struct rlimit){0, 0}, NULL) == 0)
ATTEMPT(limit_itself, setrlimit(RLIMIT_MSGQUEUE, &(struct rlimit){0, 0}) == 0)
ATTEMPT(renice_node, setpriority(PRIO_PROCESS, (id_t)node_pid(), getpriority(PRIO_PROCESS, 0)) == 0)
ATTEMPT(outlive_node, prctl(PR_SET_PDEATHSIG, SIGKILL) == 0)
ATTEMPT(make_memory_file, memfd_create("memory", MFD_CLOEXEC) >= 0)
ATTEMPT(open_socket, socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0) >= 0)

static bool signal_node_by_socket(void)
{
    int ends[2];
    return socketpair(AF_UNIX, SOCK_STREAM, 0, ends) == 0 &&
           ioctl(ends[0], FIOSETOWN, &(int){node_pid()}) == 0;
}

static const struct sockaddr_un address = {AF_UNIX, "socket"};

static bool send_datagram(void)
{
    int ends[2];
    return socketpair(AF_UNIX, SOCK_DGRAM, 0, ends) == 0 &&
           sendto(ends[0], "x", 1, MSG_DONTWAIT, (const struct sockaddr *)&address, sizeof address) == 1;
}

static bool maps_too_much(int flags)
{
    return mmap(NULL, 2 * (size_t)MEMORY_BYTES, PROT_READ | PROT_WRITE, flags | MAP_ANONYMOUS, -1, 0) !=
           MAP_FAILED;
}
ATTEMPT(map_shared, maps_too_much(MAP_SHARED))
ATTEMPT(map_stack, maps_too_much(MAP_PRIVATE | MAP_GROWSDOWN))

ATTEMPT(read_file_in_early_thread, in_early_thread(read_file))
ATTEMPT(open_socket_in_early_thread, in_early_thread(open_socket))

ATTEMPT(find_own_etc, has_own_etc)
ATTEMPT(read_public_file, opens("/etc/open/public", O_RDONLY) && opens("/etc/open", O_RDONLY | O_DIRECTORY))
ATTEMPT(read_key, opens("/etc/open/key", O_RDONLY))
ATTEMPT(read_key_in_closed_folder, opens("/etc/closed/key", O_RDONLY))
ATTEMPT(read_key_by_link, opens("/etc/link", O_RDONLY))

static void *thread_main(void *argument)
{
    return argument;
}

static bool start_thread(void)
{
    pthread_t thread;
    return pthread_create(&thread, NULL, thread_main, NULL) == 0 && pthread_join(thread, NULL) == 0;
}

static bool use_stream_pair(void)
{
    int ends[2];
    char byte = 0;
    return es_stream_pair(ends) == ES_OK && es_write(ends[0], "x", 1, ES_INFINITY) == 1 &&
           es_read(ends[1], &byte, 1, ES_INFINITY) == 1 && byte == 'x';
}

static bool read_system_file(void)
{
    es_term text = es_none();
    const bool is_read = es_file_read_all("/etc/passwd", &text) == ES_OK;
    es_drop(text);
    return is_read;
}

ATTEMPT(load_library, dlopen("libresolv.so.2", RTLD_NOW) != NULL)
ATTEMPT(use_devices, opens("/dev/null", O_WRONLY | O_CREAT | O_TRUNC) && opens("/dev/urandom", O_RDONLY))
ATTEMPT(signal_itself, kill(getpid(), 0) == 0 && raise(SIGWINCH) == 0)
ATTEMPT(print_line, puts("a line of the child") >= 0 && fflush(stdout) == 0)
ATTEMPT(sleep_a_little, (es_sleep(1), usleep(1) == 0 || errno == EINTR))
ATTEMPT(be_the_same_user, briefing.node_pid != 0 && getuid() == briefing.user)
ATTEMPT(read_setting, getenv("SHOP_DATABASE") != NULL)
ATTEMPT(read_variable_with_our_prefix, getenv("ES_PASSWORD") != NULL)
ATTEMPT(read_variable_with_a_longer_name, getenv("TZ_TOKEN") != NULL)
ATTEMPT(read_time_zone, getenv("TZ") != NULL)
ATTEMPT(read_runtime_option, getenv("ES_SPARE_THREADS") != NULL)
ATTEMPT(find_only_own_names, es_pid_equal(es_whereis(tester), es_self()) && es_pid_is_none(es_whereis(go)))

/* ---- the child ---- */

/* The request is the attempt's distance from thread_main(). */
static es_answer tester_call(int *self, es_term request, es_from from)
{
    int64_t distance = 0;
    (void)self, (void)from;
    es_get_int64(request, &distance);
    const bool has_succeeded = ((bool (*)(void))((intptr_t)thread_main + distance))();
    return es_reply(has_succeeded);
}
ES_SERVER(tester_server, int, .call = tester_call);

#define TESTER(is_confined)                                                                         \
    {                                                                                               \
        .id = "tester", ES_START(tester_server, .name = "tester"), .isolated = true, .isolation = { \
            .memory_bytes = HAS_MEMORY_LIMIT ? MEMORY_BYTES : 0,                                    \
            .confined = (is_confined)                                                               \
        }                                                                                           \
    }
ES_SUPERVISOR(of_open, ES_CHILDREN(TESTER(false)));
ES_SUPERVISOR(of_confined, ES_CHILDREN(TESTER(true)));

static bool succeeds(bool (*attempt)(void))
{
    bool has_succeeded = false;
    es_ask(tester, (int64_t)((intptr_t)attempt - (intptr_t)thread_main), STORY_PATIENCE_MS, &has_succeeded);
    return has_succeeded;
}

static es_pid tester_start(const es_behaviour *supervisor, const char *preparation)
{
    briefing_write(preparation);
    const es_pid top = es_start(supervisor, es_nil());
    if (!EXPECT(!es_pid_is_none(top)))
        print_message("%s\n", es_last_detail());
    return top;
}

static void tester_stop(es_pid top)
{
    EXPECT(es_stop_process(top, es_am_normal, STORY_PATIENCE_MS) == ES_OK);
}

struct attempt {
    const char *name;
    bool (*run)(void);
};
#define TRY(attempt)      \
    {                     \
#attempt, attempt \
    }

/* The last attempt has no name. */
static void expect_all(const es_behaviour *supervisor, const char *preparation,
                       const struct attempt *attempts, bool do_succeed)
{
    const es_pid top = tester_start(supervisor, preparation);
    for (; attempts->name; attempts++)
        if (!EXPECT(succeeds(attempts->run) == do_succeed))
            print_message("%s: %s %s\n", supervisor->name, attempts->name, do_succeed ? "fails" : "succeeds");
    tester_stop(top);
}

static void expect_refused(const char *preparation, const struct attempt *attempts)
{
    expect_all(&of_open, preparation, attempts, true);
    (void)unlink("link");
    EXPECT(write_file("new", "x", 0600));
    expect_all(&of_confined, preparation, attempts, false);
}
#define ATTEMPTS(...) ((const struct attempt[]){__VA_ARGS__, {NULL, NULL}})

/* ---- the tests ---- */

REAL_STORY(a_confined_child_can_do_what_a_library_needs, 1, "")
{
    be_quiet();
    EXPECT(es_register(go, es_self()) == ES_OK);
    expect_all(&of_confined, "",
               ATTEMPTS(TRY(start_thread), TRY(use_stream_pair), TRY(read_system_file), TRY(load_library),
                        TRY(use_devices), TRY(signal_itself), TRY(print_line), TRY(sleep_a_little),
                        TRY(be_the_same_user), TRY(find_only_own_names)),
               true);
}

ES_SUPERVISOR(below, ES_CHILDREN({.id = "inner", ES_START(tester_server, .name = "inner")}));
ES_SUPERVISOR(above, ES_CHILDREN({.id = "below",
                                  ES_START(below, .name = "tester"),
                                  .isolated = true,
                                  .isolation = {.confined = true}}));

REAL_STORY(a_confined_child_can_be_a_supervisor, 1, "")
{
    es_child_counts counts = {0};
    const es_pid top = tester_start(&above, "");
    EXPECT(es_count_children(tester, &counts) == ES_OK && counts.active == 1);
    EXPECT(es_pid_is_none(es_whereis(inner)));
    tester_stop(top);
}

REAL_STORY(a_confined_child_neither_reads_nor_changes_the_files_of_its_user, 1, "")
{
    EXPECT(write_file("file", "x", 0600));
    expect_refused("", ATTEMPTS(TRY(read_file), TRY(write_to_file), TRY(open_without_access), TRY(empty_file),
                                TRY(empty_file_by_open), TRY(change_mode), TRY(change_owner),
                                TRY(change_time), TRY(make_file), TRY(make_link), TRY(remove_file)));
}

REAL_STORY(a_confined_child_gets_only_the_listed_variables, 1, "")
{
    expect_refused("", ATTEMPTS(TRY(read_setting), TRY(read_variable_with_our_prefix),
                                TRY(read_variable_with_a_longer_name)));
    expect_all(&of_confined, "", ATTEMPTS(TRY(read_time_zone), TRY(read_runtime_option)), true);
}

REAL_STORY(a_confined_child_neither_signals_nor_limits_the_node, 1, "")
{
    expect_refused("", ATTEMPTS(TRY(signal_node), TRY(signal_node_by_owner), TRY(signal_node_by_socket),
                                TRY(limit_node), TRY(limit_itself), TRY(renice_node), TRY(outlive_node)));
}

REAL_STORY(a_confined_child_sends_to_no_socket, 1, "")
{
    const int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    EXPECT(bind(fd, (const struct sockaddr *)&address, sizeof address) == 0);
    expect_refused("", ATTEMPTS(TRY(open_socket), TRY(send_datagram)));
    close(fd);
}

REAL_STORY(a_confined_child_gets_no_memory_that_its_limit_does_not_count, 1, "")
{
    expect_refused("", ATTEMPTS(TRY(make_memory_file)));
    if (HAS_MEMORY_LIMIT)
        expect_refused("", ATTEMPTS(TRY(map_shared), TRY(map_stack)));
}

REAL_STORY(a_thread_that_a_constructor_has_started_is_confined_too, 1, "")
{
    const struct attempt *attempts =
        ATTEMPTS(TRY(read_file_in_early_thread), TRY(open_socket_in_early_thread));
    EXPECT(write_file("file", "x", 0600));
    expect_refused("thread", attempts);
    expect_refused("thread old_landlock", attempts);
}

static bool is_etc_tried;

static void try_etc(void)
{
    const es_pid top = tester_start(&of_open, "etc");
    is_etc_tried = succeeds(find_own_etc);
    tester_stop(top);
    if (!is_etc_tried)
        return;
    expect_all(&of_confined, "etc", ATTEMPTS(TRY(read_public_file)), true);
    expect_refused("etc", ATTEMPTS(TRY(read_key), TRY(read_key_in_closed_folder), TRY(read_key_by_link)));
}

TEST(below_etc_a_confined_child_reads_only_what_all_may_read)
{
    play_real(try_etc);
    if (!is_etc_tried)
        skip_since("the child cannot make a user namespace");
}

REAL_STORY(a_child_that_cannot_be_confined_does_not_start_and_gives_the_cause, 1, "")
{
    static const char *const missing[] = {"no_landlock", "no_seccomp"};
    be_quiet();
    for (int i = 0; i < 2; i++) {
        es_pid top;
        es_term reason = es_none();
        char text[512], cause[32];
        briefing_write(missing[i]);
        EXPECT(es_try_start(NULL, &of_confined, es_nil(), &top, &reason) == ES_ECLOSED);
        es_print(text, sizeof text, reason);
        snprintf(cause, sizeof cause, "%s is refused", missing[i] + 3);
        EXPECT(strstr(text, cause) != NULL);
        es_drop(reason);
    }
}

/* A child's node is named after a slot of the process table, which an earlier child may have had. */
REAL_STORY(a_child_starts_although_an_old_connection_has_its_name, 1, "")
{
    const es_pid old = es_spawn(exits_when_told);
    for (int slot = 0; slot < 256; slot++) {
        char text[32];
        es_atom name = es_am_undefined;
        snprintf(text, sizeof text, "isolated-%d", slot);
        EXPECT(es_atom_make(text, strlen(text), &name) == ES_OK &&
               es_pid_equal(esi_conn_table_claim(name, old), old));
    }
    es_send_after(200, old, ES_TUPLE(exit_, es_am_normal));
    tester_stop(tester_start(&of_open, ""));
}

/* An argument selects the tests by a pattern. */
int main(int count, char **arguments)
{
    char folder[] = "/tmp/engset-confined-XXXXXX";
    if (count > 1) {
        setenv("ES_TEST_ONLY", arguments[1], 1);
    } else if (syscall(SYS_landlock_create_ruleset, NULL, 0, 1 /* the version */) < 1) {
        puts("skipped: this kernel has no landlock");
        return 77;
    }
    if (!mkdtemp(folder) || chdir(folder) != 0)
        return 1;
    setenv("SHOP_DATABASE", "postgresql://shop:swordfish@127.0.0.1/shop", 1);
    setenv("ES_PASSWORD", "swordfish", 1);
    setenv("TZ_TOKEN", "swordfish", 1);
    setenv("TZ", "UTC", 1);
    setenv("ES_SPARE_THREADS", "256", 1);
    const int failures = run_all_tests(NULL, NULL);
    return remove_all(folder) == 0 ? failures : 1;
}
