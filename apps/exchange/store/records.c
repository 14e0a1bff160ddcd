/* records.c - calls give their records, a process writes them. */
#include "records.h"
#include "exchange.h"
#include "site.h"

ES_ATOMS(records);

enum { TOGETHER_MAX = 64 };

void records_add(const struct record *record)
{
    if (site->folder[0])
        es_cast(records, es_bytes(record, sizeof *record));
}

typedef struct {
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
    return es_noreply();
}

static es_answer records_cast(lines *self, es_term message)
{
    struct record r;
    es_bin bytes;
    if (!es_get_bin(message, &bytes) || bytes.size != sizeof r)
        return es_unknown(message);
    memcpy(&r, bytes.data, sizeof r);
    self->length += record_write(&r, self->bytes + self->length);
    return self->length + RECORD_LINE_MAX > sizeof self->bytes ? write_lines(self)
                                                               : es_with_timeout(es_noreply(), 0);
}

/* The supervisor's wish to end comes behind the last records. */
static es_answer records_init(lines *self, es_term args)
{
    (void)self;
    (void)args;
    es_trap_exit(true);
    return es_ok();
}

static void records_terminate(lines *self, es_term reason)
{
    (void)reason;
    write_lines(self);
}

ES_SERVER(records_server, lines, .init = records_init, .cast = records_cast, .timeout = write_lines,
          .terminate = records_terminate);
