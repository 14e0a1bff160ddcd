/* plain_close.c - proves that a descriptor which the program has closed is not closed again, and is forgotten. */
#include <engset.h>
#include <fcntl.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>
#include "closing_library.h"
#include "expect.h"
#include "platform/thread.h"
#include "proc/process/process.h"
#include "proc/schedule/schedule.h"
#include "quiet_watchdog.h"
#include "streams.h"
#include "platform/bare.h"

ES_ATOMS(ready);

static int by_close(int fd)
{
    return close(fd);
}

static int by_fclose(int fd)
{
    return fclose(fdopen(fd, "r"));
}

static int by_closedir(int fd)
{
    return closedir(fdopendir(fd));
}

static int by_close_range(int fd)
{
    return close_range((unsigned)fd, (unsigned)fd, 0);
}

/* The runtime does not notice this one. */
static int by_system_call(int fd)
{
    return (int)ESI_BARE_CLOSE(fd);
}

static bool is_open(int fd)
{
    return fcntl(fd, F_GETFD) >= 0;
}

/* ---- an owner ---- */

static int (*opens)(void), (*closes)(int fd);
static int number;

static int own_root(void)
{
    const int fd = open("/", O_RDONLY | O_CLOEXEC);
    EXPECT_INT(es_own_fd(fd), ES_OK);
    return fd;
}

static int own_connection(void)
{
    int pair[2];
    connect_pair(pair);
    return pair[1];
}

/* It has a framing, data that were read ahead, and a place in the poller. */
static int own_used_connection(void)
{
    int pair[2];
    char line[8];
    connect_pair(pair);
    EXPECT_INT(es_active(pair[1], 0), ES_OK);
    EXPECT_INT(es_write(pair[0], "a\nold\n", 6, soon()), 6);
    EXPECT_INT(es_packet(pair[1], ES_PACKET_LINE, 0), ES_OK);
    EXPECT_INT(es_read_packet(pair[1], line, sizeof line, soon()), 2);
    return pair[1];
}

static void owner_main(es_term parent)
{
    number = opens();
    if (closes)
        EXPECT_INT(closes(number), 0);
    es_send(parent, ready);
    exits_when_told();
}

static es_pid owner_start(int (*opener)(void), int (*closer)(int fd))
{
    opens = opener;
    closes = closer;
    const es_pid owner = es_spawn(owner_main, ES_T(es_self()));
    EXPECT(got(ready));
    return owner;
}

static void owner_end(es_pid owner)
{
    const es_ref monitor = es_monitor(owner);
    tell_to_exit(owner, es_am_normal);
    EXPECT(got_down(monitor, owner, es_am_normal));
}

/* Gives the free `number` to the file of `fd`, as open(2) might. */
static void reuse(int fd)
{
    if (fd == number)
        return;
    EXPECT_INT(fcntl(fd, F_DUPFD_CLOEXEC, number), number);
    close(fd);
}

/* Gives `number` to the reading end of a pipe, and returns the other one. */
static int reuse_for_pipe(void)
{
    int ends[2];
    EXPECT_INT(pipe2(ends, O_CLOEXEC), 0);
    const int writer = fcntl(ends[1], F_DUPFD_CLOEXEC, number + 1);
    close(ends[1]);
    reuse(ends[0]);
    EXPECT_INT(es_own_fd(writer), ES_OK);
    return writer;
}

/* ---- the end of the owner ---- */

REAL_STORY(the_end_spares_the_next_descriptor_even_if_it_is_the_same_file, 1, "")
{
    int (*const closers[])(int) = {by_close, by_fclose, by_closedir, library_close, library_fclose};
    for (size_t i = 0; i < sizeof closers / sizeof *closers; i++) {
        const es_pid owner = owner_start(own_root, closers[i]);
        reuse(open("/", O_RDONLY | O_CLOEXEC));
        owner_end(owner);
        EXPECT_INT(close(number), 0);
    }
}

REAL_STORY(the_end_spares_the_next_descriptor_after_a_close_that_went_unnoticed, 1, "")
{
    int (*const openers[])(void) = {own_root, own_connection, own_used_connection};
    for (size_t i = 0; i < sizeof openers / sizeof *openers; i++) {
        const es_pid owner = owner_start(openers[i], by_system_call);
        reuse_for_pipe();
        owner_end(owner);
        EXPECT_INT(close(number), 0);
    }
    const es_pid owner = owner_start(own_root, by_system_call);
    reuse(own_root());
    owner_end(owner);
    EXPECT_INT(es_close(number), ES_OK);
}

REAL_STORY(a_close_by_another_process_counts_too, 1, "")
{
    const es_pid owner = owner_start(own_root, NULL);
    close(number);
    reuse(open("/", O_RDONLY | O_CLOEXEC));
    owner_end(owner);
    EXPECT_INT(close(number), 0);
}

static void closes_slowly(void)
{
    ES_BLOCKING {
        close(number);
    }
}

