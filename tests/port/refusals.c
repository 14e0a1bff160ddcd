/* refusals.c - each error of the system reaches the caller as the headers promise.
 *
 * The library calls the functions of this file in place of the C library's. No name server is asked. */
#include <engset/blocking.h>
#include <engset/child.h>
#include <engset/file.h>
#include <engset/resolve.h>
#include <fcntl.h>
#include <netdb.h>
#include <netinet/in.h>
#include <poll.h>
#include <semaphore.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include "base/log.h"
#include "expect.h"
#include "port/socket.h"
#include "streams.h"

#define COUNT_OF(array) (sizeof(array) / sizeof *(array))

ES_ATOMS(tcp_closed, tcp_error);

enum call { NONE, RECV, SEND, ACCEPT, CONNECT, SOCKET, FSYNC, PREAD, PWRITE };

static _Atomic(int) failing, calls_before, failing_code;

/* The call fails once, after `before` calls that succeed. */
static void fail_once(enum call call, int before, int code)
{
    calls_before = before;
    failing_code = code;
    failing = (int)call;
}

static bool fails_now(enum call call)
{
    if (failing != (int)call || atomic_fetch_sub(&calls_before, 1) > 0)
        return false;
    failing = NONE;
    *es_errno() = failing_code;
    return true;
}

/* The next recv() is preempted after Linux has found the queue empty. It continues when the peer has closed the
 * socket, and then reports the end. */
static _Atomic(bool) misses_last_message;

ssize_t recv(int fd, void *buffer, size_t size, int flags)
{
    if (atomic_exchange(&misses_last_message, false)) {
        while (syscall(SYS_ppoll, &(struct pollfd){.fd = fd, .events = POLLRDHUP}, 1L, NULL, NULL, 0L) != 1) {
        }
        return 0;
    }
    return fails_now(RECV) ? -1 : syscall(SYS_recvfrom, fd, buffer, size, flags, NULL, NULL);
}

/* Sends 3 bytes at most. */
ssize_t send(int fd, const void *data, size_t size, int flags)
{
    return fails_now(SEND) ? -1 : syscall(SYS_sendto, fd, data, size < 3 ? size : 3, flags, NULL, 0);
}

int accept4(int fd, struct sockaddr *address, socklen_t *length, int flags)
{
    return fails_now(ACCEPT) ? -1 : (int)syscall(SYS_accept4, fd, address, length, flags);
}

int connect(int fd, const struct sockaddr *address, socklen_t length)
{
    return fails_now(CONNECT) ? -1 : (int)syscall(SYS_connect, fd, address, length);
}

int socket(int family, int type, int protocol)
{
    return fails_now(SOCKET) ? -1 : (int)syscall(SYS_socket, family, type, protocol);
}

int fsync(int fd)
{
    (void)fd;
    return fails_now(FSYNC) ? -1 : 0;
}

/* ---------------------------------------------------------------- streams */

REAL_STORY(an_error_of_an_active_stream_comes_with_its_name, 1, "")
{
    static const struct {
        int code;
        const char *name;
    } errors[] = {{ECONNRESET, "econnreset"},   {EPIPE, "epipe"},
                  {ETIMEDOUT, "etimedout"},     {EHOSTUNREACH, "ehostunreach"},
                  {ENETUNREACH, "enetunreach"}, {EBADF, "ebadf"},
                  {ENOMEM, "enomem"},           {EPROTO, "eio"}};
    for (size_t i = 0; i < 2 * COUNT_OF(errors); i++) {
        int pair[2];
        es_atom reason = es_am_ok;
        EXPECT(es_stream_pair(pair) == ES_OK &&
               es_packet(pair[0], i % 2 ? ES_PACKET_1 : ES_PACKET_RAW, 0) == ES_OK);
        fail_once(RECV, 0, errors[i / 2].code);
        EXPECT(es_active(pair[0], 1) == ES_OK && got(ES_TUPLE(tcp_error, pair[0], &reason)));
        EXPECT(strcmp(es_atom_text(reason), errors[i / 2].name) == 0 && got(ES_TUPLE(tcp_closed, pair[0])));
    }
}

