/* gateway.c - a field gateway. It polls a sensor on a serial line, receives datagrams, and stores both in a
 * spool file. It feeds a hardware watchdog only while its workers make progress. README.md has the commands.
 *
 * With -DVERSION='"2"' this file is a version for `engset run`. Otherwise it is a program. */
#include <engset.h>
#include <poll.h>
#include <string.h>
#include <termios.h>

ES_ATOMS(spool, receiver, sensor, store, ping, tick, ok, hang_up);

enum {
    RECORD_BYTES = 128, /* divides a sector, so that no record spans two */
    TEXT_MAX = RECORD_BYTES - 1,
    SPOOL_TIMEOUT_MS = 5000, /* flash can be slow */
};

static const char *setting_text(const char *key)
{
    return es_setting_text("gateway", key);
}

static int64_t setting_ms(const char *key)
{
    return es_setting_int("gateway", key, 1, 3600000);
}

/* ---- the spool: each record is a line, padded with spaces ---- */

typedef struct {
    int fd;
    int64_t end; /* the offset of the next record */
} spool_state;

static es_answer spool_init(spool_state *self, es_term args)
{
    (void)args;
    char path[4096];
    snprintf(path, sizeof path, "%s/spool", setting_text("data"));
    self->fd = es_must(es_file_open(path, O_WRONLY | O_CREAT, 0600));

    /* The name of a new file must survive a power cut too. */
    const int directory = es_must(es_file_open(setting_text("data"), O_RDONLY, 0));
    es_must(es_file_sync(directory));
    es_close(directory);

    /* An incomplete last record was never acknowledged. The next one overwrites it. */
    es_file_info info;
    es_must(es_file_stat(path, &info));
    self->end = info.size_bytes - info.size_bytes % RECORD_BYTES;
    return es_ok();
}

static bool spool_append(spool_state *self, es_bin text)
{
    char record[RECORD_BYTES];
    memset(record, ' ', TEXT_MAX);
    memcpy(record, text.data, text.size);
    record[TEXT_MAX] = '\n';
    if (es_file_pwrite(self->fd, record, sizeof record, self->end) < 0)
        return false;
    if (es_file_sync(self->fd) != ES_OK)
        return false;
    self->end += RECORD_BYTES;
    return true;
}

/* A full disk is no reason to crash: a restart would not help. */
static es_answer spool_call(spool_state *self, es_term request, es_from from)
{
    (void)from;
    es_bin text;
    if (es_is(request, ping))
        return es_reply(ok);
    if (!es_match(request, ES_TUPLE(store, &text)))
        return es_unknown(request);
    if (text.size > TEXT_MAX || memchr(text.data, '\n', text.size))
        return es_reply(es_am_badarg);
    return spool_append(self, text) ? es_reply(ok) : es_reply(es_am_error);
}
ES_SERVER(spool_server, spool_state, .init = spool_init, .call = spool_call);

/* True: the record is on the disk. */
static bool spool_store(const void *text, size_t size)
{
    return es_try_ask(spool, ES_TUPLE(store, es_bytes(text, size)), SPOOL_TIMEOUT_MS, ok) == ES_OK;
}

/* ---- the receiver: acknowledges a stored datagram by sending it back ---- */

typedef struct {
    int fd;
} receiver_state;

static es_answer receiver_init(receiver_state *self, es_term args)
{
    (void)args;
    es_address address;
    es_must(es_address_parse(setting_text("udp"), &address));
    self->fd = es_must(es_udp_open(&address));
    es_must(es_notify_fd(self->fd, POLLIN, 0));

    char name[64];
    es_must(es_local_address(self->fd, &address));
    es_address_print(&address, name, sizeof name);
    es_log(ES_LOG_NOTICE, "receives datagrams at %s", name);
    return es_ok();
}

static es_answer receiver_info(receiver_state *self, es_term message)
{
    if (!es_match(message, ES_TUPLE(es_am_fd_ready, self->fd, ES_ANY, ES_ANY)))
        return es_unknown(message);
    char text[TEXT_MAX]; /* a longer datagram is ES_ERANGE, and gets no reply */
    es_address sender;
    const int64_t size = es_recvfrom(self->fd, text, sizeof text, &sender, 0);
    if (size > 0 && spool_store(text, (size_t)size))
        es_sendto(self->fd, text, (size_t)size, &sender, 0);
    es_must(es_notify_fd(self->fd, POLLIN, 0));
    return es_ok();
}

static es_answer receiver_call(receiver_state *self, es_term request, es_from from)
{
    (void)self;
    (void)from;
    return es_is(request, ping) ? es_reply(ok) : es_unknown(request);
}
ES_SERVER(receiver_server, receiver_state, .init = receiver_init, .info = receiver_info,
          .call = receiver_call);

/* ---- the sensor: replies to "?" with a line ---- */

typedef struct {
    int fd;
} sensor_state;

/* The line is opened after init, so that the gateway starts without its sensor. */
static es_answer sensor_init(sensor_state *self, es_term args)
{
    (void)self;
    (void)args;
    return es_with_continue(es_ok(), es_am_open);
}

