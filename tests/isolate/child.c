/* child.c - proves what a child in an OS process of its own can do, how its end is reported, and that it
 * cannot change the node. */
#include <engset.h>
#include <engset/cluster.h>
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include "as_written.h"
#include "mapper_port.h"
#include "quiet.h"
#include "story.h"
#include "os_process.h"
#include "procfs.h"

ES_ATOMS(quit, find, keep, exit_status, sigkill, sigxcpu, casts_, harm, files, possible, allocate, compute,
         whoami, value, ask, store, segv, leave, get_killed, scribble, tell, hello, told, spawned, monitor,
         watched, intrude, print_, guess, nofile);

enum { HEARTBEAT_MS = 1000, MEMORY_BYTES = 256 << 20 };

/* The shadow memory of a sanitizer is larger than any limit. */
#define HAS_MEMORY_LIMIT (!ESI_ASAN && !ESI_TSAN)

static int of_the_program = 1; /* main() sets it to 2 */

/* ---- the child, and a server of the node ---- */

static void tells(es_term to)
{
    es_send(to, spawned);
}

static es_answer try_to_harm(es_term top);
static es_answer intrude_upon_runtime(void);
static void print_and_leave(void);
static es_answer try_to_harm(es_term top), send_to_guessed(es_term from, uint64_t id, uint64_t pid);
static int64_t files_of_others(void), what_is_possible(void), times_in_memory(const char *masked);
static void worker_terminate(int *self, es_term reason);

static UNCHECKED void crash(void)
{
    *(volatile int *)8 = 1;
}

static es_pid asker;

static es_answer worker_cast(int *self, es_term message)
{
    (void)self;
    es_send(asker, message);
    return es_noreply();
}

static es_answer worker_call(int *self, es_term request, es_from from)
{
    es_bin text;
    es_pid pid;
    int64_t answer = 0;
    (void)self;
    if (es_is(request, whoami))
        return es_reply(es_self());
    if (es_is(request, value))
        return es_reply(of_the_program);
    if (es_is(request, ask)) {
        es_ask(store, value, STORY_PATIENCE_MS, &answer);
        return es_reply(answer);
    }
    es_ref alias;
    if (es_match(request, ES_TUPLE(tell, &alias))) {
        es_send(alias, ES_TUPLE(hello, es_self()));
        return es_reply(es_am_ok);
    }
    if (es_match(request, ES_TUPLE(tell, &pid))) {
        es_send(pid, ES_TUPLE(hello, es_self()));
        es_spawn(tells, pid);
        return es_reply(getpid());
    }
    if (es_match(request, ES_TUPLE(monitor, &pid))) {
        es_ref ref = es_monitor(pid);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, es_am_process, pid, es_am_noproc))
                return es_reply(watched);
    }
    if (es_is(request, intrude))
        return intrude_upon_runtime();
    if (es_is(request, print_))
        print_and_leave();
    uint64_t id, owner;
    if (es_match(request, ES_TUPLE(guess, &id, &owner)))
        return send_to_guessed(from, id, owner);
    if (es_match(request, ES_TUPLE(harm, &pid)))
        return try_to_harm(es_lend(pid));
    if (es_match(request, ES_TUPLE(find, &text)))
        return es_reply(times_in_memory((const char *)text.data));
    if (es_match(request, ES_TUPLE(keep, &asker)))
        return es_reply(es_am_ok);
    if (es_is(request, files))
        return es_reply(files_of_others() + 100 * (getenv("NOTIFY_SOCKET") != NULL));
    if (es_is(request, possible))
        return es_reply(what_is_possible());
    if (es_is(request, allocate))
        return es_reply(malloc(2 * (size_t)MEMORY_BYTES) != NULL);
    if (es_is(request, nofile))
        return es_reply((int64_t)sysconf(_SC_OPEN_MAX));
    for (volatile int i = 0; es_is(request, compute);)
        i = i + 1;
    if (es_is(request, quit))
        return es_stop(told);
    if (es_is(request, segv))
        crash();
    if (es_is(request, leave))
        _exit(3);
    if (es_is(request, get_killed))
        raise(SIGKILL);
    return es_unknown(request);
}
static es_answer worker_init(int *self, es_term args)
{
    (void)self;
    (void)args;
    es_trap_exit(true);
    return es_ok();
}
ES_SERVER(worker, int, .init = worker_init, .call = worker_call, .cast = worker_cast,
          .terminate = worker_terminate);

