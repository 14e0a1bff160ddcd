/* tests/surroundings/facilities.c - uses each facility of the runtime once, and prints which ones work.
 *
 *   facilities FOLDER
 *
 * system_calls.py runs this program where system calls are refused. It prints a line for each facility,
 * "NAME ok" or "NAME failed", and ends with the number of those that failed. */
#include <engset.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

ES_ATOMS(hello);

static const char *folder;
static char first[100], second[100]; /* files in that folder */

/* A step of a facility. The process ends if the condition is false. */
#define NEEDS(...) ((__VA_ARGS__) ? (void)0 : lacks(__LINE__, #__VA_ARGS__))

static void lacks(int line, const char *what)
{
    fprintf(stderr, "line %d: %s: %s\n", line, what, es_last_detail());
    es_exit(es_am_error);
}

static int64_t in_time(void)
{
    return es_now_ns() + 10 * INT64_C(1000000000);
}

/* ---- processes ---- */

static void says_hello(es_term to)
{
    es_pid pid;
    es_match(to, &pid);
    es_send(pid, hello);
}

static void use_messages(void)
{
    es_spawn(says_hello, ES_T(es_self()));
    es_receive
        es_case(hello) {
        }
    es_sleep(1);
}

static void crashes(void)
{
    *(volatile int *)NULL = 1;
}

static void use_containment(void)
{
    es_ref watch;
    es_spawn_monitor(&watch, crashes);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, ES_ANY)) {
        }
}

static _Atomic(bool) neighbour_has_run;

static void neighbour(void)
{
    neighbour_has_run = true;
}

/* There is one scheduler: the neighbour runs only when another thread takes it over. */
static void use_preemption(void)
{
    es_spawn(neighbour);
    while (!neighbour_has_run)
        continue;
}

static void use_blocking_calls(void)
{
    neighbour_has_run = false;
    es_spawn(neighbour);
    while (!neighbour_has_run)
        usleep(1000);
}

static void computes(void)
{
    for (;;)
        neighbour_has_run = true;
}

/* Only a signal can end a process that does not return to the runtime. */
static void use_kill(void)
{
    es_ref watch;
    neighbour_has_run = false;
    es_pid pid = es_spawn_monitor(&watch, computes);
    while (!neighbour_has_run)
        es_sleep(1);
    es_send_exit(pid, es_am_kill);
    es_receive
        es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, es_am_killed)) {
        }
}

static void nothing(void *block)
{
    (void)block;
}

static void use_worker_threads(void)
{
    char block = 0;
    NEEDS(es_blocking(nothing, &block, 1, in_time()) == ES_OK);
}

/* ---- the outside world ---- */

static void use_files(void)
{
    char bytes[8];
    es_term text, names;
    es_file_info info;
    NEEDS(es_file_write_all(first, es_bytes("hello", 5)) == ES_OK);
    NEEDS(es_file_write_all(first, es_bytes("again", 5)) == ES_OK);
    NEEDS(es_file_read_all(first, &text) == ES_OK);
    int fd = (int)es_file_open(first, O_RDWR, 0);
    NEEDS(fd >= 0 && es_file_read(fd, bytes, sizeof bytes) == 5 && es_file_pread(fd, bytes, 2, 3) == 2);
    NEEDS(es_file_write(fd, "more", 4) == 4 && es_file_pwrite(fd, "A", 1, 0) == 1);
    NEEDS(es_file_sync(fd) == ES_OK && es_close(fd) == ES_OK);
    NEEDS(es_file_stat(first, &info) == ES_OK && es_file_rename(first, second) == ES_OK);
    NEEDS(es_file_list_directory(folder, &names) == ES_OK && es_file_remove(second) == ES_OK);
    NEEDS(es_file_make_directory(first, 0700) == ES_OK && es_file_remove(first) == ES_OK);
}

static void calls_back(es_term to)
{
    es_address at;
    es_bin bytes;
    char answer[8];
    es_match(to, &bytes);
    memcpy(&at, bytes.data, sizeof at);
    int fd = (int)es_connect(&at, in_time());
    NEEDS(fd >= 0 && es_write(fd, "hello", 5, in_time()) == 5);
    NEEDS(es_read(fd, answer, sizeof answer, in_time()) == 5);
}