static es_answer sensor_open(sensor_state *self, es_term what)
{
    (void)what;
    self->fd = es_must(es_file_open(setting_text("serial"), O_RDWR, 0));
    struct termios mode = {.c_cflag = CS8 | CREAD | CLOCAL}; /* raw, 8N1 */
    cfsetispeed(&mode, B9600);
    cfsetospeed(&mode, B9600);
    if (tcsetattr(self->fd, TCSANOW, &mode) != 0)
        return es_stop(ES_TUPLE("tcsetattr", strerror(*es_errno())));
    es_must(es_packet(self->fd, ES_PACKET_LINE, TEXT_MAX));
    es_must(es_active(self->fd, 1));
    es_send(es_self(), tick);
    return es_ok();
}

static void sensor_store(es_bin line)
{
    const char *text = (const char *)line.data;
    if (text[line.size - 1] != '\n')
        return; /* a hang-up has truncated it */
    const bool has_return = line.size > 1 && text[line.size - 2] == '\r';
    spool_store(text, line.size - (has_return ? 2 : 1));
}

/* After a hang-up or any error the server exits. That closes the line, and its supervisor tries again. */
static es_answer sensor_info(sensor_state *self, es_term message)
{
    es_bin line;
    es_term reason;
    if (es_is(message, tick)) {
        es_must(es_write(self->fd, "?\n", 2, es_deadline_in_ms(1000)));
        es_send_after(setting_ms("poll_ms"), es_self(), tick);
    } else if (es_match(message, ES_TUPLE(es_am_tcp, self->fd, &line))) {
        sensor_store(line);
    } else if (es_match(message, ES_TUPLE(es_am_tcp_passive, self->fd))) {
        es_must(es_active(self->fd, 1));
    } else if (es_match(message, ES_TUPLE(es_am_tcp_error, self->fd, &reason))) {
        return es_stop(reason);
    } else if (es_match(message, ES_TUPLE(es_am_tcp_closed, self->fd))) {
        return es_stop(hang_up);
    } else {
        return es_unknown(message);
    }
    return es_ok();
}

static es_answer sensor_call(sensor_state *self, es_term request, es_from from)
{
    (void)self;
    (void)from;
    return es_is(request, ping) ? es_reply(ok) : es_unknown(request);
}
ES_SERVER(sensor_server, sensor_state, .init = sensor_init, .continued = sensor_open, .info = sensor_info,
          .call = sensor_call);

/* ---- the watchdog: the hardware resets the device unless this server keeps writing ---- */

typedef struct {
    int fd;
} watchdog_state;

static es_answer watchdog_init(watchdog_state *self, es_term args)
{
    (void)args;
    if (!*setting_text("watchdog"))
        return es_ignore();
    self->fd = es_must(es_file_open(setting_text("watchdog"), O_WRONLY, 0));
    es_send(es_self(), tick);
    return es_ok();
}

/* A worker replies only when it has handled all its earlier messages. One that is absent is not stuck: its
 * supervisor restarts it, and a reset would not bring back an unplugged sensor. */
static bool worker_is_stuck(es_atom name)
{
    if (es_try_ask(name, ping, setting_ms("watchdog_ms"), ok) != ES_ETIMEOUT)
        return false;
    es_log(ES_LOG_WARNING, "the watchdog is not fed: %s", es_last_detail());
    return true;
}

static es_answer watchdog_info(watchdog_state *self, es_term message)
{
    if (!es_is(message, tick))
        return es_unknown(message);
    es_send_after(setting_ms("watchdog_ms"), es_self(), tick);
    if (worker_is_stuck(spool) || worker_is_stuck(receiver) || worker_is_stuck(sensor))
        return es_ok();
    if (!es_node_needs_restart())
        es_must(es_file_write(self->fd, ".", 1));
    return es_ok();
}
ES_SERVER(watchdog_server, watchdog_state, .init = watchdog_init, .info = watchdog_info);

/* ---- the application ---- */

/* With its backoff, an absent sensor never reaches this intensity. */
ES_SUPERVISOR(field, .intensity = 20, .period_s = 1,
              ES_CHILDREN({.id = "sensor",
                           ES_START(sensor_server, .name = "sensor"),
                           .backoff = {.first_ms = 200, .max_ms = 2000, .reset_ms = 10000}}));

ES_SUPERVISOR(root, .intensity = 5, .period_s = 10,
              ES_CHILDREN({.id = "spool", ES_START(spool_server, .name = "spool")},
                          {.id = "receiver", ES_START(receiver_server, .name = "receiver")},
                          {.id = "field", ES_START(field), .type = ES_CHILD_SUPERVISOR},
                          {.id = "watchdog", ES_START(watchdog_server)}));

#ifndef VERSION
#define VERSION "0"
#define IS_PROGRAM
#endif

ES_APPLICATION(gateway, .version = VERSION, .supervisor = &root,
               .env =
                   "#{data => \".\", udp => \"127.0.0.1:5140\", serial => \"/dev/ttyUSB0\", poll_ms => 1000,"
                   "  watchdog => \"\", watchdog_ms => 5000}");

#ifdef IS_PROGRAM
ES_APPLICATION_MAIN(gateway);
#endif
