/* records.c - calls give their records, a process writes them. */
#include "records.h"
#include "exchange.h"
#include "site.h"

ES_ATOMS(records);

enum { TOGETHER_MAX = 64 };

void records_add(const struct record *record)
{
    if (site->folder[0])
        es_drop(exchange_ask(records, es_bytes(record, sizeof *record)));
}

typedef struct {
    int count;
    es_term waiting[TOGETHER_MAX]; /* whom to answer */
    size_t length;
    char bytes[TOGETHER_MAX * RECORD_LINE_MAX];
} lines;

/* What cannot be written is said in the log, so that it is somewhere. */
static es_answer write_lines(lines *self)
{
    char path[SITE_PATH_MAX];
    if (self->length == 0 || !site_path("calls.log", path))
        return es_noreply();
    const int64_t fd = es_file_open(path, O_WRONLY | O_CREAT | O_APPEND, 0640);
    if (fd < 0 || es_file_write((int)fd, self->bytes, self->length) < 0)
        es_log(ES_LOG_ERROR, "%s; calls that are not recorded:\n%.*s", es_last_detail(), (int)self->length,
               self->bytes);
    if (fd >= 0)
        es_close((int)fd);
    self->length = 0;
    while (self->count > 0) {
        if (es_reply_to(self->waiting[--self->count], es_am_ok) == ES_ENOMEM)
            es_exit(es_am_system_limit);
        es_drop(self->waiting[self->count]);
    }
    return es_noreply();
}

static es_answer records_call(lines *self, es_term message, es_from from)
{
    struct record r;
    es_bin bytes;
    if (!es_get_bin(message, &bytes) || bytes.size != sizeof r)
        return es_unknown(message);
    memcpy(&r, bytes.data, sizeof r);
    self->length += record_write(&r, self->bytes + self->length);
    self->waiting[self->count++] = es_keep(from);
    return self->count == TOGETHER_MAX ? write_lines(self) : es_with_timeout(es_noreply(), 0);
}

ES_SERVER(records_server, lines, .call = records_call, .timeout = write_lines);
