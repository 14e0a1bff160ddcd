/* syslog.c - sends the events of the default handler to the local syslog socket, in the form of RFC 3164:
 *
 *     <28>Jan  4 12:41:07 shop[812]: kv <0.101.0> mailbox over its limit call=17
 *
 * The socket is not connected, so the daemon may start late, or start again. Each line of a report is a
 * datagram of its own, since daemons truncate long messages and escape line feeds. */
#include "log/handler.h"

#include <errno.h>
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

enum { HEADER_BYTES = 160, IDENTIFIER_BYTES = 64, SEND_TIMEOUT_US = 500000 };

const char *esi_syslog_path = "/dev/log";

bool esi_syslog_open(struct esi_log_handler *handler)
{
    if (handler->about.owns_descriptor)
        return true;
    const struct timeval timeout = {.tv_usec = SEND_TIMEOUT_US};
    const int descriptor = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (descriptor < 0)
        return false;
    (void)setsockopt(descriptor, SOL_SOCKET, SO_SNDTIMEO, &timeout,
                     sizeof timeout); /* the arguments are valid */
    handler->about.descriptor = descriptor;
    handler->about.owns_descriptor = true;
    return true;
}

/* Returns the length. strftime() would name the month in the program's locale. */
static size_t syslog_format_header(char header[static HEADER_BYTES], const struct esi_log_event *event)
{
    static const char months[][4] = {"Jan", "Feb", "Mar", "Apr", "May", "Jun",
                                     "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"};
    const time_t seconds = (time_t)(event->ns / ESI_NS_PER_S);
    const char *name = esi_log_identifier();
    char bytes[IDENTIFIER_BYTES];
    struct esi_text identifier;
    struct tm tm;
    localtime_r(&seconds, &tm);
    esi_text_init(&identifier, bytes, sizeof bytes);
    esi_text_printable(&identifier, name, strlen(name));
    return (size_t)snprintf(
        header, HEADER_BYTES, "<%d>%s %2d %02d:%02d:%02d %s[%d]: ", LOG_DAEMON | event->level,
        months[tm.tm_mon], tm.tm_mday, tm.tm_hour, tm.tm_min, tm.tm_sec, bytes, (int)getpid());
}

/* The kernel may queue as few as ten datagrams, which one report exceeds. So the handler's thread gives the
 * daemon some time, unless that has already failed. A worker thread, which writes if the handler has no
 * thread, never waits. */
static bool syslog_send(struct esi_log_handler *handler, struct iovec parts[2])
{
    struct sockaddr_un address = {.sun_family = AF_UNIX};
    const struct msghdr message = {
        .msg_name = &address, .msg_namelen = sizeof address, .msg_iov = parts, .msg_iovlen = 2};
    const bool may_wait = !handler->untold_lost && !esi_is_worker_thread();
    snprintf(address.sun_path, sizeof address.sun_path, "%s", esi_syslog_path);
    return TEMP_FAILURE_RETRY(sendmsg(handler->about.descriptor, &message, may_wait ? 0 : MSG_DONTWAIT)) >= 0;
}

static bool syslog_send_lines(struct esi_log_handler *handler, const struct esi_log_event *event)
{
    char header[HEADER_BYTES];
    struct iovec parts[2] = {{header, syslog_format_header(header, event)}};
    struct esi_text body;
    esi_text_init(&body, handler->out, sizeof handler->out);
    esi_log_body(&body, event);
    for (char *rest = body.bytes; rest;) {
        char *line = strsep(&rest, "\n");
        parts[1] = (struct iovec){line, strlen(line)};
        if (!syslog_send(handler, parts))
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
    esi_text_str(&line,
                 "engset: ES_LOG=syslog: events are lost until a syslog daemon reads the datagram socket ");
    esi_text_str(&line, esi_syslog_path);
    esi_text_str(&line, ": ");
    esi_text_str(&line, strerrordesc_np(error));
    esi_log_write(&line);
    errno = error;
}

bool esi_write_syslog(struct esi_log_handler *handler, const struct esi_log_event *event)
{
    if (esi_syslog_open(handler) && syslog_send_lines(handler, event))
        return true;
    syslog_explain_once(handler);
    return false;
}
