/* engset/stream.h - reads and writes streams: connections, pipes and terminals. Also data as messages.
 *
 *     int64_t got = es_read(fd, buffer, sizeof buffer, es_deadline_in_ms(5000));
 *     if (got <= 0)
 *         …                                     // 0: end of stream; < 0: an es_err
 *
 * es_connect() and es_accept() create connections (engset/socket.h), es_pipe() creates a pipe, and
 * es_child_start() creates the pipes of a child program (engset/child.h). A call blocks only the process that
 * makes it.
 *
 * A descriptor belongs to the process that opened it, and is closed when that process exits, whatever the
 * cause. es_close() closes it earlier (engset/memory.h), and es_fd_give() gives it to another process.
 * Processes other than the owner may also read and write it. It is a real descriptor: getsockopt(2),
 * sendfile(2) and similar functions work on it. So does close(2), which also wakes the processes that wait
 * for the descriptor. Programs that are started by exec do not inherit it. In a simulated world the
 * descriptor belongs to the simulated machine: the functions of the library know it, and direct system calls
 * fail with EBADF.
 *
 * A stream may also be a stream socket or a pipe that the program has created itself, whether it blocks or
 * not. The flags of a socket never change. A pipe that blocks gets O_NONBLOCK for the moment of a read or
 * write, if it is a FIFO or Linux is older than 6.4. es_active() needs an owner (es_own_fd()). The other
 * calls work without one, and then make more system calls.
 *
 * A terminal, such as a serial line from es_file_open(), is a stream too. Its termios settings never change.
 * After a hang-up a read returns 0, and a write fails with ES_ECLOSED. A terminal that blocks is treated as a
 * FIFO is, but a write to a pseudo-terminal's slave keeps its flags if /proc can reopen it.
 *
 * A descriptor, or the error in its place, fits an int, and needs no cast in C.
 *
 * Deadlines are absolute times, as es_deadline_in_ms() returns them (ES_INFINITY: no limit; 0 or any past
 * time: try once). A loop that retries therefore does not get more time. While a call waits, exit signals
 * terminate the process as usual. The functions handle EINTR, short reads and short writes. When a call
 * fails, es_last_detail() returns the address and the cause, and *es_errno() the error number of the
 * system. */
#ifndef ENGSET_STREAM_H
#define ENGSET_STREAM_H

#include <sys/socket.h>
#include <engset/proc.h>

ES_BEGIN_DECLS

struct pollfd;

/* ------------------------ bytes */

/* Waits for data, reads at most `size` bytes (not 0) and returns their number. 0: the other side has finished
 * sending. Data that are available are read even if the deadline has passed.
 *   ES_ETIMEOUT
 *   ES_ECLOSED  the connection was reset (ECONNRESET), or es_close() closed it
 *   ES_EINVAL   `fd` is not a stream; the stream is in active mode; `size` is 0
 *   ES_EOS
 *
 * Process only. Source: gen_tcp:recv/3. */
ES_API int64_t es_read(int fd, void *buffer, size_t size, int64_t deadline_ns);

/* As es_read(), but waits for all `size` bytes and returns `size`. 0: the stream ended before the first byte.
 * ES_ECLOSED: it ended later. After ES_ECLOSED and ES_ETIMEOUT es_last_detail() returns the number of bytes
 * that were read: they are in `buffer`, and no longer in the stream. Process only. */
ES_API int64_t es_read_exactly(int fd, void *buffer, size_t size, int64_t deadline_ns);

/* Writes all of `data`, waits for buffer space until `deadline_ns`, and returns `size`. After an error
 * es_last_detail() returns the number of bytes that were written, if there were any. If two processes write
 * to one stream at the same time, their bytes may be interleaved. Never raises SIGPIPE.
 *   ES_ETIMEOUT
 *   ES_ECLOSED  the other side has closed the connection (EPIPE, ECONNRESET), or es_close() closed it
 *   ES_EINVAL, ES_EOS
 *
 * Process only. Source: gen_tcp:send/2. */
ES_API int64_t es_write(int fd, const void *data, size_t size, int64_t deadline_ns);

/* Shuts down one or both directions of a connection. `how` is SHUT_WR (the other side reads all earlier data
 * and then the end of the stream), SHUT_RD or SHUT_RDWR. The descriptor stays open. ES_ECLOSED: it is not
 * connected any more. ES_EINVAL: `fd` is not a stream. ES_EOS. Process only. Source: gen_tcp:shutdown/2. */
ES_API es_err es_shutdown(int fd, int how);