REAL_STORY(only_a_connection_that_is_gone_is_called_closed, 1, "")
{
    static const int codes[] = {EPIPE, ECONNRESET, EBADF, ENOTCONN, ETIMEDOUT, EIO};
    int pair[2];
    char byte, peer[80];
    es_address at;
    connect_pair(pair);
    EXPECT(es_peer_address(pair[0], &at) == ES_OK && es_packet(pair[0], ES_PACKET_1, 0) == ES_OK);
    es_address_print(&at, peer, sizeof peer);
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        es_err error = i < 4 ? ES_ECLOSED : ES_EOS;
        fail_once(RECV, 0, codes[i]);
        EXPECT(es_read(pair[0], &byte, 1, 0) == error && *es_errno() == codes[i] && detail_says(peer));
        fail_once(RECV, 0, codes[i]);
        EXPECT(es_read_packet(pair[0], &byte, 1, 0) == error && *es_errno() == codes[i]);
        fail_once(SEND, 0, codes[i]);
        EXPECT(es_write(pair[0], "x", 1, 0) == error && *es_errno() == codes[i] && detail_says(peer));
        EXPECT(!strstr(es_last_detail(), "were written"));
    }
}

REAL_STORY(a_write_that_breaks_off_tells_how_much_was_written, 1, "")
{
    int pair[2];
    EXPECT(es_stream_pair(pair) == ES_OK);
    fail_once(SEND, 2, EPIPE);
    EXPECT(es_write(pair[0], "0123456789", 10, soon()) == ES_ECLOSED &&
           detail_says("6 of 10 bytes were written"));
    fail_once(SEND, 1, EAGAIN);
    EXPECT(es_write(pair[0], "0123456789", 10, 0) == ES_ETIMEOUT &&
           detail_says("3 of 10 bytes were written"));
}

REAL_STORY(a_reset_within_what_is_wanted_exactly_tells_how_much_there_was, 1, "")
{
    int pair[2];
    char buffer[8];
    EXPECT(es_stream_pair(pair) == ES_OK && es_write(pair[0], "abc", 3, soon()) == 3);
    fail_once(RECV, 1, ECONNRESET);
    EXPECT(es_read_exactly(pair[1], buffer, 8, soon()) == ES_ECLOSED && *es_errno() == ECONNRESET);
    EXPECT(detail_says("3 of 8 bytes were read") && memcmp(buffer, "abc", 3) == 0);
}

/* ---------------------------------------------------------------- connections */

REAL_STORY(a_connection_that_was_lost_before_it_was_accepted_is_skipped, 1, "")
{
    static const int codes[] = {EINTR,     ECONNABORTED, EPROTO,       EPERM,      ENETDOWN,    ENOPROTOOPT,
                                EHOSTDOWN, ENONET,       EHOSTUNREACH, EOPNOTSUPP, ENETUNREACH, ETIMEDOUT};
    es_address at;
    int listener = listen_any(&at);
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        EXPECT(es_connect(&at, soon()) >= 0);
        fail_once(ACCEPT, 0, codes[i]);
        EXPECT(es_accept(listener, NULL, soon()) >= 0 && failing == NONE);
    }
}

static void drops_line(int level, const char *line, size_t length)
{
    (void)level, (void)line, (void)length;
}

REAL_STORY(a_lack_of_the_system_makes_a_listener_wait_and_another_error_does_not, 1, "")
{
    static const int codes[] = {EMFILE, ENFILE, ENOBUFS, ENOMEM};
    es_address at, peer = {.length = 77};
    int listener = listen_any(&at);
    esi_log_set_sink(drops_line);
    for (size_t i = 0; i < COUNT_OF(codes); i++) {
        fail_once(ACCEPT, 0, codes[i]);
        EXPECT(es_accept(listener, &peer, 0) == ES_ETIMEOUT);
    }
    esi_log_set_sink(NULL);
    fail_once(ACCEPT, 0, EIO);
    EXPECT(es_accept(listener, &peer, soon()) == ES_EOS && *es_errno() == EIO && peer.length == 77);
}

REAL_STORY(a_connect_that_fails_names_a_remedy_and_closes_its_socket, 1, "")
{
    static const struct {
        int code;
        const char *words;
    } errors[] = {{EADDRNOTAVAIL, "ip_local_port_range"},
                  {EMFILE, "ulimit -n"},
                  {ENOENT, "nobody ever listened"},
                  {ENETUNREACH, "127.0.0.1:"}};
    es_address at;
    listen_any(&at);
    int before = descriptors_open();
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        fail_once(CONNECT, 0, errors[i].code);
        EXPECT(es_connect(&at, soon()) == ES_EOS && *es_errno() == errors[i].code);
        EXPECT(detail_says(errors[i].words) && descriptors_open() == before);
    }
}

