/* records.c - calls give their records, a process writes them. */
#include "records.h"
#include "exchange.h"
#include "site.h"

ES_ATOMS(records);

enum { TOGETHER_MAX = 64, WRITE_MS = 400, TRIES = 100, AGAIN_MS = 50 };

void records_add(const struct record *record)
{
    for (int tries = 0; site->folder[0] && tries < TRIES; tries++) {
        const es_err error = es_try_ask(records, es_bytes(record, sizeof *record), WRITE_MS, ES_ANY);
        if (error == ES_OK || error == ES_ETIMEOUT)
            return;
        es_sleep(AGAIN_MS);
    }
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

/* The supervisor's shutdown comes behind the last records. */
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

ES_SERVER(records_server, lines, .init = records_init, .terminate = records_terminate, .call = records_call,
          .timeout = write_lines);