static void use_stream(const char *address)
{
    char bytes[8];
    es_address at;
    NEEDS(es_address_parse(address, &at) == ES_OK);
    int listener = (int)es_listen(&at, NULL);
    NEEDS(listener >= 0 && es_local_address(listener, &at) == ES_OK);
    es_spawn_link(calls_back, ES_T(es_bytes(&at, sizeof at)));
    int fd = (int)es_accept(listener, NULL, in_time());
    NEEDS(fd >= 0 && es_read_exactly(fd, bytes, 5, in_time()) == 5);
    NEEDS(es_peer_address(fd, &at) == ES_OK && es_write(fd, bytes, 5, in_time()) == 5);
    es_shutdown(fd, SHUT_WR);
    NEEDS(es_read(fd, bytes, sizeof bytes, in_time()) == 0);
    es_close(fd);
    es_close(listener);
}

static void use_sockets(void)
{
    char text[110];
    snprintf(text, sizeof text, "unix:%s", first);
    use_stream("127.0.0.1:0");
    use_stream(text);
}

static void use_datagrams(void)
{
    char bytes[8];
    es_address at, from;
    NEEDS(es_address_parse("127.0.0.1:0", &at) == ES_OK);
    int fd = (int)es_udp_open(&at);
    NEEDS(fd >= 0 && es_local_address(fd, &at) == ES_OK && es_sendto(fd, "hello", 5, &at, in_time()) == 5);
    NEEDS(es_recvfrom(fd, bytes, sizeof bytes, &from, in_time()) == 5);
}

static void use_pipes(void)
{
    char bytes[8];
    int fds[2];
    NEEDS(es_pipe(fds) == ES_OK && es_write(fds[1], "hello", 5, in_time()) == 5);
    NEEDS(es_read(fds[0], bytes, sizeof bytes, in_time()) == 5);
}

static void use_names(void)
{
    es_address at;
    NEEDS(es_resolve("localhost", "80", &at, 1, in_time()) > 0);
}

static void use_children(void)
{
    int status = -1;
    es_child child;
    es_child_options options = {.program = "cat", .input = ES_CHILD_PIPE, .output = ES_CHILD_PIPE};
    char bytes[8];
    NEEDS(es_child_start(&options, &child) == ES_OK);
    NEEDS(es_write(child.input, "hello", 5, in_time()) == 5);
    NEEDS(es_read_exactly(child.output, bytes, 5, in_time()) == 5 && es_child_stop(child) == ES_OK);
    NEEDS(es_child_wait(child, in_time(), &status) == ES_OK && status == ES_CHILD_SIGNALED(SIGTERM));
}

static void use_logs(void)
{
    struct stat status;
    NEEDS(es_log_add_file("file", ES_LOG_NOTICE, ES_LOG_JSON, first) == ES_OK);
    es_log(ES_LOG_NOTICE, "hello");
    NEEDS(es_log_flush(10000) == ES_OK && rename(first, second) == 0 && es_log_reopen("file") == ES_OK);
    es_log(ES_LOG_NOTICE, "hello");
    NEEDS(es_log_flush(10000) == ES_OK && stat(first, &status) == 0 && status.st_size > 0);
    NEEDS(es_log_remove_handler("file") == ES_OK && unlink(first) == 0 && unlink(second) == 0);
}

static const struct {
    const char *name;
    void (*use)(void);
} facilities[] = {
    {"messages", use_messages},
    {"containment", use_containment},
    {"preemption", use_preemption},
    {"blocking-calls", use_blocking_calls},
    {"kill", use_kill},
    {"threads", use_worker_threads},
    {"files", use_files},
    {"sockets", use_sockets},
    {"datagrams", use_datagrams},
    {"pipes", use_pipes},
    {"names", use_names},
    {"children", use_children},
    {"logs", use_logs},
};

static void use_all(void *unused)
{
    int failed = 0;
    (void)unused;
    for (size_t i = 0; i < sizeof facilities / sizeof facilities[0]; i++) {
        es_ref watch;
        es_term reason;
        es_spawn_monitor(&watch, facilities[i].use);
        es_receive
            es_case(ES_TUPLE(es_am_DOWN, watch, ES_ANY, ES_ANY, &reason)) {
                bool is_well = es_is(reason, es_am_normal);
                failed += !is_well;
                printf("%s %s\n", facilities[i].name, is_well ? "ok" : "failed");
                fflush(stdout);
            }
    }
    es_halt(failed);
}

int main(int argc, char **argv)
{
    if (argc != 2)
        return 100;
    folder = argv[1];
    snprintf(first, sizeof first, "%s/first", folder);
    snprintf(second, sizeof second, "%s/second", folder);
    return es_run(use_all, NULL, &(es_options){.schedulers = 1});
}
