/* exchange/guard_server.c - asks for passwords: guard.h decides, this process has what that takes: the
 * passwords, a secret, and who has guessed.
 *
 * The router asks for each request that would begin something. When the file of passwords changes, it is read
 * again: a new user needs no restart. */
#include "exchange.h"
#include "guard.h"
#include "site.h"
#include "word.h"
#include <stdlib.h>
#include <sys/random.h>

ES_ATOMS(guard, admit, admitted, ignored);

enum { FOREIGN_STACK = 256 << 10, METHOD_MAX = 64, HEADER_MAX = 2048 };

typedef struct {
    struct guard guard;
    struct passwords passwords;
    es_file_info file; /* as it was when it was read */
} watch;

/* ---- the passwords ---- */

struct reading {
    const char *path;
    struct passwords *into;
    const char *what;
};

static void read_passwords(void *argument)
{
    struct reading *r = argument;
    r->what = passwords_read(r->path, r->into);
}

/* The file as it is now, unless it cannot be used: then what is known stays. */
static void look_at_file(watch *self)
{
    char path[SITE_PATH_MAX];
    struct passwords now = {0};
    struct reading r = {path, &now, "not enough memory"};
    es_file_info is = {0};
    if (!site->asks || !site_path("passwords", path) ||
        (es_file_stat(path, &is) == ES_OK && is.modified_ns == self->file.modified_ns &&
         is.size_bytes == self->file.size_bytes && is.mode == self->file.mode))
        return;
    self->file = is;
    (void)es_uninterrupted(FOREIGN_STACK, read_passwords, &r);
    if (r.what) {
        es_log(ES_LOG_ERROR, "the passwords of before hold: %s", r.what);
        return;
    }
    if (self->passwords.all)
        es_disown(self->passwords.all);
    passwords_free(&self->passwords);
    self->passwords = now;
    if (now.all && es_own(now.all, free) != ES_OK)
        es_exit(es_am_system_limit);
}

static es_answer guard_init(watch *self, es_term args)
{
    (void)args;
    if (getrandom(self->guard.secret, sizeof self->guard.secret, 0) != (ssize_t)sizeof self->guard.secret)
        return es_stop(ES_TUPLE(es_am_error, "no random numbers"));
    look_at_file(self);
    return es_ok();
}

/* ---- a request ---- */

struct decision {
    watch *self;
    struct guard_request request;
    int64_t now_ms;
    struct guard_decision decided;
};

static void decide(void *argument)
{
    struct decision *d = argument;
    d->decided = guard_decide(&d->self->guard, &d->self->passwords, &d->request, d->now_ms);
}

static void log_guess(const struct decision *d)
{
    char who[3 * SIP_USER_MAX], from[22];
    struct line line = {.bytes = who, .room = sizeof who};
    line_add_word(&line, d->request.user);
    *strchr(sip_address_text((struct sip_address){d->request.ip, 0}, from), ':') = '\0';
    es_log(ES_LOG_WARNING, "wrong password for %s from %s, %u in a row: the next is heard in %.1f s", who,
           from, d->decided.guesses, (double)d->decided.wait_ms / 1000);
}

/* `admitted`, `ignored`, or {Status, HeaderLines}. */
static es_answer verdict(const struct guard_decision *decided, bool has_sha256)
{
    char lines[512];
    switch (decided->verdict) {
    case GUARD_ADMITS:
        return es_reply(admitted);
    case GUARD_IGNORES:
        return es_reply(ignored);
    case GUARD_FORBIDS:
        return es_reply(ES_TUPLE(403, ""));
    case GUARD_ASKS:
        break;
    }
    guard_challenge(decided, has_sha256, lines, sizeof lines);
    return es_reply(ES_TUPLE(401, lines));
}

static es_answer guard_call(watch *self, es_term request, es_from from)
{
    char method[METHOD_MAX], user[SIP_USER_MAX], authorization[HEADER_MAX];
    es_bin m, u, a;
    unsigned ip;
    bool has_sha256;
    (void)from;
    if (!es_match(request, ES_TUPLE(admit, &m, &u, &a, &ip, &has_sha256)) || m.size >= sizeof method ||
        u.size >= sizeof user || a.size >= sizeof authorization)
        return es_unknown(request);
    snprintf(method, sizeof method, "%.*s", (int)m.size, (const char *)m.data);
    snprintf(user, sizeof user, "%.*s", (int)u.size, (const char *)u.data);
    snprintf(authorization, sizeof authorization, "%.*s", (int)a.size, (const char *)a.data);
    look_at_file(self);
    struct decision d = {self, {method, user, authorization, ip}, exchange_now_ms(), {0}};
    if (es_uninterrupted(FOREIGN_STACK, decide, &d) != ES_OK)
        return es_reply(ignored);
    if (d.decided.guesses > 0)
        log_guess(&d);
    return verdict(&d.decided, has_sha256);
}

ES_SERVER(guard_server, watch, .init = guard_init, .call = guard_call);

/* ---- for the router ---- */

static bool begins_something(const struct sip_message *m)
{
    return m->status == 0 && !m->at[SIP_TO_TAG] && m->method != SIP_ACK && m->method != SIP_CANCEL &&
           m->method != SIP_OPTIONS;
}

/* The answer to a challenge of ours; others may stand beside it. */
static es_bin authorization_in(const struct sip_message *m)
{
    static const char ours[] = "realm=\"" DIGEST_REALM "\"";
    size_t length;
    const char *value;
    for (int i = 0; (value = sip_header(m, "Authorization", i, &length)); i++)
        if (length < HEADER_MAX && memmem(value, length, ours, strlen(ours)))
            return es_bytes(value, length);
    return es_bytes("", 0);
}

static bool may_offer_sha256(const struct sip_message *m)
{
    char agent[64];
    size_t length = 0;
    const char *value = sip_header(m, "User-Agent", 0, &length);
    snprintf(agent, sizeof agent, "%.*s", value ? (int)length : 0, value ? value : "");
    return site->offers_sha256 && guard_may_offer_sha256(agent);
}

bool guard_admits(const struct sip_message *m)
{
    es_bin lines;
    unsigned status;
    char text[512];
    if (!site->asks || !begins_something(m))
        return true;
    const char *user = m->method == SIP_REGISTER ? m->to.user : m->from.user;
    es_term answer = exchange_ask(guard, ES_TUPLE(admit, sip_text(m, SIP_METHOD), user, authorization_in(m),
                                                  m->source.ip, may_offer_sha256(m)));
    const bool is_admitted = es_is(answer, admitted);
    if (es_match(answer, ES_TUPLE(&status, &lines))) {
        snprintf(text, sizeof text, "%.*s", (int)lines.size, (const char *)lines.data);
        exchange_answer_with(m, (uint16_t)status, NULL, text);
    }
    es_drop(answer);
    return is_admitted;
}