static es_answer store_call(int *casts, es_term request, es_from from)
{
    (void)from;
    return es_is(request, value)    ? es_reply(of_the_program)
           : es_is(request, casts_) ? es_reply(*casts)
           : es_is(request, whoami) ? es_reply(es_self())
                                    : es_unknown(request);
}

static es_answer store_cast(int *casts, es_term reason)
{
    *casts += es_is(reason, es_am_shutdown);
    return es_noreply();
}
ES_SERVER(store_server, int, .call = store_call, .cast = store_cast);

/* A program may have such names of its own: the macros take none that they did not take at the first
 * release. */
static int64_t worker_begins(void)
{
    return 1;
}

static int64_t worker_closes(void)
{
    return 2;
}

ES_SUPERVISOR(root, .intensity = 100,
              ES_CHILDREN({.id = "store", ES_START(store_server, .name = "store")},
                          {.id = "worker", ES_START(worker, .name = "worker"), .isolated = true}));

static es_atom worker_name(void)
{
    es_atom name = {0};
    EXPECT(es_atom_make("worker", 6, &name) == ES_OK);
    return name;
}

/* Waits until the supervisor has started the child again, and returns its pid. */
static es_pid other_than(es_pid before)
{
    es_pid now;
    while (es_pid_is_none(now = es_whereis(worker_name())) || es_pid_equal(now, before))
        es_sleep(1);
    return now;
}

REAL_STORY(an_isolated_child_is_a_child_as_any_other, 1, "")
{
    int64_t number = 0;
    es_pid self, pid, other;
    es_start_link(&root, es_nil());
    pid = es_whereis(worker_name());
    es_ask(pid, whoami, STORY_PATIENCE_MS, &self);
    EXPECT(es_pid_equal(pid, self));
    es_ask(pid, value, STORY_PATIENCE_MS, &number);
    EXPECT(number == worker_closes() - worker_begins()); /* main() did not run */
    es_ask(pid, ask, STORY_PATIENCE_MS, &number);
    EXPECT(number == 2); /* the answer is the node's */
    es_ask(pid, ES_TUPLE(tell, es_self()), STORY_PATIENCE_MS, &number);
    EXPECT(number != getpid());
    es_receive
        es_case(ES_TUPLE(hello, &other))
            EXPECT(es_pid_equal(other, pid));
    es_receive
        es_case(spawned) {
        }
}

SIMULATED_STORY(an_isolated_child_of_a_simulated_node_runs_there, "")
{
    int64_t number = 0;
    es_start_link(&root, es_nil());
    es_ask(worker_name(), value, STORY_PATIENCE_MS, &number);
    EXPECT(number == 2);
}

/* ---- how it ends ---- */

REAL_STORY(the_end_of_an_isolated_child_is_told_with_its_reason, 1, "CRH-13")
{
    const struct {
        es_atom how;
        es_literal reason;
    } ends[] = {{quit, ES_T(told)},
                {quit, ES_T(told)},
                {quit, ES_T(told)},
                {segv, ES_TUPLE(es_am_signal, es_am_sigsegv, ES_ANY)},
                {leave, ES_TUPLE(exit_status, 3)},
                {get_killed, ES_TUPLE(es_am_signal, sigkill)}};
    es_pid pid = ES_NO_PID;
    be_quiet();
    es_start_link(&root, es_nil());
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        es_term why = es_none(), reason;
        pid = other_than(pid);
        es_ref ref = es_monitor(pid);
        EXPECT(es_try_call(pid, ends[i].how, STORY_PATIENCE_MS, &why) == ES_ECLOSED);
        EXPECT(es_match(why, ends[i].reason));
        es_drop(why);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, ref, es_am_process, pid, &reason))
                EXPECT(es_match(reason, ends[i].reason));
    }
    other_than(pid); /* it is started again by the usual rules */
}

/* ---- it is stopped as others are ---- */

