/* write.c - writes events as lines to a descriptor, or as datagrams to journald. Runs in the handler's
 * thread, since a write may block. */
#include "log/handler.h"

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>
#include "base/log_dates.h"
#include "base/log_frame.h"
#include "log/identifier.h"

/* ---------------------------------------------------------------- lines */

/* Waits for a non-blocking descriptor, so that a slow reader is not a failure. */
static bool write_all(struct esi_log_handler *o, const char *bytes, size_t length)
{
    size_t written = 0;
    while (written < length) {
        ssize_t done = write(o->about.descriptor, bytes + written, length - written);
        if (done < 0 && errno == EAGAIN) {
            struct pollfd ready = {.fd = o->about.descriptor, .events = POLLOUT};
            (void)poll(&ready, 1, -1); /* the next write() reports any error */
            continue;
        }
        if (done < 0 && errno == EINTR)
            continue;
        if (done <= 0) {
            o->is_torn |= written > 0;
            return false;
        }
        written += (size_t)done;
    }
    o->is_torn = false;
    return true;
}

/* Under systemd, stderr leads to the journal. A line there would lose the event's fields, so the handler
 * changes to the journal's own protocol. */
static bool has_become_journal(struct esi_log_handler *o)
{
    if (!o->about.is_default || o->about.owns_descriptor || getenv("ES_LOG") ||
        !esi_journal_is_behind(o->about.descriptor, getenv("JOURNAL_STREAM")))
        return false;
    int descriptor = esi_journal_open(NULL);
    if (descriptor < 0)
        return false;
    o->about.descriptor = descriptor;
    o->about.owns_descriptor = true;
    o->about.write = esi_write_journal;
    o->about.kind = ESI_HANDLER_JOURNAL;
    return true;
}

bool esi_write_lines(struct esi_log_handler *o, const struct esi_log_event *event)
{
    struct esi_text line;
    if (has_become_journal(o))
        return o->about.write(o, event);
    const enum esi_log_format format = esi_handler_format(o);
    if (format == ESI_LOG_SYSLOG)
        return esi_write_syslog(o, event);
    esi_handler_follow(o);
    esi_text_init(&line, o->out, sizeof o->out - 1);
    if (o->is_torn) /* ends the line that was only partly written */
        esi_text_char(&line, '\n');
    size_t begin = line.length;
    struct esi_text own;
    esi_text_init(&own, o->out + begin, sizeof o->out - 1 - begin);
    esi_log_line(&own, event, format, o->about.is_default && esi_log_is_coloured());
    if (o->about.is_default && o->about.descriptor == STDERR_FILENO)
        esi_log_frame(&own, '0' + event->level);
    o->out[begin + own.length] = '\n';
    return write_all(o, o->out, begin + own.length + 1);
}

/* ---------------------------------------------------------------- the journal
 *
 * A datagram consists of fields: NAME=value and a line feed. If the value contains line feeds, the field is:
 * NAME, a line feed, the length of the value in 8 bytes (little-endian), the value, a line feed. */

/* Prepares `value` for at most `size_max` bytes behind the longer form of the field's start. False: the datagram
 * is full. */
static bool field_begin(const struct esi_text *to, const char *name, size_t size_max, struct esi_text *value)
{
    const size_t start = to->length + strlen(name) + 1 + sizeof(uint64_t);
    if (start + 1 >= to->size)
        return false;
    const size_t size = to->size - start - 1;
    esi_text_init(value, to->bytes + start, size < size_max ? size : size_max);
    return true;
}

static void field_end(struct esi_text *to, const char *name, const struct esi_text *value)
{
    if (value->length == 0)
        return;
    esi_text_str(to, name);
    if (memchr(value->bytes, '\n', value->length)) {
        esi_text_char(to, '\n');
        for (size_t i = 0; i < sizeof(uint64_t); i++)
            to->bytes[to->length++] = (char)((uint64_t)value->length >> 8 * i);
    } else {
        esi_text_char(to, '=');
        memmove(to->bytes + to->length, value->bytes, value->length);
    }
    to->length += value->length;
    esi_text_char(to, '\n');
}