/* Creates a pipe: data written to fds[1] can be read from fds[0]. This process owns both. ES_EOS, ES_ELIMIT,
 * ES_ENOMEM: `fds` is unchanged. Process only. */
ES_API ES_CHECKED es_err es_pipe(int fds[2]);

/* Creates a connection within this program: data written to one of the descriptors can be read from the
 * other. This process owns both. The errors are those of es_pipe(). Process only. */
ES_API ES_CHECKED es_err es_stream_pair(int fds[2]);

/* ------------------------ packets */

/* How a stream is divided into packets. */
typedef enum es_packet_type {
    ES_PACKET_RAW = 0, /* not at all */
    ES_PACKET_1 = 1,   /* each packet follows its length in 1 byte */
    ES_PACKET_2 = 2,   /* ... in 2 bytes, big endian */
    ES_PACKET_4 = 4,   /* ... in 4 bytes, big endian */
    /* Lines. Each includes its line feed, and the carriage return before it if there is one. Data after the
     * last line feed are the last line when the stream ends. */
    ES_PACKET_LINE = 5,
} es_packet_type;

/* Divides the data that are read from `fd` from now on into packets, in active mode and for es_read_packet().
 * A packet of more than `max_bytes` without its header (0: 1 MiB) is an error, EMSGSIZE: this bounds the
 * memory, whatever the other side sends. ES_EINVAL: an unknown type, or `fd` is not a stream. ES_ECLOSED:
 * `fd` is not open. ES_ENOMEM. Process only. Source: inet:setopts/2, packet and packet_size. */
ES_API es_err es_packet(int fd, es_packet_type type, size_t max_bytes);

/* Waits for a packet until `deadline_ns`, copies it to `buffer` without its header, and returns its length,
 * which may be 0.
 *   ES_ECLOSED   the stream has ended (*es_errno() is 0 if it ended between two packets), or the connection
 *                was reset
 *   ES_ERANGE    the packet is longer than `max_bytes` or `size`; the connection is shut down
 *   ES_ETIMEOUT  the part that has arrived is kept, and the next call continues with it
 *   ES_EINVAL    es_packet() was not called; the stream is in active mode; `fd` is not a stream
 *   ES_EOS, ES_ENOMEM
 *
 * Only one process at a time may call it for a stream. Process only. */
ES_API int64_t es_read_packet(int fd, void *buffer, size_t size, int64_t deadline_ns);

/* As es_write(), and writes the header of the es_packet() type before `data`. These errors write nothing:
 *   ES_ERANGE  the length does not fit into the header
 *   ES_EBUSY   another packet is half written, since its writer waits, has timed out or has exited. Close the
 *              stream, or complete that packet with es_write() and call es_packet() again
 *
 * Process only. Source: gen_tcp:send/2 with {packet, N}. */
ES_API int64_t es_write_packet(int fd, const void *data, size_t size, int64_t deadline_ns);

/* ------------------------ active mode */

/* Requests the next `count` chunks of data as messages to the owner, which must be the caller. The thread
 * that polls the descriptors reads the data, so no process runs in between.
 *
 *   {tcp, Fd, Data}          Data is a binary: at most 16 KiB, or a packet
 *   {tcp_passive, Fd}        `count` messages have arrived: nothing is read until the owner requests more,
 *                            and the other side has to wait
 *   {tcp_closed, Fd}         the stream has ended, or there was an error: no further message follows
 *   {tcp_error, Fd, Reason}  econnreset, etimedout, emsgsize (a packet is too long) ...; tcp_closed follows
 *
 * `count` limits the number of messages, so they do not count against the owner's message limit. Only
 * messages requested with ES_INFINITY count, and a limit that drops messages then loses data.
 *
 * With ES_INFINITY messages are delivered without limit, as fast as the data arrive: use it only for a peer
 * that waits for responses. 0 makes the descriptor passive immediately, without a message. Unix sockets,
 * pipes and terminals have the same messages. Unlike in Erlang, the descriptor stays open after tcp_closed,
 * until es_close().
 *   ES_ENOTFOUND  the caller does not own `fd`
 *   ES_ECLOSED    `fd` is not open, or no longer open
 *   ES_EINVAL     `count` is negative; `fd` is not a stream
 *   ES_ELIMIT, ES_ENOMEM, ES_EOS
 *
 * Process only. Source: inet:setopts/2, {active, N}. */
ES_API es_err es_active(int fd, int64_t count);

/* ------------------------ descriptors */