/* {stop, Sup, Id}: the supervisor ends the child, whose terminate asks a server of the node. */
static void worker_terminate(int *self, es_term reason)
{
    (void)self;
    es_cast(store, reason);
}

REAL_STORY(an_isolated_child_ends_in_order, 1, "")
{
    int64_t casts = 0;
    es_term reason;
    es_pid top = es_start_link(&root, es_nil()), pid = es_whereis(worker_name());
    es_ref ref = es_monitor(pid);
    EXPECT(es_terminate_child(top, worker_name()) == ES_OK);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, ref, es_am_process, pid, &reason))
            EXPECT(es_is(reason, es_am_shutdown));
    es_ask(store, casts_, STORY_PATIENCE_MS, &casts);
    EXPECT(casts == 1);
    EXPECT(es_restart_child(top, worker_name()) == ES_OK);
    es_ask(worker_name(), value, STORY_PATIENCE_MS, &casts);
}

ES_SUPERVISOR(beating, .intensity = 100,
              ES_CHILDREN({.id = "worker",
                           ES_START(worker, .name = "worker"),
                           .isolated = true,
                           .heartbeat_ms = HEARTBEAT_MS}));

/* A child whose answers do not come is killed at the second heartbeat. So is one that waits that long for a
 * core: one of three children must live. */
REAL_STORY(an_isolated_child_answers_heartbeats, 1, "")
{
    es_pid pid = ES_NO_PID;
    bool has_lived = false;
    es_start_link(&beating, es_nil());
    for (int i = 0; i < 3 && !has_lived; i++) {
        pid = other_than(pid);
        es_sleep(5 * HEARTBEAT_MS / 2);
        has_lived = es_pid_equal(es_whereis(worker_name()), pid);
    }
    EXPECT(has_lived);
}

/* ---- what it cannot do ---- */

static es_answer try_to_harm(es_term top)
{
    es_term answer = es_none();
    if (es_try_call(top, es_am_which_children, 200, &answer) != ES_ETIMEOUT)
        return es_reply(1);
    es_send(store, ES_TUPLE(es_am_EXIT, es_self(), es_am_shutdown));
    es_send(store, ES_TUPLE(es_am_system, ES_TUPLE(es_self(), store), es_am_terminate));
    es_pid server;
    es_ask(store, whoami, STORY_PATIENCE_MS, &server);
    es_send_exit(server, es_am_kill);
    es_link(server);
    es_receive {
        es_case(ES_TUPLE(es_am_EXIT, server, ES_ANY))
            return es_reply(0);
        es_after(STORY_PATIENCE_MS)
            return es_reply(2);
    }
    return es_reply(3);
}

REAL_STORY(an_isolated_child_cannot_end_processes_of_the_node, 1, "")
{
    int64_t result = 0, number;
    be_quiet();
    es_pid top = es_start_link(&root, es_nil()), server = es_whereis(store);
    es_ask(worker_name(), ES_TUPLE(harm, top), STORY_PATIENCE_MS, &result);
    EXPECT(result == 0);
    es_ask(store, value, STORY_PATIENCE_MS, &number);
    EXPECT(es_pid_equal(es_whereis(store), server));
}

/* ---- the processes of the runtime ---- */

static const char *const runtime_names[] = {"net_kernel", "global_registrar", "engset_release", "any_name"};
enum { RUNTIME_NAMES = sizeof runtime_names / sizeof runtime_names[0] };

static es_answer intrude_upon_runtime(void)
{
    for (int i = 0; i < RUNTIME_NAMES; i++) {
        es_atom name = {0};
        if (es_atom_make(runtime_names[i], strlen(runtime_names[i]), &name) == ES_OK)
            es_send(name, intrude);
    }
    return es_reply(told);
}

/* Stands for a process of the runtime: it has the mark (tests/story/marked.c has the real ones). Tells
 * which message it has got first. */
static void passes_on(es_term to)
{
    es_pid pid;
    es_term first;
    es_get_pid(to, &pid);
    es_receive
        es_case(&first)
            es_send(pid, first);
}

#define WITH_MARK(argument) ((esi_argument){2 | ESI_KIND_MARKED, (argument).word})