/* With SO_LINGER and data that the peer does not read, close(2) frees the number and then blocks. */
REAL_STORY(a_close_that_returns_late_spares_the_next_owner_of_the_number, 1, "")
{
    enum { HIGH_NUMBER = 200 }; /* no file that the runtime opens meanwhile gets it */
    static const char bytes[1 << 16];
    const struct linger linger = {.l_onoff = 1, .l_linger = 1000};
    int pair[2];
    connect_pair(pair);
    number = fcntl(pair[1], F_DUPFD_CLOEXEC, HIGH_NUMBER);
    EXPECT_INT(es_close(pair[1]), ES_OK);
    EXPECT_INT(es_own_fd(number), ES_OK);
    EXPECT_INT(setsockopt(number, SOL_SOCKET, SO_LINGER, &linger, sizeof linger), 0);
    while (send(number, bytes, sizeof bytes, MSG_DONTWAIT) > 0)
        continue;
    const es_pid closer = es_spawn(closes_slowly);
    while (is_open(number))
        es_sleep(1);
    reuse(open("/", O_RDONLY | O_CLOEXEC));
    EXPECT_INT(es_own_fd(number), ES_OK);
    EXPECT_INT(es_close(pair[0]), ES_OK);
    wait_for_end(closer);
    EXPECT_INT(es_close(number), ES_OK);
}

REAL_STORY(a_close_in_a_child_does_not_count, 1, "")
{
    for (int shares_memory = 0; shares_memory < 2; shares_memory++) {
        const es_pid owner = owner_start(own_root, NULL);
        EXPECT_INT(library_close_in_child(number, shares_memory), 0);
        owner_end(owner);
        EXPECT(!is_open(number));
    }
}

static void closes_in_its_table(void *unused)
{
    (void)unused;
    close(number);
}

/* As the threads do that serve the commands. */
static void unshares_and_closes(void *unused)
{
    struct esi_thread thread;
    if (!esi_thread_unshare_descriptors())
        return;
    closes_in_its_table(unused);
    if (EXPECT(esi_thread_open(closes_in_its_table, NULL, "test", NULL, &thread) == ES_OK))
        pthread_join(thread.handle, NULL);
}

REAL_STORY(a_close_in_a_thread_with_a_table_of_its_own_does_not_count, 1, "")
{
    struct esi_thread thread;
    const es_pid owner = owner_start(own_root, NULL);
    if (EXPECT(esi_thread_open(unshares_and_closes, NULL, "test", NULL, &thread) == ES_OK))
        pthread_join(thread.handle, NULL);
    owner_end(owner);
    EXPECT(!is_open(number));
}

REAL_STORY(a_number_stays_owned_when_dup2_gives_it_another_file, 1, "")
{
    const es_pid owner = owner_start(own_used_connection, NULL);
    const int other = own_root();
    EXPECT_INT(dup2(other, number), number);
    owner_end(owner);
    EXPECT(!is_open(number));
}

REAL_STORY(the_last_process_that_owns_a_descriptor_is_its_only_owner, 1, "")
{
    char line[8];
    const es_pid owner = owner_start(own_used_connection, NULL);
    EXPECT_INT(es_own_fd(number), ES_OK);
    EXPECT_INT(es_own_fd(number), ES_OK);
    owner_end(owner);
    EXPECT_INT(es_read_packet(number, line, sizeof line, soon()), 4);
    EXPECT_INT(es_close(number), ES_OK);
    EXPECT_INT(es_close(number), ES_ENOTFOUND);
}

REAL_STORY(a_close_after_a_hand_over_counts_for_the_new_owner, 1, "")
{
    const es_pid owner = es_spawn(exits_when_told);
    number = own_root();
    EXPECT_INT(es_fd_give(number, owner), ES_OK);
    close(number);
    reuse(open("/", O_RDONLY | O_CLOEXEC));
    owner_end(owner);
    EXPECT_INT(close(number), 0);
}

REAL_STORY(a_closed_descriptor_is_neither_given_nor_closed_nor_remembered, 1, "")
{
    for (int i = 0; i < 100; i++) {
        number = own_root();
        close(number);
    }
    struct esi_process *self = esi_enter();
    int record_count = 0;
    ESI_LIST_EACH(it, &self->extra->owned)
    {
        record_count++;
    }
    esi_leave();
    EXPECT_INT(record_count, 1);
    reuse(open("/", O_RDONLY | O_CLOEXEC));
    EXPECT_INT(es_fd_give(number, es_spawn(waits)), ES_ENOTFOUND);
    EXPECT_INT(es_close(number), ES_ENOTFOUND);
    EXPECT_INT(close(number), 0);
}

/* ---- later calls ---- */

static void reader_main(es_term parent)
{
    char bytes[8];
    es_send(parent, ES_TUPLE(received, es_read(number, bytes, sizeof bytes, ES_INFINITY)));
}

static void waiter_main(es_term parent)
{
    es_send(parent, ES_TUPLE(received, es_wait_fd(number, POLLIN, ES_INFINITY)));
}

