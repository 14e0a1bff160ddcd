/* syslog.c - sends the events of the default handler to the local syslog socket, in the form of RFC 3164:
 *
 *     <28>Jan  4 12:41:07 shop[812]: kv <0.101.0> mailbox over its limit call=17
 *
 * The daemon may start late, or start again, and its socket may be of either type. A datagram socket is not
 * connected. On a stream a NUL ends each message, as with glibc's syslog(). Each line of a report is a message
 * of its own, since daemons truncate long messages and escape line feeds. */
#include "log/handler.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <syslog.h>
#include <time.h>
#include <unistd.h>
#include "log/identifier.h"
#include "platform/clock.h"
#include "proc/schedule/current.h"

enum { HEADER_BYTES = 160, IDENTIFIER_BYTES = 64, SEND_TIMEOUT_US = 500000, ATTEMPTS = 2 };

const char *esi_syslog_path = "/dev/log";

static struct sockaddr_un syslog_address(void)
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    memcpy(address.sun_path, esi_syslog_path, strnlen(esi_syslog_path, sizeof address.sun_path - 1));
    return address;
}

/* Returns a socket that is connected to the daemon, or -1. It does not wait. Async-signal-safe. */
static int syslog_connect(int type)
{
    const struct sockaddr_un address = syslog_address();
    const int descriptor = socket(AF_UNIX, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (descriptor < 0)
        return -1;
    if (connect(descriptor, (const struct sockaddr *)&address, sizeof address) == 0)
        return descriptor;
    const int error = errno;
    close(descriptor);
    errno = error;
    return -1;
}

/* The timeout lets a waiting thread find a new daemon that has replaced a stuck one. */
static int syslog_open_datagram(void)
{
    const struct timeval timeout = {.tv_usec = SEND_TIMEOUT_US};
    const int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor >= 0) /* with valid arguments it does not fail */
        (void)setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout, sizeof timeout);
    return descriptor;
}

bool esi_syslog_open(struct esi_log_handler *handler)
{
    if (handler->about.owns_descriptor)
        return true;
    int descriptor = syslog_connect(SOCK_STREAM);
    handler->is_stream = descriptor >= 0;
    if (!handler->is_stream)
        descriptor = syslog_open_datagram();
    if (descriptor < 0)
        return false;
    handler->about.descriptor = descriptor;
    handler->about.owns_descriptor = true;
    return true;
}

/* Preserves errno. */
static void syslog_close(struct esi_log_handler *handler)
{
    const int error = errno;
    close(handler->about.descriptor);
    handler->about.descriptor = STDERR_FILENO;
    handler->about.owns_descriptor = false;
    errno = error;
}

static void syslog_append_identifier(struct esi_text *text)
{
    const char *name = esi_log_identifier();
    esi_text_printable(text, name, strnlen(name, IDENTIFIER_BYTES));
    esi_text_char(text, '[');
    esi_text_i64(text, getpid());
    esi_text_str(text, "]: ");
}

/* Returns the length. strftime() would name the month in the program's locale. */
static size_t syslog_format_header(char header[static HEADER_BYTES], const struct esi_log_event *event)
{
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const time_t seconds = (time_t)(event->ns / ESI_NS_PER_S);
    struct tm tm;
    localtime_r(&seconds, &tm);
    const size_t length =
        (size_t)snprintf(header, HEADER_BYTES, "<%d>%s %2d %02d:%02d:%02d ", LOG_DAEMON | event->level,
                         months[tm.tm_mon], tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec);
    struct esi_text rest;
    esi_text_init(&rest, header + length, HEADER_BYTES - length);
    syslog_append_identifier(&rest);
    return length + rest.length;
}

/* Removes the `sent` bytes from the start of the message. False: nothing is left. */
static bool message_advance(struct msghdr *message, size_t sent)
{
    while (message->msg_iovlen > 0 && sent >= message->msg_iov->iov_len) {
        sent -= message->msg_iov->iov_len;
        message->msg_iov++;
        message->msg_iovlen--;
    }
    if (message->msg_iovlen == 0)
        return false;
    message->msg_iov->iov_base = (char *)message->msg_iov->iov_base + sent;
    message->msg_iov->iov_len -= sent;
    return true;
}

/* The kernel may queue as few as ten datagrams. So the handler's thread waits for the daemon as for a pipe, while
 * the ring takes further events. Any other thread, which writes if the handler has none, never waits. */