/* journalctl shows a value with a control character or a bad byte as "blob data". Line feeds stay. */
static void put_field(struct esi_text *to, const char *name, const char *bytes, size_t length)
{
    struct esi_text value;
    if (!field_begin(to, name, SIZE_MAX, &value))
        return;
    for (size_t at = 0; at < length;) {
        const char *feed = memchr(bytes + at, '\n', length - at);
        const size_t end = feed ? (size_t)(feed - bytes) : length;
        esi_text_printable(&value, bytes + at, end - at);
        esi_text_str(&value, feed ? "\n" : "");
        at = end + 1;
    }
    field_end(to, name, &value);
}

/* Plain journalctl shows only this field, so it has all lines of a report. Users' text cannot begin a line. */
static void write_put_message(struct esi_text *to, const struct esi_log_event *event)
{
    struct esi_text value;
    if (!field_begin(to, "MESSAGE", to->size / 2, &value))
        return;
    esi_text_printable(&value, event->message, event->message_length);
    for (int i = 0; event->code && i < event->field_count; i++) {
        esi_text_str(&value, "\n  ");
        esi_text_str(&value, event->fields[i].key);
        esi_text_str(&value, ": ");
        esi_text_printable(&value, event->fields[i].value, event->fields[i].length);
    }
    field_end(to, "MESSAGE", &value);
}

static void write_put_text(struct esi_text *to, const char *name, const struct esi_text *value)
{
    put_field(to, name, value->bytes, value->length);
}

static void write_put_number(struct esi_text *to, const char *name, int value)
{
    char digits[16];
    put_field(to, name, digits, (size_t)snprintf(digits, sizeof digits, "%d", value));
}

/* Is `name` the name of one of the event's own fields? */
static bool write_is_taken(const char *name)
{
    static const char *const own[] = {"ENGSET_CODE", "ENGSET_PID", "ENGSET_NAME", "ENGSET_LABEL",
                                      "ENGSET_APPLICATION"};
    for (size_t i = 0; i < sizeof own / sizeof *own; i++)
        if (strcmp(name, own[i]) == 0)
            return true;
    return false;
}

/* "called by" becomes ENGSET_CALLED_BY: upper case, digits and underscores. The prefix keeps it apart from
 * the names that journald trusts. "pid" becomes ENGSET_PID_2, as in JSON. */
static void put_pair(struct esi_text *to, const struct esi_log_field *field)
{
    char name[64] = "ENGSET_";
    size_t length = strlen(name);
    for (const char *c = field->key; *c && length < sizeof name - 1; c++) {
        unsigned char one = (unsigned char)*c;
        name[length++] = isascii(one) && isalnum(one) ? (char)toupper(one) : '_';
    }
    name[length] = '\0';
    if (write_is_taken(name))
        strcpy(name + length, "_2");
    put_field(to, name, field->value, field->length);
}

/* For a report. Other events have the metadata among their fields. */
static void write_put_metadata(struct esi_text *to, const struct esi_log_who *who)
{
    struct esi_log_field pairs[ESI_LOG_FIELDS];
    const int count = esi_log_unpack(who->metadata, who->metadata_size, pairs, 0);
    for (int i = 0; i < count; i++)
        put_pair(to, &pairs[i]);
}

bool esi_write_journal(struct esi_log_handler *o, const struct esi_log_event *event)
{
    struct esi_text to;
    esi_text_init(&to, o->out, sizeof o->out);
    write_put_number(&to, "PRIORITY", event->level);
    const char *identifier = esi_log_identifier();
    put_field(&to, "SYSLOG_IDENTIFIER", identifier, strlen(identifier));
    write_put_message(&to, event);
    put_field(&to, "ENGSET_CODE", event->code, event->code ? strlen(event->code) : 0);
    put_field(&to, "CODE_FILE", event->file, event->file ? strlen(event->file) : 0);
    if (event->file)
        write_put_number(&to, "CODE_LINE", event->line);
    write_put_text(&to, "ENGSET_PID", &event->who.pid);
    write_put_text(&to, "ENGSET_NAME", &event->who.name);
    write_put_text(&to, "ENGSET_LABEL", &event->who.label);
    write_put_text(&to, "ENGSET_APPLICATION", &event->who.application);
    for (int i = 0; i < event->field_count; i++)
        put_pair(&to, &event->fields[i]);
    if (event->code)
        write_put_metadata(&to, &event->who);
    esi_handler_follow(o);
    bool is_new = false;
    while (send(o->about.descriptor, to.bytes, to.length, MSG_NOSIGNAL) < 0) {
        if (errno == EINTR)
            continue;
        if (is_new || !esi_handler_reconnect(o))
            return false;
        is_new = true;
    }
    return true;
}
