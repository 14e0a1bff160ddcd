/* exchange/guard_server.c - asks for passwords: guard.h decides, this process has what that takes: the
 * passwords, a secret, and who has guessed.
 *
 * The router asks for each request that would begin something. When the file of passwords changes, it is read
 * again: a new user needs no restart. */
#include "exchange.h"
#include "guard.h"
#include "site.h"
#include "word.h"

ES_ATOMS(guard, admit);

enum { METHOD_MAX = 64, HEADER_MAX = 2048, REFUSAL_LINES_MAX = 10, MINUTE_MS = 60000 };

typedef struct {
    struct guard guard;
    es_file_info file; /* as it was when it was read */
    int refusal_lines; /* in the minute that ends at: */
    int64_t minute_end_ms;
} watch;

/* The file as it is now, unless it cannot be used: then what is known stays. */
static void look_at_file(watch *self)
{
    char path[SITE_PATH_MAX];
    es_file_info is = {0};
    if (!site->asks || !site_path("passwords", path) ||
        (es_file_stat(path, &is) == ES_OK && is.modified_ns == self->file.modified_ns &&
         is.size_bytes == self->file.size_bytes && is.mode == self->file.mode))
        return;
    self->file = is;
    const char *error = guard_read_passwords(&self->guard, path);
    if (error)
        es_log(ES_LOG_ERROR, "the previous passwords stay in effect: %s", error);
}

static es_answer guard_start(watch *self, es_term args)
{
    (void)args;
    if (site->asks && !guard_init(&self->guard))
        return es_stop(ES_TUPLE(es_am_error, "no memory, or no random numbers"));
    look_at_file(self);
    return es_ok();
}

/* ---- a request ---- */

static void log_decision(watch *self, const struct guard_request *r, const struct guard_decision *d,
                         int64_t now_ms)
{
    char user[3 * SIP_USER_MAX], account[3 * SIP_USER_MAX], from[22];
    line_add_word(&(struct line){.bytes = user, .room = sizeof user}, r->user);
    line_add_word(&(struct line){.bytes = account, .room = sizeof account}, d->account);
    *strchr(sip_address_text((struct sip_address){r->ip, 0}, from), ':') = '\0';
    if (d->guesses > 0)
        es_log(ES_LOG_WARNING,
               "wrong password for %s from %s, %u in a row: the next attempt is allowed in %.1f s", user,
               from, d->guesses, (double)d->wait_ms / 1000);
    if (d->verdict != GUARD_FORBIDS)
        return;
    if (now_ms >= self->minute_end_ms) {
        self->minute_end_ms = now_ms + MINUTE_MS;
        self->refusal_lines = 0;
    }
    if (++self->refusal_lines <= REFUSAL_LINES_MAX)
        es_log(
            ES_LOG_WARNING,
            "403 for %s from %s: the telephone has the password of %s. In its account, give the user and the "
            "authentication user the same name%s",
            user, from, account,
            self->refusal_lines == REFUSAL_LINES_MAX ? ". Further 403s of this minute are not logged" : "");
}

/* {admit, Method, User, Authorization, Ip}: the bytes of a struct guard_decision. */
static es_answer guard_call(watch *self, es_term request, es_from from)
{
    char method[METHOD_MAX], user[SIP_USER_MAX], authorization[HEADER_MAX];
    es_bin m, u, a;
    unsigned ip;
    (void)from;
    if (!es_match(request, ES_TUPLE(admit, &m, &u, &a, &ip)) || m.size >= sizeof method ||
        u.size >= sizeof user || a.size >= sizeof authorization)
        return es_unknown(request);
    snprintf(method, sizeof method, "%.*s", (int)m.size, (const char *)m.data);
    snprintf(user, sizeof user, "%.*s", (int)u.size, (const char *)u.data);
    snprintf(authorization, sizeof authorization, "%.*s", (int)a.size, (const char *)a.data);
    look_at_file(self);
    const struct guard_request r = {method, user, authorization, ip};
    const int64_t now_ms = exchange_now_ms();
    const struct guard_decision decision = guard_decide(&self->guard, &r, now_ms);
    log_decision(self, &r, &decision, now_ms);
    return es_reply(es_bytes(&decision, sizeof decision));
}

ES_SERVER(guard_server, watch, .init = guard_start, .call = guard_call);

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

bool guard_admits(struct sip_message *m)
{
    struct guard_decision decision = {.verdict = GUARD_IGNORES};
    char lines[512];
    es_bin bytes;
    if (!site->asks || !begins_something(m))
        return true;
    const char *user = m->method == SIP_REGISTER ? m->to.user : m->from.user;
    es_term answer = exchange_ask(
        guard, ES_TUPLE(admit, sip_text(m, SIP_METHOD), user, authorization_in(m), m->source.ip));
    if (es_get_bin(answer, &bytes) && bytes.size == sizeof decision)
        memcpy(&decision, bytes.data, sizeof decision);
    es_drop(answer);
    if (decision.verdict == GUARD_ASKS) {
        guard_challenge(&decision, may_offer_sha256(m), lines, sizeof lines);
        exchange_answer_with(m, 401, NULL, lines);
    } else if (decision.verdict == GUARD_FORBIDS) {
        exchange_answer_with(m, 403, NULL, NULL);
    }
    memcpy(m->account, decision.account, sizeof m->account);
    return decision.verdict == GUARD_ADMITS;
}