REAL_STORY(a_connect_to_a_unix_socket_is_tried_again_when_it_was_interrupted, 1, "")
{
    char text[64];
    snprintf(text, sizeof text, "unix:@engset-again-%d-%lld", (int)getpid(), (long long)es_now_ns());
    es_address at = parsed(text), peer;
    int64_t listener = es_listen(&at, NULL);
    fail_once(CONNECT, 0, EINTR);
    EXPECT(es_connect(&at, 0) >= 0 && es_accept((int)listener, &peer, soon()) >= 0);
    EXPECT(es_address_print(&peer, text, sizeof text) == 5 && strcmp(text, "unix:") == 0);
}

REAL_STORY(every_address_keeps_its_port_on_a_machine_without_ipv6, 1, "")
{
    char text[32];
    es_address any = parsed("[::]:5060");
    fail_once(SOCKET, 0, EAFNOSUPPORT);
    EXPECT(close(esi_socket_new(&any, SOCK_STREAM, false)) == 0);
    EXPECT(es_address_print(&any, text, sizeof text) > 0 && strcmp(text, "0.0.0.0:5060") == 0);
}

/* ---------------------------------------------------------------- names */

static _Atomic(int) lookup_error;
static sem_t slow_gate;

static struct sockaddr_in answer_addresses[3];
static struct addrinfo answers[3];

/* Each name has three addresses, with the ports 1 to 3. "slow" waits for the test. */
int getaddrinfo(const char *name, const char *service, const struct addrinfo *hints, struct addrinfo **out)
{
    (void)service;
    if (hints->ai_flags & AI_NUMERICHOST)
        return EAI_NONAME;
    while (strcmp(name, "slow") == 0 && sem_wait(&slow_gate) != 0)
        ;
    *es_errno() = EMFILE;
    if (!lookup_error)
        *out = answers;
    return lookup_error;
}

void freeaddrinfo(struct addrinfo *list)
{
    (void)list;
}

static void make_answers(void)
{
    for (int i = 0; i < 3; i++) {
        answer_addresses[i] =
            (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons((uint16_t)(i + 1))};
        answers[i] = (struct addrinfo){.ai_addr = (struct sockaddr *)&answer_addresses[i],
                                       .ai_addrlen = sizeof *answer_addresses,
                                       .ai_next = i < 2 ? &answers[i + 1] : NULL};
    }
}

REAL_STORY(a_lookup_counts_all_addresses_and_writes_those_that_have_room, 1, "")
{
    es_address found[3] = {[2] = {.length = 77}};
    char text[32];
    make_answers();
    EXPECT(es_resolve("three", NULL, found, 2, soon()) == 3 && found[2].length == 77);
    EXPECT(es_address_print(&found[1], text, sizeof text) > 0 && strcmp(text, "0.0.0.0:2") == 0);
}

REAL_STORY(a_name_and_a_service_may_be_as_long_as_the_system_takes_them, 1, "")
{
    char text[NI_MAXHOST + 1] = "";
    make_answers();
    memset(text, 'x', NI_MAXHOST);
    EXPECT(es_resolve(text, NULL, NULL, 0, soon()) == ES_EINVAL &&
           es_resolve(text + 1, NULL, NULL, 0, soon()) == 3);
    EXPECT(es_resolve("x", text + NI_MAXHOST - 33, NULL, 0, soon()) == ES_EINVAL);
    EXPECT(es_resolve("x", text + NI_MAXHOST - 32, NULL, 0, soon()) == 3);
}

REAL_STORY(each_error_of_a_lookup_has_its_kind, 1, "")
{
    static const struct {
        int of_lookup;
        es_err error;
        int code;
    } errors[] = {{EAI_NONAME, ES_ENOTFOUND, 0},  {EAI_NODATA, ES_ENOTFOUND, 0},
                  {EAI_SERVICE, ES_ENOTFOUND, 0}, {EAI_ADDRFAMILY, ES_ENOTFOUND, 0},
                  {EAI_MEMORY, ES_ENOMEM, 0},     {EAI_AGAIN, ES_EOS, EAGAIN},
                  {EAI_FAIL, ES_EOS, 0},          {EAI_SYSTEM, ES_EOS, EMFILE}};
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        lookup_error = errors[i].of_lookup;
        EXPECT(es_resolve("name", "sip", NULL, 0, soon()) == errors[i].error);
        EXPECT(*es_errno() == errors[i].code && detail_says("name sip: "));
    }
    lookup_error = 0;
}