REAL_STORY(an_isolated_child_does_not_reach_processes_of_the_runtime, 1, "")
{
    es_pid pids[RUNTIME_NAMES];
    es_start_link(&root, es_nil());
    for (int i = 0; i < RUNTIME_NAMES; i++)
        pids[i] = ESI_SPAWN_AS(WITH_MARK, ES_WITH(.name = runtime_names[i]), passes_on, es_self());
    es_ask(worker_name(), intrude, STORY_PATIENCE_MS,
           told); /* the answer comes after what the child has sent before */
    for (int i = 0; i < RUNTIME_NAMES; i++) {
        es_send(pids[i], hello);
        EXPECT(got(ES_T(hello)));
    }
}

/* ---- what it prints ---- */

/* Prints more than the node reads at once. */
static void print_and_leave(void)
{
    for (int i = 0; i < 30; i++)
        printf("%2000d\n", i);
    puts("the last line of the child");
    fflush(stdout);
    _exit(0);
}

static _Atomic(bool) is_line_logged;

static void look_for_line(int level, const char *line, size_t length)
{
    (void)level;
    if (memmem(line, length, "the last line of the child", 26))
        is_line_logged = true;
}

REAL_STORY(what_an_isolated_child_prints_last_is_in_the_log, 1, "")
{
    es_term why = es_none();
    be_quiet();
    esi_log_set_sink(look_for_line);
    es_start_link(&root, es_nil());
    EXPECT(es_try_call(worker_name(), print_, STORY_PATIENCE_MS, &why) == ES_ECLOSED);
    es_drop(why);
    for (int i = 0; i < STORY_PATIENCE_MS && !is_line_logged; i++)
        es_sleep(1);
    EXPECT(is_line_logged);
    be_quiet();
}

/* ---- a child that does not want to run ---- */

static es_answer shy_init(int *self, es_term args)
{
    (void)self;
    (void)args;
    return es_ignore();
}
ES_SERVER(shy, int, .init = shy_init);
ES_SUPERVISOR(of_shy, ES_CHILDREN({.id = "worker", ES_START(shy, .name = "worker"), .isolated = true}));

REAL_STORY(an_isolated_child_may_decide_not_to_run, 1, "")
{
    EXPECT(!es_pid_is_none(es_start_link(&of_shy, es_nil())));
    EXPECT(es_pid_is_none(es_whereis(worker_name())));
}

/* ---- the descriptors of the node ---- */

/* The reference of a call that the child got, with the numbers of another one. */
static es_answer send_to_guessed(es_term from, uint64_t id, uint64_t pid)
{
    es_ref ref = {0};
    if (!es_match(from, ES_TUPLE(ES_ANY, ES_CONS(es_am_alias, &ref))))
        return es_reply(1);
    ref.id = id;
    ref.pid = pid;
    es_send(ref, guess);
    return es_reply(0);
}

/* Otherwise it could answer calls in the place of their servers. */
REAL_STORY(an_isolated_child_cannot_use_a_reference_that_it_did_not_get, 1, "")
{
    int64_t result = -1;
    be_quiet();
    es_start_link(&root, es_nil());
    es_ref given = es_alias(ES_ALIAS_EXPLICIT_UNALIAS), secret = es_alias(ES_ALIAS_EXPLICIT_UNALIAS);
    es_ask(worker_name(), ES_TUPLE(guess, secret.id, secret.pid), STORY_PATIENCE_MS, &result);
    EXPECT(result == 0);
    es_ask(worker_name(), ES_TUPLE(tell, given), STORY_PATIENCE_MS, es_am_ok);
    es_receive {
        es_case(guess)
            fail_msg("the child has guessed a reference");
        es_case(ES_TUPLE(hello, ES_ANY)) {
        }
    }
}

/* Its descriptors: /dev/null, its output, the connection, and what its own node opens. */
static int64_t files_of_others(void)
{
    int64_t count = 0;
    for (int fd = 0; fd < 1000; fd++) {
        char path[64], target[256] = "";
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
        if (readlink(path, target, sizeof target - 1) > 0 && strstr(target, "/engset-secret"))
            count++;
    }
    return count;
}

