/* terminal.c - proves that a terminal is a stream. */
#include <engset/file.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <pty.h>
#include <stdatomic.h>
#include <sys/wait.h>
#include <unistd.h>
#include "expect.h"
#include "streams.h"

/* The slave is the serial line, and the master its peer. Both block. */
static int master, slave;

/* ---- a shell's terminal ---- */

static void background_read(void)
{
    char byte;
    const bool has_failed = es_read(slave, &byte, 1, soon()) == ES_EOS && *es_errno() == EIO;
    _exit(has_failed ? 0 : 1);
}

/* A driven node, whose thread has the program's signal mask. */
static void job_run(void)
{
    setpgid(0, 0);
    signal(SIGTTIN, SIG_DFL);
    if (es_node_start(&(es_options){.is_driven = true}) != ES_OK)
        _exit(2);
    es_spawn(background_read);
    for (;;) {
        poll(&(struct pollfd){.fd = es_loop_fd(), .events = POLLIN}, 1, -1);
        es_loop_step(1000000);
    }
}

/* Runs the node as a background job. Returns 0 if that job exits with 0. */
static int shell_run(void)
{
    if (setsid() < 0 || ioctl(slave, TIOCSCTTY, 0) != 0)
        return 2;
    const pid_t job = fork();
    if (job == 0)
        job_run();
    int status = -1;
    waitpid(job, &status, WUNTRACED);
    if (WIFSTOPPED(status))
        kill(job, SIGKILL);
    return status == 0 ? 0 : 1;
}

/* It is the first test, because ThreadSanitizer allows no thread after a fork() beside one. */
TEST(a_read_in_a_background_job_does_not_stop_the_node_with_changed_flags)
{
    assert_int_equal(openpty(&master, &slave, NULL, NULL, NULL), 0);
    assert_int_equal(write(master, "ls\n", 3), 3);
    const pid_t shell = fork();
    if (shell == 0)
        _exit(shell_run());
    int status = -1;
    assert_int_equal(waitpid(shell, &status, 0), shell);
    assert_int_equal(fcntl(slave, F_GETFL) & O_NONBLOCK, 0);
    assert_int_equal(status, 0);
    close(master);
    close(slave);
}

/* ---- serial lines ---- */

static void mode_set(tcflag_t local_flags, cc_t minimum)
{
    struct termios mode;
    EXPECT_INT(tcgetattr(slave, &mode), 0);
    cfmakeraw(&mode);
    mode.c_lflag |= local_flags;
    mode.c_cc[VMIN] = minimum;
    EXPECT_INT(tcsetattr(slave, TCSANOW, &mode), 0);
}

static void terminal_open(void)
{
    EXPECT_INT(openpty(&master, &slave, NULL, NULL, NULL), 0);
    EXPECT_INT(es_own_fd(master), ES_OK);
    EXPECT_INT(es_own_fd(slave), ES_OK);
    mode_set(0, 1);
}

/* Returns another descriptor of the slave, which does not block. */
static int line_open(void)
{
    char path[64];
    EXPECT_INT(ttyname_r(slave, path, sizeof path), 0);
    return (int)es_file_open(path, O_RDWR, 0);
}

static void put(int fd, const char *text)
{
    EXPECT_INT(es_write(fd, text, strlen(text), soon()), (int64_t)strlen(text));
}

static void expect_read(int fd, const char *text)
{
    char bytes[32] = "";
    EXPECT_INT(es_read_exactly(fd, bytes, strlen(text), soon()), (int64_t)strlen(text));
    EXPECT_TEXT(bytes, text);
}

static void reads_one(es_term argument)
{
    es_pid parent;
    int fd = -1;
    char byte;
    EXPECT(es_match(argument, ES_TUPLE(&parent, &fd)));
    es_send(parent, ES_TUPLE(received, es_read(fd, &byte, 1, soon())));
}

static void reader_start(int fd)
{
    until_it_waits(es_spawn(reads_one, ES_TUPLE(es_self(), fd)));
}

REAL_STORY(a_line_is_read_and_written_whatever_its_vmin_and_its_flags, 1, "")
{
    terminal_open();
    const int lines[] = {slave, line_open()};
    for (int i = 0; i < 4; i++) {
        char byte;
        const int fd = lines[i % 2];
        const int flags = fcntl(fd, F_GETFL);
        mode_set(0, (cc_t)(i / 2));
        EXPECT_INT(es_read(fd, &byte, 1, in_ms(2)), ES_ETIMEOUT);
        reader_start(fd);
        EXPECT_INT(fcntl(fd, F_GETFL), flags);
        put(master, "abc");
        EXPECT(got(ES_TUPLE(received, 1)));
        expect_read(fd, "bc");
        put(fd, "reply");
        expect_read(master, "reply");
        EXPECT_INT(fcntl(fd, F_GETFL), flags);
    }
}

enum { MUCH_BYTES = 200000 };

static void writes_much(void)
{
    static char much[MUCH_BYTES];
    for (size_t i = 0; i < sizeof much; i++)
        much[i] = byte_at(i);
    EXPECT_INT(es_write(slave, much, sizeof much, soon()), MUCH_BYTES);
}

REAL_STORY(a_write_waits_for_space, 1, "")
{
    static char much[MUCH_BYTES];
    terminal_open();
    const es_pid writer = es_spawn(writes_much);
    until_it_waits(writer);
    EXPECT_INT(es_read_exactly(master, much, sizeof much, soon()), MUCH_BYTES);
    size_t same = 0;
    while (same < sizeof much && much[same] == byte_at(same))
        same++;
    EXPECT_INT((int64_t)same, MUCH_BYTES);
    wait_for_end(writer);
}