/* Gives `fd`, which the caller owns, to the local process `pid`. In active mode the new owner first gets the
 * descriptor's messages that wait in the caller's mailbox, in their order. If the new owner exits during the
 * call, the descriptor is closed.
 *
 * The new owner should wait for a message that the caller sends after this call: before that, it may find
 * that it does not own the descriptor yet.
 *   ES_ENOTFOUND  the caller does not own `fd`: nothing has changed
 *   ES_ENOPROC    the process does not exist, has exited, or belongs to another node: the caller still owns
 *                 `fd`
 *   ES_ENOMEM     the caller still owns `fd`
 *
 * If there is no memory for messages that must go to the new owner, the caller exits with `system_limit`.
 * Process only. Source: gen_tcp:controlling_process/2. */
ES_API es_err es_fd_give(int fd, es_pid pid);

/* Waits until `fd`, any descriptor that can be polled, has one of `events`: POLLIN (readable), POLLOUT
 * (writable) or POLLPRI (urgent data, or a change of a file in /sys or /proc). Returns the events that
 * occurred, as poll(2) does, including POLLHUP and POLLERR. Linux reports a change in /proc only once, and
 * loses one that coincides with the start of a wait, so also read such a file after a timeout.
 *   ES_ETIMEOUT
 *   ES_ECLOSED  `fd` is not open, or es_close() closed it
 *   ES_EINVAL   `events` has another value
 *   ES_EOS, ES_ENOMEM
 *
 * Process only. */
ES_API int64_t es_wait_fd(int fd, int events, int64_t deadline_ns);

/* Requests one message for the caller, when `fd` has one of `events`, which are those of es_wait_fd(). Does
 * not wait. The caller need not own `fd`.
 *
 *   {fd_ready, Fd, Events, Tag}   Events are as es_wait_fd() returns them, or POLLNVAL if `fd` was closed
 *
 * A descriptor that is ready already causes the message immediately. Read or write without blocking, since
 * another process may have been faster, and then request the next message. These messages do not count
 * against the caller's message limit.
 *
 * A process has at most one request for each descriptor. A further call replaces it, and `events` of 0 cancel
 * it. A message that has reached the mailbox stays there, also after a close, when its number may belong to
 * another file. To recognise such a message, give each file its own `tag`.
 *
 * A request ends when its process exits. It outlasts a hibernation, an upgrade and es_fd_give(). If there is
 * no memory for the message, the process exits with `system_limit`.
 *   ES_ECLOSED  `fd` is not open
 *   ES_EINVAL   `events` has another value; `fd` is negative; only POLLPRI is requested of a file on disk
 *   ES_ELIMIT, ES_ENOMEM, ES_EOS
 *
 * After an error the caller has no request for `fd`. Process only. Source: enif_select(). */
ES_API ES_CHECKED es_err es_notify_fd(int fd, int events, int64_t tag);

/* For Engset's other libraries: as es_wait_fd(), without its two calls of poll(2). ES_OK: `fd` may be ready.
 * Process only. */
ES_API es_err esi_wait_fd_unchecked(int fd, int events, int64_t deadline_ns);

/* For a socket that a library such as libpq owns. It stays in the poller, so a wait needs no system call.
 * `*mark` is 0 at first. ES_OK: input may have arrived since the last call that returned ES_OK, or the peer
 * has closed. Input that was left unread before that call is not reported again. Process only. */
ES_API es_err esi_wait_fd_input(int fd, uint64_t *mark, int64_t deadline_ns);

/* Removes such a socket from the poller. Its library may have closed it already. Never waits. */
ES_API void esi_unwatch_fd(int fd, uint64_t mark);

/* Makes the shared library that holds `address` call `wrapper` instead of its import `name`. The library must
 * have called `name` before. `*original` is NULL at first, and gets the function that `wrapper` must call. A
 * further call changes nothing. False: that is impossible, as in a static link. Any thread. */
ES_API bool esi_wrap_import(const void *address, const char *name, void (*wrapper)(void),
                            void (**original)(void));

/* Waits until one of `count` descriptors is ready, as poll(2) does. The `events` of each entry are those of
 * es_wait_fd(), and an entry with a negative `fd` is ignored. Sets each `revents`, and returns how many of
 * them are not 0. A descriptor that is not open, or that es_close() has closed, has POLLNVAL.
 *   ES_ETIMEOUT
 *   ES_EINVAL    `events` has another value
 *   ES_EOS, ES_ENOMEM, ES_ELIMIT
 *
 * Process only. */
ES_API int64_t es_wait_fds(struct pollfd *fds, size_t count, int64_t deadline_ns);

ES_END_DECLS
#endif