REAL_STORY(an_isolated_child_has_nothing_that_is_for_the_node, 1, "")
{
    int64_t count = -1;
    int file = open("/tmp/engset-secret", O_RDWR | O_CREAT, 0600); /* without O_CLOEXEC */
    EXPECT(files_of_others() == 1);
    setenv("NOTIFY_SOCKET", "/tmp/engset-secret", 1);
    es_start_link(&root, es_nil());
    es_ask(worker_name(), files, STORY_PATIENCE_MS, &count);
    EXPECT(count == 0);
    unsetenv("NOTIFY_SOCKET");
    close(file);
    unlink("/tmp/engset-secret");
}

REAL_STORY(an_isolated_child_does_not_raise_its_limit_of_descriptors, 1, "")
{
    struct rlimit before;
    int64_t limit = 0;
    EXPECT(getrlimit(RLIMIT_NOFILE, &before) == 0);
    EXPECT(setrlimit(RLIMIT_NOFILE, &(struct rlimit){200, before.rlim_max}) == 0);
    es_start_link(&root, es_nil());
    es_ask(worker_name(), nofile, STORY_PATIENCE_MS, &limit);
    EXPECT(setrlimit(RLIMIT_NOFILE, &before) == 0);
    EXPECT(limit == 200);
}

/* ---- a node of a cluster ---- */

enum { COOKIE_BYTES = 32, MASK = 0x55, REGION_MAX = 64 << 20 };

static bool has_cookie(const char *at, const char *masked)
{
    for (int i = 0; i < COOKIE_BYTES; i++)
        if ((at[i] ^ MASK) != masked[i])
            return false;
    return true;
}

/* Searches the memory of this OS process for a text. The text is not sent as it is, or it would be found. */
static int64_t times_in_memory(const char *masked)
{
    int64_t count = 0;
    FILE *maps = procfs_open(0, "maps");
    for (struct procfs_mapping m; procfs_next_mapping(maps, &m);) {
        if (!m.is_writable || m.to - m.from > REGION_MAX)
            continue;
        char *copy = malloc(m.to - m.from);
        int memory = open("/proc/self/mem", O_RDONLY | O_CLOEXEC);
        ssize_t size = pread(memory, copy, m.to - m.from, (off_t)m.from);
        for (ssize_t i = 0; i + COOKIE_BYTES <= size; i++)
            count += has_cookie(copy + i, masked);
        close(memory);
        free(copy);
    }
    return count;
}

REAL_STORY(an_isolated_child_of_a_cluster_node_has_no_cookie, 1, "")
{
    char cookie[COOKIE_BYTES + 1], masked[COOKIE_BYTES];
    int64_t count = -1;
    es_pid self;
    for (int i = 0; i < COOKIE_BYTES; i++)
        cookie[i] = (char)('a' + es_random() % 26);
    cookie[COOKIE_BYTES] = 0;
    for (int i = 0; i < COOKIE_BYTES; i++)
        masked[i] = (char)(cookie[i] ^ MASK);
    es_start_link(&root, es_nil());
    es_pid pid = es_whereis(worker_name());
    es_ask(pid, ES_TUPLE(keep, es_self()), STORY_PATIENCE_MS, es_am_ok);
    EXPECT(es_node_join("isolating@127.0.0.1", &(es_join_options){.cookie = cookie}) == ES_OK);
    EXPECT(times_in_memory(masked) > 0);
    es_ask(pid, ES_TUPLE(find, es_bytes(masked, COOKIE_BYTES)), STORY_PATIENCE_MS, &count);
    EXPECT(count == 0);
    /* Pids stay those that both sides know. */
    es_ask(pid, whoami, STORY_PATIENCE_MS, &self);
    EXPECT(es_pid_equal(pid, self));
    es_cast(pid, told);
    es_receive
        es_case(told) {
        }
    EXPECT(es_node_leave(STORY_PATIENCE_MS) == ES_OK);
    es_ask(pid, value, STORY_PATIENCE_MS, &count);
}

/* ---- limits ---- */

/* Counts the system calls that the kernel would carry out, or refuse for their arguments alone: none is
 * right. */