static bool syslog_send(const struct esi_log_handler *handler, struct iovec header, char *line)
{
    struct sockaddr_un address = syslog_address();
    struct iovec parts[2] = {header, {line, strlen(line) + (handler->is_stream ? 1 : 0)}};
    struct msghdr message = {.msg_iov = parts, .msg_iovlen = 2};
    if (!handler->is_stream) {
        message.msg_name = &address;
        message.msg_namelen = sizeof address;
    }
    const int flags = handler->may_wait ? MSG_NOSIGNAL : MSG_NOSIGNAL | MSG_DONTWAIT;
    for (;;) {
        const ssize_t sent = TEMP_FAILURE_RETRY(sendmsg(handler->about.descriptor, &message, flags));
        if (sent >= 0 && !message_advance(&message, (size_t)sent))
            return true;
        if (sent >= 0)
            continue;
        if (errno != EAGAIN || !handler->may_wait)
            return false;
        struct pollfd ready = {.fd = handler->about.descriptor, .events = POLLOUT};
        if (handler->is_stream)
            (void)poll(&ready, 1, -1); /* the next sendmsg() reports any error */
    }
}

/* A stream that has failed may end in half a message, so it is replaced. So is a socket of the wrong type. */
static bool syslog_send_line(struct esi_log_handler *handler, struct iovec header, char *line)
{
    for (int i = 0; i < ATTEMPTS && esi_syslog_open(handler); i++) {
        if (syslog_send(handler, header, line))
            return true;
        if (!handler->is_stream && errno != EPROTOTYPE)
            break;
        syslog_close(handler);
    }
    return false;
}

static bool syslog_send_lines(struct esi_log_handler *handler, const struct esi_log_event *event)
{
    char bytes[HEADER_BYTES];
    const struct iovec header = {bytes, syslog_format_header(bytes, event)};
    struct esi_text body;
    esi_text_init(&body, handler->out, sizeof handler->out);
    esi_log_body(&body, event);
    for (char *rest = body.bytes; rest;) {
        if (!syslog_send_line(handler, header, strsep(&rest, "\n")))
            return false;
    }
    return true;
}

/* A program without a syslog daemon would otherwise be silent. Preserves errno. */
static void syslog_explain_once(struct esi_log_handler *handler)
{
    const int error = errno;
    if (handler->told_of_path || esi_is_worker_thread()) /* stderr may block */
        return;
    handler->told_of_path = true;
    struct esi_text line;
    esi_text_init(&line, handler->out, sizeof handler->out);
    esi_text_str(&line, "engset: ES_LOG=syslog: events are lost until a syslog daemon reads the socket ");
    esi_text_str(&line, esi_syslog_path);
    esi_text_str(&line, ": ");
    esi_text_str(&line, strerrordesc_np(error));
    esi_log_write(&line);
    errno = error;
}

bool esi_write_syslog(struct esi_log_handler *handler, const struct esi_log_event *event)
{
    if (syslog_send_lines(handler, event))
        return true;
    syslog_explain_once(handler);
    return false;
}

/* The handler's thread may be the one that has failed, so this uses a socket of its own. The daemon adds the time:
 * localtime_r() takes a lock. */
bool esi_syslog_copy_last(const char *bytes, size_t length)
{
    if (esi_log_format_now() != ESI_LOG_SYSLOG)
        return true;
    int descriptor = syslog_connect(SOCK_DGRAM);
    const bool is_stream = descriptor < 0 && errno == EPROTOTYPE;
    if (is_stream)
        descriptor = syslog_connect(SOCK_STREAM);
    if (descriptor < 0)
        return errno != EAGAIN;
    char header[HEADER_BYTES], end = '\0';
    struct esi_text text;
    esi_text_init(&text, header, sizeof header);
    esi_text_char(&text, '<');
    esi_text_i64(&text, LOG_DAEMON | LOG_CRIT);
    esi_text_char(&text, '>');
    syslog_append_identifier(&text);
    if (length > 0 && bytes[length - 1] == '\n')
        length--;
    struct iovec parts[] = {{header, text.length}, {(char *)(uintptr_t)bytes, length}, {&end, 1}};
    const struct msghdr message = {.msg_iov = parts, .msg_iovlen = is_stream ? 3 : 2};
    const bool is_full = sendmsg(descriptor, &message, MSG_NOSIGNAL) < 0 && errno == EAGAIN;
    close(descriptor);
    return !is_full;
}