static void waits_for_the_test(void *unused)
{
    (void)unused;
    while (sem_wait(&slow_gate) != 0)
        ;
}

REAL_STORY(a_lookup_or_a_call_that_takes_too_long_says_so, 1, "")
{
    sem_init(&slow_gate, 0, 0);
    EXPECT(es_resolve("slow", NULL, NULL, 0, 0) == ES_ETIMEOUT);
    EXPECT(es_last_error() == ES_ETIMEOUT && detail_says("resolve: slow"));
    EXPECT(es_blocking(waits_for_the_test, NULL, 0, -5) == ES_ETIMEOUT && detail_says("blocking: "));
    sem_post(&slow_gate);
    sem_post(&slow_gate);
}

/* ---------------------------------------------------------------- files */

static char path[] = "/tmp/engset-refusals-XXXXXX";

/* The disk is always slow, and takes at most this much at a time. */
enum { DISK_BYTES = 700000 };

static ssize_t use_disk(enum call call, int fd, const struct iovec *piece, off_t offset, int flags)
{
    struct iovec part = {piece->iov_base, piece->iov_len < DISK_BYTES ? piece->iov_len : DISK_BYTES};
    if (flags & RWF_NOWAIT) {
        *es_errno() = EAGAIN;
        return -1;
    }
    return fails_now(call)
               ? -1
               : syscall(call == PREAD ? SYS_preadv2 : SYS_pwritev2, fd, &part, 1L, offset, 0L, 0L);
}

ssize_t preadv2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    (void)count;
    return use_disk(PREAD, fd, pieces, offset, flags);
}

ssize_t pwritev2(int fd, const struct iovec *pieces, int count, off_t offset, int flags)
{
    (void)count;
    return use_disk(PWRITE, fd, pieces, offset, flags);
}

REAL_STORY(a_slow_disk_gets_and_gives_all_bytes_at_their_offsets, 1, "")
{
    enum { SIZE = 1200000 };
    static char data[SIZE], back[SIZE + 10];
    for (size_t i = 0; i < SIZE; i++)
        data[i] = byte_at(i);
    int fd = (int)es_file_open(path, O_RDWR | O_TRUNC, 0), before = descriptors_open();
    fail_once(PWRITE, 1, EINTR);
    EXPECT(es_file_pwrite(fd, data, SIZE, 3) == SIZE && es_file_write(fd, "abc", 3) == 3);
    fail_once(PREAD, 1, EINTR);
    EXPECT(es_file_pread(fd, back, sizeof back, 1) == SIZE + 2);
    EXPECT(memcmp(back, "bc", 2) == 0 && memcmp(back + 2, data, SIZE) == 0);
    EXPECT(es_file_read(fd, back, sizeof back) == SIZE && memcmp(back, data, SIZE) == 0);
    EXPECT(descriptors_open() == before);
}

REAL_STORY(each_error_of_the_disk_has_its_kind_and_its_number, 1, "")
{
    static const struct {
        int code;
        es_err error;
    } errors[] = {
        {EIO, ES_EOS}, {ENOSPC, ES_EOS}, {ENOMEM, ES_ENOMEM}, {EINVAL, ES_EINVAL}, {EBADF, ES_ECLOSED}};
    int fd = (int)es_file_open(path, O_RDWR, 0);
    char byte = 0;
    for (size_t i = 0; i < COUNT_OF(errors); i++) {
        fail_once(PREAD, 0, errors[i].code);
        EXPECT(es_file_read(fd, &byte, 1) == errors[i].error && *es_errno() == errors[i].code);
        fail_once(PWRITE, 0, errors[i].code);
        EXPECT(es_file_write(fd, &byte, 1) == errors[i].error && *es_errno() == errors[i].code);
        fail_once(FSYNC, 0, errors[i].code);
        EXPECT(es_file_sync(fd) == errors[i].error && *es_errno() == errors[i].code);
    }
}

static int64_t size_of_file(void)
{
    es_file_info info;
    return es_file_stat(path, &info) == ES_OK ? info.size_bytes : -1;
}