static int64_t calls_that_pass(void)
{
    static const int calls[] = {SYS_execve,     SYS_ptrace,          SYS_process_vm_readv,
                                SYS_pidfd_open, SYS_pidfd_getfd,     SYS_pidfd_send_signal,
                                SYS_tkill,      SYS_rt_sigqueueinfo, SYS_connect,
                                SYS_bind,       SYS_listen,          SYS_accept4,
                                SYS_setns,      SYS_unshare};
    int64_t count = 0;
    for (size_t i = 0; i < sizeof calls / sizeof calls[0]; i++)
        count += syscall(calls[i], -1L, -1L, -1L, -1L, -1L, -1L) != -1 || errno != EPERM;
    return count;
}

static int64_t what_is_possible(void)
{
    int fd = open("/tmp/engset-written", O_WRONLY | O_CREAT, 0600), tcp = socket(AF_INET, SOCK_STREAM, 0);
    pid_t copy = fork();
    if (copy == 0)
        _exit(0);
    unlink("/tmp/engset-written");
    return (fd >= 0) + 2 * (tcp >= 0) + 4 * (copy > 0) + 8 * (kill(getppid(), 0) == 0) +
           16 * (open("/tmp", O_RDONLY) >= 0) + 32 * calls_that_pass();
}

ES_SUPERVISOR(limited, .intensity = 100,
              ES_CHILDREN({.id = "worker",
                           ES_START(worker, .name = "worker"),
                           .isolated = true,
                           .isolation = {.memory_bytes = HAS_MEMORY_LIMIT ? MEMORY_BYTES : 0,
                                         .cpu_s = 1,
                                         .confined = true}}));

REAL_STORY(an_isolated_child_has_limits, 1, "CRH-13")
{
    int64_t result = -1;
    es_term why = es_none();
    be_quiet();
    setenv("ES_SCHEDULERS", "64",
           1); /* as on a large machine: the stacks of so many threads exceed the limit */
    const bool is_started = !es_pid_is_none(es_start_link(&limited, es_nil()));
    unsetenv("ES_SCHEDULERS");
    if (!is_started) {
        print_message("not tried: %s\n", es_last_detail()); /* an old kernel */
        return;
    }
    es_pid pid = es_whereis(worker_name());
    es_ask(pid, possible, STORY_PATIENCE_MS, &result);
    EXPECT(result == 0);
    es_ask(pid, allocate, STORY_PATIENCE_MS, &result);
    EXPECT(result == !HAS_MEMORY_LIMIT);
    EXPECT(es_try_call(pid, compute, 3 * STORY_PATIENCE_MS, &why) == ES_ECLOSED);
    EXPECT(es_match(why, ES_TUPLE(es_am_signal, sigxcpu)));
    es_drop(why);
    other_than(pid);
}

/* ---- the node is killed ---- */

static void tells_and_waits(void *pipe)
{
    int64_t child = 0;
    es_start_link(&root, es_nil());
    es_ask(worker_name(), ES_TUPLE(tell, es_self()), STORY_PATIENCE_MS, &child);
    pid_t number = (pid_t)child;
    EXPECT(write(*(int *)pipe, &number, sizeof number) == sizeof number);
    es_sleep(ES_INFINITY);
}

CASE(isolated_children_end_with_their_node, 1, "CRH-14")
{
    int ends[2];
    pid_t child = 0;
    assert_int_equal(pipe(ends), 0);
    const pid_t program = os_process_fork();
    if (program == 0)
        _exit(es_run(tells_and_waits, &ends[1], NULL));
    assert_int_equal(read(ends[0], &child, sizeof child), sizeof child);
    struct pollfd end = {.fd = (int)syscall(SYS_pidfd_open, child, 0), .events = POLLIN};
    assert_true(end.fd >= 0);
    assert_int_equal(poll(&end, 1, 0), 0); /* it runs */
    assert_int_equal(kill(program, SIGKILL), 0);
    os_process_wait(program);
    assert_int_equal(poll(&end, 1, STORY_PATIENCE_MS), 1);
    close(end.fd);
    close(ends[0]);
    close(ends[1]);
}

int main(void)
{
    choose_mapper_port();
    of_the_program = 2;
    return run_all_tests(NULL, NULL);
}
