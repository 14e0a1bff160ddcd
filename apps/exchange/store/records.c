/* records.c - calls give their records, a process writes them. */
#include "records.h"
#include "exchange.h"
#include "site.h"

ES_ATOMS(records);

enum { TOGETHER_MAX = 64 };

/* ---- for the calls ---- */

enum { CRASHED = LEG_REASONS, CLOSED };

struct call_record {
    int64_t begun_ms, answered_ms, ended_ms;
    uint16_t status;
    uint8_t how; /* enum leg_reason, CRASHED or CLOSED */
    uint8_t whom_at, call_id_at;
    char texts[]; /* who, whom, Call-ID */
};
_Static_assert(2 * SIP_USER_MAX <= UINT8_MAX, "where the texts are");

static void give(const struct record *r)
{
    if (site->folder[0])
        es_cast(records, es_bytes(r, sizeof *r));
}

static void tell(const struct call_record *c)
{
    struct record r = {.begun_ms = c->begun_ms, .answered_ms = c->answered_ms, .ended_ms = c->ended_ms};
    strcpy(r.who, c->texts);
    strcpy(r.whom, c->texts + c->whom_at);
    strcpy(r.call_id, c->texts + c->call_id_at);
    if (c->how < LEG_REASONS)
        record_end_text((enum leg_reason)c->how, c->status, r.end);
    else if (c->how == CLOSED)
        strcpy(r.end, "closed");
    give(&r);
}

struct call_record *records_begin(const struct sip_message *invite)
{
    const char *who = invite->from.user, *whom = invite->target.user,
               *call_id = sip_text(invite, SIP_CALL_ID);
    const size_t whom_at = strlen(who) + 1, call_id_at = whom_at + strlen(whom) + 1;
    struct call_record *r = es_alloc(offsetof(struct call_record, texts) + call_id_at + strlen(call_id) + 1);
    r->begun_ms = site_wall_ms();
    r->how = CRASHED;
    r->whom_at = (uint8_t)whom_at;
    r->call_id_at = (uint8_t)call_id_at;
    strcpy(r->texts, who);
    strcpy(r->texts + whom_at, whom);
    strcpy(r->texts + call_id_at, call_id);
    return r;
}

const char *records_call_id(const struct call_record *record)
{
    return record->texts + record->call_id_at;
}

void records_answered(struct call_record *record)
{
    if (!record->answered_ms)
        record->answered_ms = site_wall_ms();
}

static void end(struct call_record *record, uint8_t how, unsigned status)
{
    if (record->ended_ms)
        return;
    record->ended_ms = site_wall_ms();
    record->how = how;
    record->status = (uint16_t)status;
    tell(record);
}

void records_ended(struct call_record *record, enum leg_reason reason, unsigned status)
{
    end(record, (uint8_t)reason, status);
}

void records_closed(struct call_record *record)
{
    end(record, CLOSED, 0);
}

es_bin records_bytes(const struct call_record *record)
{
    const char *call_id = records_call_id(record);
    return es_bytes(record, (size_t)(call_id - (const char *)record) + strlen(call_id) + 1);
}

void records_crashed(es_bin bytes)
{
    struct call_record *record = es_alloc(bytes.size);
    memcpy(record, bytes.data, bytes.size);
    end(record, CRASHED, 0);
    es_free(record);
}

/* The number in a From or To value. */
static void copy_user(const char *party, char out[static SIP_USER_MAX])
{
    const char *at = strstr(party, "sip:");
    snprintf(out, SIP_USER_MAX, "%.*s", at ? (int)strcspn(at + 4, "@;>") : 0, at ? at + 4 : "");
}

void records_old_call(const struct saved_dialog *dialog)
{
    const struct leg_card *card = &dialog->card;
    struct record r = {.begun_ms = dialog->since_s * 1000,
                       .answered_ms = dialog->since_s * 1000,
                       .ended_ms = site_wall_ms()};
    copy_user(card->outgoing ? card->self : card->peer, r.who);
    copy_user(card->outgoing ? card->peer : card->self, r.whom);
    snprintf(r.call_id, sizeof r.call_id, "%s", card->call_id + (card->outgoing ? strlen("b.") : 0));
    record_end_text(LEG_HUNG_UP, 0, r.end);
    give(&r);
}

/* ---- the file ---- */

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