REAL_STORY(a_replacement_whose_sync_fails_is_an_error_before_and_after_the_rename, 1, "")
{
    int before = descriptors_open();
    EXPECT(es_file_write_all(path, es_bytes("1", 1)) == ES_OK);
    fail_once(FSYNC, 0, EIO);
    EXPECT(es_file_write_all(path, es_bytes("22", 2)) == ES_EOS && *es_errno() == EIO && size_of_file() == 1);
    fail_once(FSYNC, 1, EIO);
    EXPECT(es_file_write_all(path, es_bytes("22", 2)) == ES_EOS && *es_errno() == EIO && size_of_file() == 2);
    fail_once(FSYNC, 1, EINVAL); /* some file systems cannot sync a directory */
    EXPECT(es_file_write_all(path, es_bytes("333", 3)) == ES_OK && size_of_file() == 3);
    EXPECT(descriptors_open() == before);
}

/* ---------------------------------------------------------------- threads that are no processes */

TEST(test_a_thread_that_is_no_process_is_refused_by_each_call)
{
    es_address at;
    es_child child = {.os_pid = 0};
    es_term term;
    es_file_info info;
    int fds[2];
    char byte = 0;
    assert_int_equal(es_address_parse("127.0.0.1:0", &at), ES_OK);
    const int64_t results[] = {es_listen(&at, NULL),
                               es_accept(-1, NULL, 0),
                               es_connect(&at, 0),
                               es_read(-1, &byte, 1, 0),
                               es_read_exactly(-1, &byte, 1, 0),
                               es_write(-1, &byte, 1, 0),
                               es_shutdown(-1, SHUT_WR),
                               es_pipe(fds),
                               es_stream_pair(fds),
                               es_packet(-1, ES_PACKET_1, 0),
                               es_read_packet(-1, &byte, 1, 0),
                               es_write_packet(-1, &byte, 1, 0),
                               es_active(-1, 1),
                               es_fd_give(-1, ES_NO_PID),
                               es_wait_fd(-1, POLLIN, 0),
                               es_resolve("name", NULL, NULL, 0, 0),
                               es_blocking(NULL, NULL, 0, 0),
                               es_child_start(&(es_child_options){.program = NULL}, &child),
                               es_child_wait(child, 0, NULL),
                               es_child_kill(child, SIGTERM),
                               es_child_stop(child),
                               es_file_open("", O_RDONLY, 0),
                               es_file_read(-1, &byte, 1),
                               es_file_pread(-1, &byte, 1, 0),
                               es_file_write(-1, &byte, 1),
                               es_file_pwrite(-1, &byte, 1, 0),
                               es_file_sync(-1),
                               es_file_stat("", &info),
                               es_file_rename("", ""),
                               es_file_remove(""),
                               es_file_make_directory("", 0),
                               es_file_list_directory("", &term),
                               es_file_read_all("", &term),
                               es_file_write_all("", es_bytes("", 0))};
    for (size_t i = 0; i < COUNT_OF(results); i++)
        assert_int_equal(results[i], ES_ENOPROC);
}

/* ---------------------------------------------------------------- child programs */

static const char *const exits_with_3[] = {"-c", "read line; exit 3", NULL};

REAL_STORY(a_child_starts_although_its_line_reports_the_end_too_early, 1, "")
{
    es_child child;
    int status = -1;
    misses_last_message = true;
    EXPECT_INT(es_child_start(&(es_child_options){.program = "true"}, &child), ES_OK);
    EXPECT_INT(es_child_wait(child, ES_INFINITY, &status), ES_OK);
    EXPECT_INT(status, 0);
}

/* Returns a child that is about to exit with status 3. */
static es_child child_with_early_end(bool wants_message)
{
    const es_child_options options = {
        .program = "sh", .arguments = exits_with_3, .input = ES_CHILD_PIPE, .exit_message = wants_message};
    es_child child;
    es_must(es_child_start(&options, &child));
    misses_last_message = true;
    es_close(child.input);
    return child;
}

REAL_STORY(a_wait_gets_the_status_although_the_line_reports_the_end_too_early, 1, "")
{
    int status = -1;
    EXPECT_INT(es_child_wait(child_with_early_end(false), ES_INFINITY, &status), ES_OK);
    EXPECT_INT(status, 3);
    EXPECT(!misses_last_message);
}

REAL_STORY(a_message_has_the_status_although_the_line_reports_the_end_too_early, 1, "")
{
    int status = -1;
    const es_child child = child_with_early_end(true);
    es_receive
        es_case(ES_TUPLE(es_am_child_exit, child.ref, &status)) {
        }
    EXPECT_INT(status, 3);
    EXPECT(!misses_last_message);
}

int main(void)
{
    int fd = mkstemp(path);
    if (fd < 0)
        return 1;
    close(fd);
    int failed = run_all_tests(NULL, NULL);
    unlink(path);
    return failed;
}
