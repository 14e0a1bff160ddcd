/* client_output.c - sends lines of progress to the client of a command, and to the log. */
#include "upgrade/release/client_output.h"

#include <engset/link.h>
#include <engset/logger.h>
#include <engset/receive.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include "base/text.h"
#include "base/uninterrupted.h"
#include "term/atom.h"
#include "upgrade/release/snapshot.h"

ES_ATOMS(line, engset_release_nobody);

enum { LINE_BYTES = 512, ANSWER_MS = 10000 };

static struct {
    pthread_mutex_t lock;
    char text[LINE_BYTES];
} last_line = {.lock = PTHREAD_MUTEX_INITIALIZER};

static struct esi_release_client current;

struct esi_release_client esi_release_client(void)
{
    return current;
}

void esi_release_set_client(es_pid pid, es_ref tag)
{
    current = (struct esi_release_client){.pid = pid, .tag = tag};
}

void esi_release_set_format(bool is_json, bool is_brief)
{
    current.is_json = is_json;
    current.is_brief = is_brief;
}

void esi_release_forget_client(void)
{
    current.pid = ES_NO_PID;
}

static void output_send(const char *text)
{
    if (!es_pid_is_none(current.pid))
        es_send(current.pid, ES_TUPLE(current.tag, ES_TUPLE(line, text)));
}

void esi_release_reply(const char *format, ...)
{
    char text[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    output_send(text);
}

void esi_release_log(const char *format, ...)
{
    char text[LINE_BYTES] = "";
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    esi_release_publish();
    es_log(ES_LOG_NOTICE, "release: %s", text);
    uint32_t before = esi_uninterrupted_lock(&last_line.lock);
    memcpy(last_line.text, text, sizeof text);
    esi_uninterrupted_unlock(&last_line.lock, before);
    output_send(text);
}

/* Truncates between two characters, so that a line is always valid JSON. */
static const char *json_escape(const char *string, char *out, size_t size)
{
    struct esi_text text;
    esi_text_init(&text, out, size);
    esi_text_escaped(&text, string, strlen(string));
    return out;
}

void esi_release_reply_json(const struct esi_release_entry *entry)
{
    enum { JSON_BYTES = 592, SUBJECT_BYTES = 96, FIELD_BYTES = 48 }; /* a client takes lines of 600 bytes */
    static const char end[] = "\"}";
    char text[JSON_BYTES], subject[SUBJECT_BYTES], field[FIELD_BYTES];
    const size_t length = (size_t)snprintf(
        text, sizeof text,
        "{\"action\":\"%s\",\"subject\":\"%s\",\"field\":\"%s\",\"processes\":%lld,\"detail\":\"",
        entry->action, json_escape(entry->subject, subject, sizeof subject),
        json_escape(entry->field, field, sizeof field), (long long)entry->processes);
    json_escape(entry->detail, text + length, sizeof text - length - strlen(end));
    memcpy(text + strlen(text), end, sizeof end);
    output_send(text);
}

void esi_release_warn(const char *subject, const char *field, const char *format, ...)
{
    char text[LINE_BYTES];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const char *action = strncmp(text, "warning:", strlen("warning:")) == 0 ? "warning" : "note";
    if (current.is_json)
        esi_release_reply_json(&(struct esi_release_entry){action, subject, field, 0, text});
    else
        esi_release_reply("  %s", text);
}

/* No process has the name, so the other node answers the monitor at once. */
bool esi_release_reaches(es_pid client)
{
    es_term reason;
    if (!client.node)
        return true;
    const es_ref monitor = es_monitor(ES_AT(engset_release_nobody, esi_atom_of_index(client.node)));
    es_receive {
        es_case(ES_TUPLE(es_am_DOWN, monitor, ES_ANY, ES_ANY, &reason))
            return es_is(reason, es_am_noproc);
        es_after(ANSWER_MS)
            es_demonitor(monitor, ES_DEMONITOR_FLUSH);
    }
    return false;
}

void esi_release_last_line(char *out, size_t size)
{
    uint32_t before = esi_uninterrupted_lock(&last_line.lock);
    snprintf(out, size, "%s", last_line.text);
    esi_uninterrupted_unlock(&last_line.lock, before);
}