/* The process waits for a new file with the number, while the old owner ends or not. */
static void expect_new_file(es_pid owner, void (*function)(es_term), bool ends_first, int result)
{
    const int writer = reuse_for_pipe();
    if (function == reader_main && closes == by_system_call)
        EXPECT_INT(es_own_fd(number), ES_OK);
    until_it_waits(es_spawn(function, ES_T(es_self())));
    if (ends_first)
        owner_end(owner);
    EXPECT_INT(write(writer, "x", 1), 1);
    EXPECT(got(ES_TUPLE(received, result)));
    if (!ends_first)
        owner_end(owner);
    EXPECT_INT(close(number), 0);
}

REAL_STORY(the_next_descriptor_gets_nothing_of_the_old_one, 1, "")
{
    for (int ends_first = 0; ends_first < 2; ends_first++) {
        expect_new_file(owner_start(own_used_connection, by_close), reader_main, ends_first, 1);
        expect_new_file(owner_start(own_used_connection, by_close), waiter_main, ends_first, POLLIN);
        expect_new_file(owner_start(own_used_connection, by_system_call), reader_main, ends_first, 1);
        expect_new_file(owner_start(own_used_connection, by_system_call), waiter_main, ends_first, POLLIN);
    }
}

REAL_STORY(the_file_that_dup2_brings_gets_nothing_of_the_old_one, 1, "")
{
    int pair[2];
    char bytes[8];
    number = own_used_connection();
    connect_pair(pair);
    EXPECT_INT(dup2(pair[1], number), number);
    EXPECT_INT(write(pair[0], "x", 1), 1);
    EXPECT_INT(es_read(number, bytes, sizeof bytes, soon()), 1);
}

REAL_STORY(a_process_that_waits_learns_of_the_close_when_the_owner_ends, 1, "")
{
    const es_pid owner = owner_start(own_connection, NULL);
    until_it_waits(es_spawn(reader_main, ES_T(es_self())));
    close(number);
    owner_end(owner);
    EXPECT(got(ES_TUPLE(received, (int)ES_ECLOSED)));
    EXPECT_INT(waiters_now(), 0);
}

/* ---- streams without an owner ---- */

/* Opens a FIFO without an owner, and leaves the line "b" in its buffer. */
static int fifo_read_ahead(char path[static 64])
{
    char line[8];
    snprintf(path, 64, "/tmp/engset-fifo-%d", (int)getpid());
    EXPECT_INT(mkfifo(path, 0600), 0);
    const int fd = open(path, O_RDWR | O_CLOEXEC);
    EXPECT_INT(write(fd, "a\nb\n", 4), 4);
    EXPECT_INT(es_packet(fd, ES_PACKET_LINE, 0), ES_OK);
    EXPECT_INT(es_read_packet(fd, line, sizeof line, soon()), 2);
    return fd;
}

/* Device and inode do not tell the two apart. A new FIFO may also get the inode of a removed one. */
REAL_STORY(a_fifo_that_is_opened_again_has_nothing_of_the_closed_one, 1, "")
{
    int (*const closers[])(int) = {by_close, by_close_range};
    for (size_t i = 0; i < sizeof closers / sizeof *closers; i++) {
        char path[64], line[8];
        const int fd = fifo_read_ahead(path);
        EXPECT_INT(closers[i](fd), 0);
        EXPECT_INT(open(path, O_RDWR | O_CLOEXEC), fd);
        EXPECT_INT(unlink(path), 0);
        EXPECT_INT(es_read(fd, line, sizeof line, 0), ES_ETIMEOUT);
        EXPECT_INT(es_read_packet(fd, line, sizeof line, 0), ES_EINVAL);
        EXPECT_INT(close(fd), 0);
    }
}

REAL_STORY(a_stream_keeps_its_data_when_dup2_gives_it_the_same_file, 1, "")
{
    char path[64], line[8];
    const int fd = fifo_read_ahead(path), copy = dup(fd);
    EXPECT_INT(unlink(path), 0);
    EXPECT_INT(dup2(copy, fd), fd);
    EXPECT_INT(close(copy), 0);
    EXPECT_INT(es_read_packet(fd, line, sizeof line, 0), 2);
    EXPECT_INT(close(fd), 0);
}

/* ---- streams in memory ---- */

/* glibc leaves in `_fileno` what malloc() has returned. */
static void close_memory_stream(int leftover)
{
    char *text;
    size_t size;
    FILE *file = open_memstream(&text, &size);
    file->_fileno = leftover;
    EXPECT_INT(fclose(file), 0);
    free(text);
}

REAL_STORY(fclose_of_a_stream_in_memory_concerns_no_descriptor, 1, "")
{
    char path[64], line[8];
    const int owned = own_root(), unowned = fifo_read_ahead(path);
    EXPECT_INT(unlink(path), 0);
    close_memory_stream(owned);
    close_memory_stream(unowned);
    EXPECT_INT(es_close(owned), ES_OK);
    EXPECT_INT(es_read_packet(unowned, line, sizeof line, 0), 2);
    EXPECT_INT(close(unowned), 0);
}