static atomic_bool is_watching;

/* Returns `result` if the slave has had O_NONBLOCK, otherwise NULL. */
static void *flags_watch(void *result)
{
    while (is_watching) {
        if (fcntl(slave, F_GETFL) & O_NONBLOCK)
            return result;
        sched_yield();
    }
    return NULL;
}

/* With that flag, a printf() of another thread would fail, even if the terminal has free space. */
REAL_STORY(a_write_to_a_shared_pseudo_terminal_never_changes_its_flags, 1, "")
{
    static char much[MUCH_BYTES];
    terminal_open();
    pthread_t watcher;
    is_watching = true;
    EXPECT_INT(pthread_create(&watcher, NULL, flags_watch, &slave), 0);
    for (int i = 0; i < 50; i++) {
        const es_pid writer = es_spawn(writes_much);
        EXPECT_INT(es_read_exactly(master, much, sizeof much, soon()), MUCH_BYTES);
        wait_for_end(writer);
    }
    is_watching = false;
    void *has_changed;
    EXPECT_INT(pthread_join(watcher, &has_changed), 0);
    EXPECT(!has_changed);
}

REAL_STORY(a_write_keeps_a_record_lock_and_respects_the_access_mode_and_a_revocation, 1, "")
{
    char path[64];
    terminal_open();
    EXPECT_INT(ttyname_r(slave, path, sizeof path), 0);
    const int reader = open(path, O_RDONLY | O_NOCTTY | O_CLOEXEC);
    EXPECT(es_write(reader, "x", 1, soon()) < 0);
    close(reader);

    struct flock lock = {.l_type = F_WRLCK};
    EXPECT_INT(fcntl(slave, F_SETLK, &lock), 0);
    put(slave, "x");
    EXPECT_INT(fcntl(slave, F_OFD_GETLK, &lock), 0);
    EXPECT_INT(lock.l_type, F_WRLCK);
    EXPECT_INT(fcntl(slave, F_SETLK, &(struct flock){.l_type = F_UNLCK}), 0);

    if (ioctl(slave, TIOCVHANGUP) == 0) /* it needs privileges */
        EXPECT_INT(es_write(slave, "x", 1, soon()), ES_ECLOSED);
}

REAL_STORY(lines_arrive_as_packets_and_messages_until_the_hang_up, 1, "")
{
    char line[16];
    terminal_open();
    mode_set(0, 0);
    const int fd = line_open();
    EXPECT_INT(es_packet(fd, ES_PACKET_LINE, sizeof line), ES_OK);
    EXPECT_INT(es_read_packet(fd, line, sizeof line, 0), ES_ETIMEOUT);
    put(master, "one\r\ntw");
    EXPECT_INT(es_read_packet(fd, line, sizeof line, soon()), 5);
    EXPECT_INT(es_active(fd, 5), ES_OK);
    EXPECT(is_quiet());
    put(master, "o\n");
    EXPECT(got(ES_TUPLE(es_am_tcp, fd, "two\n")));
    EXPECT(is_quiet());
    es_close(master);
    EXPECT(got(ES_TUPLE(es_am_tcp_closed, fd)));
    EXPECT(is_quiet());
}

static void expect_hang_up(int fd, int peer)
{
    static char much[MUCH_BYTES];
    reader_start(fd);
    es_close(peer);
    EXPECT(got(ES_TUPLE(received, 0)));
    EXPECT_INT(es_read(fd, much, 1, soon()), 0);
    EXPECT_INT(es_write(fd, much, sizeof much, soon()), ES_ECLOSED);
}

REAL_STORY(a_hang_up_ends_reads_and_writes_at_each_end, 1, "")
{
    terminal_open();
    expect_hang_up(slave, master);
    terminal_open();
    expect_hang_up(master, slave);
}

REAL_STORY(a_terminal_without_an_owner_is_still_a_stream_after_its_hang_up, 1, "")
{
    terminal_open();
    const int fd = dup(slave);
    expect_hang_up(fd, master);
    close(fd);
}

REAL_STORY(the_end_of_file_character_ends_the_input_in_canonical_mode, 1, "")
{
    char byte;
    terminal_open();
    mode_set(ICANON, 1);
    put(master, "a\n\4");
    expect_read(slave, "a\n");
    EXPECT_INT(es_read(slave, &byte, 1, soon()), 0);
}

REAL_STORY(es_file_read_returns_the_bytes_that_it_has_consumed, 1, "")
{
    char bytes[8] = "";
    int ends[2];
    terminal_open();
    EXPECT_INT(es_pipe(ends), ES_OK);
    const int readers[] = {line_open(), ends[0]};
    const int writers[] = {master, ends[1]};
    for (int i = 0; i < 2; i++) {
        put(writers[i], "abc");
        EXPECT_INT(es_wait_fd(readers[i], POLLIN, soon()), POLLIN);
        EXPECT_INT(es_file_read(readers[i], bytes, sizeof bytes), 3);
        EXPECT_TEXT(bytes, "abc");
        EXPECT_INT(es_file_read(readers[i], bytes, sizeof bytes), ES_EOS);
        EXPECT_INT(*es_errno(), EAGAIN);
    }
}
